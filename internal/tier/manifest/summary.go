package manifest

import (
	"strings"

	"github.com/kbroker/kbroker/internal/base/model"
)

const (
	summarySuffix = ".keys"
	// MinSummarizedBytes is the size below which an object has no key summary, because reading it costs no more.
	MinSummarizedBytes = 64 << 10
	// maxSummarizedRecords bounds a summary, which is built in memory, to 60 MiB.
	maxSummarizedRecords = 12 << 20
)

// SummaryKey returns the key of an object's key summary. No manifest names that: it belongs to the object, and may be missing.
func (id ID) SummaryKey(p model.PartitionID) string { return id.Key(p) + summarySuffix }

// ParseSummaryName returns the object to which a key summary belongs. It reports false for any other name.
func ParseSummaryName(name string) (ID, bool) {
	name, found := strings.CutSuffix(name, summarySuffix)
	id, ok := ParseID(name)
	return id, found && ok && !id.Page
}

// WorthSummary reports whether compaction writes a key summary for an object of this size.
func (o *Object) WorthSummary() bool {
	return o.DataBytes >= MinSummarizedBytes && o.Records <= maxSummarizedRecords
}

// MayHaveSummary reports whether it is worth asking the store for the key summary of a live object.
func (m *Manifest) MayHaveSummary(o *Object) bool {
	return o.End <= m.Compaction.CleanUpTo && o.WorthSummary()
}
