package cleaner

import (
	"math"
	"slices"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/flex"
)

// Backlog sums up some of the tombstones and markers in the clean part of a log.
type Backlog struct {
	// Bytes is what they take on the disk, with their share of the batch headers.
	Tombstones, Markers, Bytes int64
	// End is the offset after the last of them, or 0 if there is none. SinceMs is their earliest delete horizon.
	End, SinceMs int64
	// NextMs is when more of them become due, or coord.NoHorizon.
	NextMs int64
}

// Backlog sums up the tombstones and markers from the given offsets on whose delete horizons have passed at a time. If an offset lies
// between records with one horizon, their share is estimated.
func (h *Retained) Backlog(from coord.Limits, atMs int64) Backlog {
	b := Backlog{SinceMs: coord.NoHorizon, NextMs: coord.NoHorizon}
	b.Tombstones = b.add(h.tombstoneSpans, from.TombstonesBelow, atMs)
	b.Markers = b.add(h.markerSpans, from.MarkersBelow, atMs)
	return b
}

func (b *Backlog) add(list spans, from, atMs int64) (count int64) {
	for _, s := range list {
		switch {
		case s.end <= from || s.earliest == missingHorizon:
		case s.latest > atMs:
			b.NextMs = min(b.NextMs, s.latest)
		default:
			share := float64(s.end-max(from, s.first)) / float64(s.end-s.first)
			count += int64(math.Ceil(share * float64(s.count)))
			b.Bytes += int64(share * float64(s.bytes))
			b.End = max(b.End, s.end)
			b.SinceMs = min(b.SinceMs, s.earliest)
		}
	}
	return count
}

// Spans says where the tombstones are, and what they take on the disk.
func (h *Retained) Spans() []coord.Span {
	list := make([]coord.Span, len(h.tombstoneSpans))
	for i, s := range h.tombstoneSpans {
		list[i] = coord.Span{First: s.first, End: s.end, Bytes: s.bytes}
	}
	return list
}

// span counts the tombstones, or the markers, in the offsets [first, end). Their delete horizons lie between earliest and latest.
type span struct{ first, end, count, bytes, earliest, latest int64 }

func (s span) joined(next span) span {
	return span{s.first, next.end, s.count + next.count, s.bytes + next.bytes, min(s.earliest, next.earliest), max(s.latest, next.latest)}
}

// spans ascend by offset. There is one for each delete horizon, up to maxSpans.
type spans []span

const maxSpans = 128

// add appends a span. In a full list, it joins the two neighbors whose horizons are closest.
func (l *spans) add(next span) {
	list := *l
	if last := len(list) - 1; last >= 0 && list[last].earliest == next.earliest && list[last].latest == next.latest {
		list[last] = list[last].joined(next)
		return
	}
	list = append(list, next)
	if len(list) > maxSpans {
		best, shortest := 0, int64(math.MaxInt64)
		for i := range maxSpans {
			if both := list[i].joined(list[i+1]); both.latest-both.earliest < shortest {
				best, shortest = i, both.latest-both.earliest
			}
		}
		list[best] = list[best].joined(list[best+1])
		list = slices.Delete(list, best+1, best+2)
	}
	*l = list
}

func (l *spans) layout(c *flex.Codec) {
	flex.Array(c, l, func(c *flex.Codec, s *span) {
		for _, field := range []*int64{&s.first, &s.end, &s.count, &s.bytes, &s.earliest, &s.latest} {
			c.Int64(field)
		}
	})
}
