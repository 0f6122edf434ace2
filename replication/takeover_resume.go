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

// progress is the stored state of a verification.
type progress struct {
	cleaner.Comparison
	// Worked is the time that it has taken so far. Waited is for how long its source has not answered.
	Worked, Waited time.Duration
	// Reloaded is set if the transactions and producers of the log were rebuilt after the last reading.
	Reloaded bool
}

// progressVersion is the first byte of a stored progress.
const progressVersion = 1

func (p *progress) encode() ([]byte, error) {
	out := bytes.NewBuffer([]byte{progressVersion})
	if err := gob.NewEncoder(out).Encode(p); err != nil {
		return nil, err
	}
	return binary.BigEndian.AppendUint32(out.Bytes(), crc32.ChecksumIEEE(out.Bytes())), nil
}

func (p *progress) decode(data []byte) error {
	end := len(data) - crc32.Size
	if end < 1 || data[0] != progressVersion || binary.BigEndian.Uint32(data[end:]) != crc32.ChecksumIEEE(data[:end]) {
		return errors.New("its stored state is missing or damaged")
	}
	return gob.NewDecoder(bytes.NewReader(data[1:end])).Decode(p)
}

const (
	// A verification is stored every storeInterval, and less often if that would write more than storeRate bytes per second.
	storeInterval = 10 * time.Second
	storeRate     = 1 << 20
	// A source that does not lead is awaited for as long as the work has taken that would be lost without it, within these bounds.
	minPatience = 5 * time.Second
	maxPatience = 15 * time.Minute
)

// outwaited reports whether the verification is better begun anew.
func (p *progress) outwaited() bool { return p.Waited > min(max(p.Worked, minPatience), maxPatience) }

// bytesLeft returns how much of a log the readings that are known of have yet to compare.
func (p *progress) bytesLeft(segs []*segment.Segment) int64 {
	left := max(0, bytesBelow(segs, p.Below)-bytesBelow(segs, p.Next))
	if n := len(p.Undecided); n > 0 {
		left += bytesBelow(segs, p.Undecided[n-1])
	}
	if p.Due {
		left += bytesBelow(segs, p.DueBelow())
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
