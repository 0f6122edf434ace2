package private

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
)

// tagReader returns a reader of one tag's value. That of a missing tag yields zeros and is not Ok afterwards.
func tagReader(tags *kmsg.Tags, tag uint32) *kbin.Reader {
	r := new(kbin.Reader)
	tags.Each(func(t uint32, value []byte) {
		if t == tag {
			r.Src = value
		}
	})
	return r
}

func setTag(tags *kmsg.Tags, tag uint32, layout func(*flex.Codec)) {
	tags.Set(tag, flex.Append(nil, layout))
}

// readTag reports whether the tag has all fields of the layout. It ignores what follows them, so a later release can add more.
func readTag(tags *kmsg.Tags, tag uint32, layout func(*flex.Codec)) bool {
	return flex.Read(tagReader(tags, tag).Src, layout) == nil
}

// setListTag adds a tag whose elements follow each other without a count. An empty list adds nothing.
func setListTag[T any](tags *kmsg.Tags, tag uint32, list []T, element func(*flex.Codec, *T)) {
	if len(list) == 0 {
		return
	}
	setTag(tags, tag, func(c *flex.Codec) {
		for i := range list {
			element(c, &list[i])
		}
	})
}

// readListTag returns the first elements that setListTag has added, up to most. It returns nil if one of them is malformed.
func readListTag[T any](tags *kmsg.Tags, tag uint32, most int, element func(*flex.Codec, *T)) (list []T) {
	ok := readTag(tags, tag, func(c *flex.Codec) {
		for c.OK() && c.Left() > 0 && len(list) < most {
			list = append(list, *new(T))
			element(c, &list[len(list)-1])
		}
	})
	if !ok {
		return nil
	}
	return list
}

// levelTag, of an UpdateRaftVoter request (key 82), holds the highest kbroker.version that the controller supports.
const levelTag = 0x6b63

// SetSupportedLevel adds the highest kbroker.version that the sender supports.
func SetSupportedLevel(r *kmsg.UpdateRaftVoterRequest, level int16) {
	r.UnknownTags.Set(levelTag, kbin.AppendInt16(nil, level))
}

// SupportedLevel returns what SetSupportedLevel has added. It is 0 for the first release, which adds nothing.
func SupportedLevel(r *kmsg.UpdateRaftVoterRequest) int16 {
	return tagReader(&r.UnknownTags, levelTag).Int16()
}

// brokerRoleTag, of an UpdateRaftVoter request, is present if the controller's node is a broker too.
const brokerRoleTag = 0x6b64

// SetBrokerRole adds that the sender's node is a broker too.
func SetBrokerRole(r *kmsg.UpdateRaftVoterRequest) {
	r.UnknownTags.Set(brokerRoleTag, kbin.AppendBool(nil, true))
}

// HasBrokerRole returns what SetBrokerRole has added.
func HasBrokerRole(r *kmsg.UpdateRaftVoterRequest) bool {
	return tagReader(&r.UnknownTags, brokerRoleTag).Bool()
}
