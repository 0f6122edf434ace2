package model

import "cmp"

// KRaftTopicID is the topic id of Apache Kafka's metadata log.
var KRaftTopicID = UUID{15: 1}

// KRaftPosition is the end of a prefix of Apache Kafka's metadata log. It also names a snapshot.
type KRaftPosition struct {
	// EndOffset is the offset after the last record.
	EndOffset int64
	// Epoch is the leader epoch of the last record, 0 if there is none.
	Epoch int32
}

// Compare orders logs as an election does: by their last epoch, then by length.
func (p KRaftPosition) Compare(o KRaftPosition) int {
	return cmp.Or(cmp.Compare(p.Epoch, o.Epoch), cmp.Compare(p.EndOffset, o.EndOffset))
}

// KRaftEndpoint is a listener of a voter in Apache Kafka's metadata log.
type KRaftEndpoint struct {
	Name, Host string
	Port       uint16
}
