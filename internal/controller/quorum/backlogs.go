package quorum

// Backlog is the fill level of one of the loop's queues.
type Backlog struct {
	Queue        string
	Depth, Limit int
}

// Backlogs returns the queues in front of the loop. It may be called at any time.
func (q *Quorum) Backlogs() []Backlog {
	return []Backlog{
		{"metadata proposals", q.proposals.Len(), queueLength},
		{"metadata quorum messages", q.inbox.Len(), queueLength},
	}
}
