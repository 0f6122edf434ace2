package replication

import (
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"errors"
	"hash/crc32"
	"time"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// Resumable is what a follower in a cluster from Apache Kafka stores beside its log, so that a verification survives an interruption.
type Resumable interface {
	// TrustedFrom returns the fields From and Known of coord.Trust.
	TrustedFrom() (offset int64, ok bool)
	// UnverifiedFrom returns the log end before the first gap that is not verified yet. SetUnverifiedFrom changes it without blocking, and
	// SyncUnverified makes it durable. That must be cheap if it has not changed.
	UnverifiedFrom() (offset int64, ok bool)
	SetUnverifiedFrom(offset int64, ok bool)
	SyncUnverified() error

	// The methods above must be safe for concurrent use. Those below are called only inside LogOwner.RunVerification.

	// StoreVerification durably replaces the bytes that LoadVerification returns. Nil removes them. They must also be lost if another
	// program changes the log.
	StoreVerification([]byte) error
	LoadVerification() ([]byte, error)
	// SaveValues makes the records of some batches durable outside the log, and returns where they are.
	SaveValues([]record.Batch) (path string, err error)
	// IncarnationOn returns the incarnation of the partition's replica on a broker, or 0 if it has none.
	IncarnationOn(broker int32) int64
	// ReportComparison publishes the bytes that were compared, and the bytes of the present log that are known to be left.
	ReportComparison(done, left int64, growing bool)
}

// storedState is what survives the interruption of a verification. gob stores the names of the fields, so they are a part of the format.
type storedState struct {
	Comparison     cleaner.Comparison
	Worked, Waited time.Duration
	Reloaded       bool
}

// stateVersion is the first byte of a storedState.
const stateVersion = 1

func (s *storedState) encode() ([]byte, error) {
	out := bytes.NewBuffer([]byte{stateVersion})
	if err := gob.NewEncoder(out).Encode(s); err != nil {
		return nil, err
	}
	return binary.BigEndian.AppendUint32(out.Bytes(), crc32.ChecksumIEEE(out.Bytes())), nil
}

func decodeState(data []byte) (s storedState, err error) {
	end := len(data) - crc32.Size
	if end < 1 || data[0] != stateVersion || binary.BigEndian.Uint32(data[end:]) != crc32.ChecksumIEEE(data[:end]) {
		return s, errors.New("its stored state is missing or damaged")
	}
	err = gob.NewDecoder(bytes.NewReader(data[1:end])).Decode(&s)
	return s, err
}

const (
	// A verification is stored every storeInterval, and less often if that would write more than storeRate bytes per second.
	storeInterval = 10 * time.Second
	storeRate     = 1 << 20
	// A source that does not lead is awaited for as long as the work has taken that would be lost without it, within these bounds.
	minPatience = 5 * time.Second
	maxPatience = 15 * time.Minute
)

// effort is the time that a verification has worked so far, and for how long its source has not answered since.
type effort struct{ worked, waited time.Duration }

// add counts the time of one request. A wait that ends in an answer counts as work, because a throttle on the leader looks like waiting.
func (e *effort) add(took time.Duration, answered bool) {
	e.waited += took
	if answered {
		e.worked, e.waited = e.worked+e.waited, 0
	}
}

// outwaited reports whether the verification is better begun anew.
func (e *effort) outwaited() bool { return e.waited > min(max(e.worked, minPatience), maxPatience) }

// bytesLeft returns how much of a log the readings that are known of have yet to compare.
func bytesLeft(c *cleaner.Comparison, segs []*segment.Segment) int64 {
	left := max(0, bytesBelow(segs, c.Below)-bytesBelow(segs, c.Next))
	if n := len(c.Undecided); n > 0 {
		left += bytesBelow(segs, c.Undecided[n-1])
	}
	if c.Due {
		left += bytesBelow(segs, c.DueBelow())
	}
	return left
}

// bytesBelow returns the size of the batches that end at or below an offset.
func bytesBelow(segs []*segment.Segment, offset int64) (n int64) {
	for i, s := range segs {
		if i+1 == len(segs) || segs[i+1].Base() > offset {
			if found, ok, _ := s.Find(offset); ok { // the result is only shown
				return n + found.Pos
			}
			return n + s.Size()
		}
		n += s.Size()
	}
	return n
}
