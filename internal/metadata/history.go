package metadata

import (
	"encoding/binary"

	"github.com/kbroker/kbroker/internal/base/model"
)

const kindHistory recordKind = 34

// HistoryRecord says how a metadata log began. It is written when a cluster is founded or recovered.
// A cluster that was founded before release 0.3.0 has none.
type HistoryRecord struct {
	// ID is random. It tells apart two clusters that were given the same cluster id. It never changes.
	ID model.UUID
	// Ancestors are the ids of the clusters that this one was recovered from, the latest first. The other fields are zero
	// without them.
	Ancestors []string
	// SourceOffset and SourceEpoch are the position of the metadata that the latest recovery began with.
	SourceOffset int64
	SourceEpoch  int32
	// FirstBrokerEpoch is the lowest epoch of a broker that has registered since that recovery.
	FirstBrokerEpoch int64
}

func (*HistoryRecord) kind() recordKind { return kindHistory }

func (r *HistoryRecord) code(c *coder) {
	c.uuid(&r.ID)
	list(c, &r.Ancestors, 1, c.str)
	c.i64(&r.SourceOffset)
	c.i32(&r.SourceEpoch)
	c.i64(&r.FirstBrokerEpoch)
}

func (b *Builder) setHistory(r *HistoryRecord) error {
	if old := b.next.history; r.ID.IsZero() || old != nil && old.ID != r.ID {
		return mismatch("history %s of a log that has begun otherwise", r.ID)
	}
	b.next.history = r
	return nil
}

// History returns how the metadata log began, or the zero value if that was not recorded. Its slices must not be modified (metadata.M1).
func (img *Image) History() HistoryRecord {
	if img.history == nil {
		return HistoryRecord{}
	}
	return *img.history
}

// HistoryID identifies the metadata log that the image comes from. It is 0 as long as that is not known.
type HistoryID uint64

// HistoryID returns the short form of History().ID that nodes send to each other. It is 1 for a log without a HistoryRecord.
func (img *Image) HistoryID() HistoryID {
	if img.clusterID == "" || img.underKRaft {
		return 0
	}
	id := img.History().ID
	return HistoryID(max(1, binary.BigEndian.Uint64(id[:])))
}

// Contradicts reports whether both ids are known and name different logs.
func (h HistoryID) Contradicts(other HistoryID) bool { return h != 0 && other != 0 && h != other }

// foundingEntries is more than an empty voter commits by itself, which is one entry for each voter. It would ignore a snapshot
// that ends within those, and never match the founder's log.
const foundingEntries = 100

// RecoveredOffset returns the offset at which the log of a recovered cluster begins.
func RecoveredOffset(sourceOffset int64) int64 { return max(foundingEntries, sourceOffset) + 1 }
