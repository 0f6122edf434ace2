package group

import "sync/atomic"

// markerCounts detects a transaction marker that arrives between the verification of an offset commit and its append. Such
// a commit would open a transaction that is never ended, so it must be verified again. Producers share counters, which
// causes an occasional needless verification. It is safe for concurrent use.
type markerCounts [4096]atomic.Uint64

// verificationGuard remembers a counter's value. The zero value is never stale.
type verificationGuard struct {
	count *atomic.Uint64
	seen  uint64
}

// of returns a producer's counter. Increment it before the marker is queued for the log.
func (m *markerCounts) of(producer int64) *atomic.Uint64 { return &m[uint64(producer)%uint64(len(m))] }

func (m *markerCounts) guard(producer int64) verificationGuard {
	return verificationGuard{m.of(producer), m.of(producer).Load()}
}

func (g verificationGuard) isStale() bool { return g.count != nil && g.count.Load() != g.seen }
