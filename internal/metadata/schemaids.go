package metadata

import (
	"iter"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/kbroker/kbroker/internal/base/lists"
)

// FeatureSchemaRegistry is listed in the registration of a broker that serves the schema registry. It is never finalized.
const FeatureSchemaRegistry = "kbroker.schema.registry"

// DeletedSchemaIDs returns the name under which a SchemaIDsRecord holds the highest id that was deleted permanently in a context.
// No context has a colon in its name.
func DeletedSchemaIDs(context string) string { return context + ":deleted" }

// HighestDeletedSchemaID returns the counter of DeletedSchemaIDs, or 0.
func (img *Image) HighestDeletedSchemaID(context string) int32 {
	return img.schemaIDs[DeletedSchemaIDs(context)]
}

// AllSchemaContexts is the context of a SchemaIDsRecord that applies to every context, also to those that come later.
const AllSchemaContexts = "*"

const kindSchemaIDs recordKind = 48

// SchemaIDsRecord notes that the schema ids of a context up to Highest may be in use. It never lowers that number.
type SchemaIDsRecord struct {
	Context string
	Highest int32
}

func (*SchemaIDsRecord) kind() recordKind { return kindSchemaIDs }

func (r *SchemaIDsRecord) code(c *coder) {
	c.str(&r.Context)
	c.i32(&r.Highest)
}

func (b *Builder) raiseSchemaIDs(r *SchemaIDsRecord) {
	if r.Highest <= b.next.schemaIDs[r.Context] {
		return
	}
	if !b.ownsSchemaIDs {
		b.next.schemaIDs, b.ownsSchemaIDs = make(map[string]int32, len(b.oldImage.schemaIDs)+1), true
		maps.Copy(b.next.schemaIDs, b.oldImage.schemaIDs)
	}
	b.next.schemaIDs[r.Context] = r.Highest
}

// HighestSchemaID returns the highest id that may be in use in a context, or 0.
func (img *Image) HighestSchemaID(context string) int32 {
	return max(img.schemaIDs[context], img.schemaIDs[AllSchemaContexts])
}

// SchemaIDs iterates over the highest id of each context, by name. It includes AllSchemaContexts if that has one.
func (img *Image) SchemaIDs() iter.Seq2[string, int32] {
	return func(yield func(string, int32) bool) {
		for _, context := range lists.SortedKeys(img.schemaIDs) {
			if !yield(context, img.schemaIDs[context]) {
				return
			}
		}
	}
}

// SchemaContexts returns the number of contexts in which the schema registry has used ids.
func (img *Image) SchemaContexts() (count int) {
	for name := range img.schemaIDs {
		if name != AllSchemaContexts && !strings.Contains(name, ":") {
			count++
		}
	}
	return count
}

func (img *Image) yieldSchemaIDs(yield func(Record) bool) bool {
	for context, highest := range img.SchemaIDs() {
		if !yield(&SchemaIDsRecord{Context: context, Highest: highest}) {
			return false
		}
	}
	return true
}

// SkipLostSchemaIDs returns the record for a cluster that goes on from this image although later changes may be lost. It skips
// the ids that those changes can have used. The clock keeps two clusters apart that start from the same image one after the other.
func (img *Image) SkipLostSchemaIDs(now time.Time) *SchemaIDsRecord {
	const (
		gap        = 1_000_000
		clockStart = 1767225600 // the beginning of 2026, in Unix seconds
		clockLimit = 1 << 30    // a wrong clock must not use up the ids
	)
	var highest int64
	for _, id := range img.schemaIDs {
		highest = max(highest, int64(id))
	}
	floor := max(highest+gap, min(now.Unix()-clockStart, clockLimit))
	return &SchemaIDsRecord{Context: AllSchemaContexts, Highest: int32(min(floor, math.MaxInt32))}
}

// HasSchemaRegistry reports whether any registered broker serves the schema registry.
func (img *Image) HasSchemaRegistry() bool {
	isRegistry := func(f FeatureRange) bool { return f.Name == FeatureSchemaRegistry }
	return slices.ContainsFunc(img.brokers, func(b *Broker) bool { return slices.ContainsFunc(b.Features, isRegistry) })
}
