package coord

// Each side sends only when it has news, so idle partitions cost nothing. A message stays pending until it is known to have arrived, and
// it may be lost, late or repeated. That is harmless, because within one leader epoch each side keeps the highest offsets that it has got.
//
//	leader                                          follower
//	  | Request: epoch 7, limits 100 ------------------> |   The leader has just been elected, and asks.
//	  | <------ Report: progress 120, knows limits 100   |
//	  | <------ Report: progress 250, knows limits 100   |   The follower has compacted, and says so by itself.
//	  | Request: epoch 7, limits 250 ------------------> |   All others were as far already.
//	  | <------ Report: progress 250, knows limits 250   |   Nothing is pending any more.

// Request goes from the leader to a follower, which answers with a Report.
type Request struct {
	Question
	// Wanted is the leader's Machine.Wanted.
	Wanted int64
}

// Question is the part of a Request that gives a follower the limits, and asks for its progress.
type Question struct {
	LeaderEpoch int32
	Limits
}

// Report goes from a follower to the leader, in answer to a request or when the follower has news.
type Report struct {
	LeaderEpoch int32
	// Incarnation says which copy of the follower's log the Progress describes. See Replica.
	Incarnation int64
	Progress
	// Limits are those that the follower knows. The leader sends its own again while they are higher.
	Limits
	// BrokerEpoch identifies the reporting process. The caller sets it. A follower need not store the limits, so a later process may
	// know lower ones.
	BrokerEpoch int64
	// Overdue is the offset after the follower's last overdue tombstone or marker, and Wanted the highest Request.Wanted that it knows.
	Overdue, Wanted int64
}
