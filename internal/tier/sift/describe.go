package sift

import (
	"bytes"
	"context"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/storage/keysummary"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/rules"
	"github.com/kbroker/kbroker/protocol/record"
)

// notes are what a sift has to know of an object besides its keys. They are stored in its key summary.
type notes struct {
	tombstones, markers rules.Spans
	// dataEnd and unsettled are as in cleaner.Left.
	dataEnd   int64
	unsettled bool
}

func (n *notes) layout(c *flex.Codec) {
	c.Bool(&n.unsettled)
	c.Int64(&n.dataEnd)
	flex.Array(c, &n.tombstones, manifest.SpanLayout)
	flex.Array(c, &n.markers, manifest.SpanLayout)
}

// describer collects the notes and the key summary of what the filter leaves of one object after another.
type describer struct {
	s     *sift
	notes notes
	// last is the newest tombstone, which is not in the notes yet. Its size is 0 if there is none.
	last cleaner.Kept
	// summarizing is set while the keys are wanted.
	summarizing bool
	summary     keysummary.Writer
	content     bytes.Buffer
}

func (d *describer) begin(summarize bool) {
	d.notes, d.last, d.summarizing = notes{}, cleaner.Kept{}, summarize
	if d.summarizing {
		d.content.Reset()
		d.summary.Reset(&d.content)
	}
}

// add describes the batch that the filter has seen last.
func (d *describer) add(b record.Batch) {
	left, n := d.s.filter.Left(), &d.notes
	for _, k := range left.Kept {
		if k.Marker {
			n.markers = d.s.markers.extend(n.markers, k)
			continue
		}
		if d.last.Bytes > 0 {
			n.tombstones = d.s.tombstones.extend(n.tombstones, d.last)
		}
		d.last = k
	}
	n.dataEnd, n.unsettled = max(n.dataEnd, left.DataEnd), n.unsettled || left.Unsettled
	if d.summarizing = d.summarizing && d.content.Len() < DefaultObjectBytes; d.summarizing { // sift.F4
		d.summary.Add(keysummary.Block{From: b.BaseOffset(), To: b.NextOffset()}, len(b), left.Keys)
	}
}

// finish completes the notes, and stores the summary if the whole object is clean. A summary is derived data, so the sift goes
// on if the store does not take it.
func (d *describer) finish(ctx context.Context, o *manifest.Object) error {
	s, n := d.s, &d.notes
	switch {
	case d.last.Bytes == 0:
	case d.last.Offset+1 == n.dataEnd: // It may be the last record of the log, and would then hold back the rest of its span.
		n.tombstones = append(n.tombstones, s.tombstones.extend(nil, d.last)...)
	default:
		n.tombstones = s.tombstones.extend(n.tombstones, d.last)
	}
	if !d.summarizing || o.End > s.end || !o.WorthSummary() {
		return nil
	}
	store, err := s.tier.Store()
	if err != nil {
		return err
	}
	about := keysummary.Description{Source: bucket.SummarySource(s.tier.ID(), o), End: o.End, Notes: flex.Append(nil, n.layout)}
	if d.summary.Finish(about) == nil && bucket.PutSummary(ctx, store, s.tier.ID(), o.ID, d.content.Bytes()) == nil {
		s.result.BytesWritten += int64(d.content.Len())
	}
	return s.Throttle(ctx, d.content.Len())
}
