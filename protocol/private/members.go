package private

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
)

// memberTag is the tagged field of UpdateRaftVoter (key 82) that holds the controller's member id in the metadata quorum.
const memberTag = 0x6b62

// SetMember adds the sender's member id to a request.
func SetMember(r *kmsg.UpdateRaftVoterRequest, id model.MemberID) {
	r.UnknownTags.Set(memberTag, binary.BigEndian.AppendUint64(nil, uint64(id)))
}

// MemberOf returns the member id that SetMember added, or zero.
func MemberOf(r *kmsg.UpdateRaftVoterRequest) (id model.MemberID) {
	r.UnknownTags.Each(func(tag uint32, v []byte) {
		if tag == memberTag && len(v) == 8 {
			id = model.MemberID(binary.BigEndian.Uint64(v))
		}
	})
	return id
}
