package isr

import "time"

// Advance returns the new high watermark. Call it after every event and every append. It does not allocate.
//
// The result is never lower than the given one, even if a member of the ISR is: what lies below it has been acknowledged and read (isr.R3).
func (l *Leader) Advance(logEnd, highWatermark int64, now time.Time) int64 {
	if len(l.followers) == 0 {
		return max(highWatermark, logEnd)
	}
	return max(highWatermark, l.Bound(logEnd, now).Offset)
}

// Bound computes the limit of the high watermark for the leader's log end. It does not allocate.
func (l *Leader) Bound(logEnd int64, now time.Time) WatermarkBound {
	// Say that the ISR shrinks to the leader alone at offset 100. The controller keeps the replicas that left last electable (KIP-966),
	// because they have all that is committed. That is true only while the high watermark stays at 100, even for writes with acks=1 (isr.R3).
	if l.BelowMin() { // mutant: below-min-isr
		return WatermarkBound{0, MinInSync, l.o.Self}
	}
	b, at := WatermarkBound{logEnd, LogEnd, l.o.Self}, l.sinceBase(now)
	for i := range l.followers {
		f := &l.followers[i]
		switch {
		case f.logEnd >= b.Offset:
		case f.inSync || (l.pending != nil && f.proposed): // mutant: ignore-joiner
			// The controller may elect from the ISR as it was, or as it is proposed, and the leader does not know which (isr.R1). Say that
			// broker 3 is at 100, and is being added or removed. If offset 100 were acknowledged now, the election of broker 3 would lose it.
			b = WatermarkBound{f.logEnd, InSync, f.id}
		case l.caughtUp(f, logEnd, at) && l.eligible(f):
			// A follower joins only at the high watermark. Under steady writes, the others would have moved that on before each of its
			// requests, and it would never join (isr.R2).
			b = WatermarkBound{f.logEnd, Joining, f.id}
		}
	}
	return b
}

// StallReason is the reason why the high watermark cannot advance.
type StallReason int

// The reasons.
const (
	LogEnd    StallReason = iota // everything in the leader's log is replicated
	InSync                       // a member of the maximal ISR (isr.R1)
	Joining                      // a replica that is about to join (isr.R2)
	MinInSync                    // too few replicas in sync (isr.R3)
)

// String returns the label value for metrics.
func (l StallReason) String() string {
	return [...]string{"log end", "in-sync replica", "joining replica", "min.insync.replicas"}[l]
}

// WatermarkBound is how far the high watermark may advance, and which replica stops it there.
type WatermarkBound struct {
	// Offset is exclusive. It is 0 for MinInSync, because the high watermark must not move at all.
	Offset int64
	Why    StallReason
	// Replica is the leader itself for LogEnd and MinInSync.
	Replica int32
}

// SetMinInSync changes min.insync.replicas.
func (l *Leader) SetMinInSync(n int32) { l.minConfigured = n }

// RaiseMinInSync is SetMinInSync for a higher value; a lower one changes nothing.
func (l *Leader) RaiseMinInSync(n int32) { l.minConfigured = max(l.minConfigured, n) }

// minInSync is capped, or a topic with one replica and min.insync.replicas=2 could never commit anything.
func (l *Leader) minInSync() int { return int(min(l.minConfigured, l.replicas)) }

// BelowMin reports whether the committed ISR is too small. A write with acks=all is then refused before the append (NOT_ENOUGH_REPLICAS),
// and the high watermark does not move.
func (l *Leader) BelowMin() bool { return len(l.isr) < l.minInSync() }

// BelowMinAfter reports the same for the maximal ISR. It applies to a write that the high watermark has passed: the write is in the log,
// but on too few replicas (NOT_ENOUGH_REPLICAS_AFTER_APPEND).
func (l *Leader) BelowMinAfter() bool {
	n := len(l.isr)
	if l.pending != nil {
		for i := range l.followers {
			if f := &l.followers[i]; f.proposed && !f.inSync {
				n++
			}
		}
	}
	return n < l.minInSync()
}

// LowWatermark returns the lowest log start of the leader (given) and of the replicas whose brokers are alive; -1 while
// one of those has not fetched yet. DeleteRecords waits for it.
func (l *Leader) LowWatermark(logStart int64) int64 {
	for i := range l.followers {
		if f := &l.followers[i]; f.logStart < logStart && l.o.Cluster.Broker(f.id).Alive {
			logStart = f.logStart
		}
	}
	return logStart
}
