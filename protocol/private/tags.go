package private

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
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

// peekTag is tagReader for the tags that come next in a private message. It does not consume them.
func (r *reader) peekTag(tag uint32) *kbin.Reader { //nolint:unparam // each message numbers its own tags
	tags := r.Reader
	for range min(tags.Uvarint(), maxTags) {
		if t, value := tags.Uvarint(), tags.Span(int(tags.Uvarint())); t == tag {
			return &kbin.Reader{Src: value}
		}
	}
	return new(kbin.Reader)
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
