package model

// MemberID identifies a member of the metadata quorum to raft. The lower half is the node id plus one, because raft
// reserves 0. The upper half is drawn when the member's log is created, and is 0 in a static quorum. A controller that has
// lost its log has forgotten its votes, so it must count as a new member. The zero value means "none".
type MemberID uint64

// NewMemberID combines a node id with the number of its log, which is 0 in a static quorum.
func NewMemberID(node int32, log uint32) MemberID {
	return MemberID(log)<<32 | MemberID(uint32(node)+1)
}

// Node returns the id of the member's node, NoLeader for the zero value.
func (m MemberID) Node() int32 { return int32(uint32(m)) - 1 }

// Log returns the number that was drawn for the member's log.
func (m MemberID) Log() uint32 { return uint32(m >> 32) }
