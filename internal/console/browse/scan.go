package browse

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/admin/audit"
	"github.com/kbroker/kbroker/protocol/record"
)

const (
	// MaxBatchBytes bounds a decompressed batch.
	MaxBatchBytes = 64 << 20
	// firstWindow is the number of offsets that a backward scan reads first. It is small, because records may be large.
	firstWindow  = 8
	windowGrowth = 4
)

// scan collects the candidates of one partition for a page.
type scan struct {
	query     *Query
	topicID   string
	partition int32
	// fetch returns the batches from an offset on, and whether they lie above the last stable offset.
	fetch      func(ctx context.Context, from int64) (chunk *audit.Chunk, unstable bool, err error)
	start, end int64
	// budget is the number of bytes that the scan may still fetch and decode.
	budget int
	// filters may compare records for timeLeft. They and the decoders are interrupted when searching ends.
	filters   []*filter
	timeLeft  time.Duration
	searching context.Context
	decoders  decoders
	renderer  renderer
	// table is nil unless the query asks for one.
	table *tableKeys
	// openTransaction is set if a fetch has shown that the log has records above the last stable offset.
	openTransaction bool
	// rest counts the offsets behind end, which are left for the query's second leg.
	rest int64
	// found holds all matches between origin and position, in the direction of the scan.
	origin, position int64
	found            []Record
	err              error
}

func (s *scan) exhausted() bool {
	if s.query.backward() {
		return s.position <= s.start
	}
	return s.position >= s.end
}

func (s *scan) remaining() int64 {
	switch {
	case min(s.start, s.end, s.position) < 0:
		return 0
	case s.query.backward():
		return s.position - s.start
	}
	return s.end - s.position
}

// run collects a page and one more record. The extra record tells the merge where the next page begins.
func (s *scan) run(ctx context.Context) {
	decoder := record.NewDecoder(MaxBatchBytes)
	defer decoder.Release()
	window := int64(firstWindow)
	for s.err == nil && !s.exhausted() && len(s.found) <= pageRecords && s.budget > 0 {
		if s.query.backward() {
			s.err = s.stepBack(ctx, decoder, max(s.start, s.position-window))
			window = min(window, s.position/windowGrowth+1) * windowGrowth
		} else {
			s.err = s.stepForward(ctx, decoder)
		}
	}
}

func (s *scan) stepForward(ctx context.Context, decoder *record.Decoder) error {
	found := s.found
	_, next, err := s.read(ctx, decoder, s.position, s.end, func(r *record.Record, state string) {
		if r.Offset >= s.position && len(found) <= pageRecords {
			found = append(found, s.keep(r, state))
		}
	})
	if err == nil {
		s.found, s.position = found, next
	}
	return err
}

// stepBack reads the window from low up to the position. A log can only be read forwards, so a window counts only when it is
// complete. The first window ignores the budget (browse.B3).
func (s *scan) stepBack(ctx context.Context, decoder *record.Decoder, low int64) error {
	if s.table != nil {
		if complete, err := s.noteWindow(ctx, decoder, low); !complete {
			return err
		}
	}
	var newest []Record
	for at := low; at < s.position; {
		if s.budget <= 0 && s.position != s.origin {
			return nil
		}
		first, next, err := s.read(ctx, decoder, at, s.position, func(r *record.Record, state string) {
			newest = append(newest[max(0, len(newest)-pageRecords):], s.keep(r, state))
		})
		if err != nil {
			return err
		}
		low, at = min(low, first), next
	}
	slices.Reverse(newest)
	s.found, s.position = append(s.found, newest...), low
	return nil
}

// read fetches once and visits the matches below end. It returns what readBatches does.
func (s *scan) read(ctx context.Context, decoder *record.Decoder, from, end int64, visit func(*record.Record, string)) (first, next int64, err error) {
	return s.readBatches(ctx, from, end, func(batch audit.Entry, state string, first int64) error {
		return s.search(decoder, batch, first, end, func(r *record.Record) { visit(r, state) })
	})
}

// readBatches fetches once and visits the batches of data below end, for a table only the committed ones. It returns the range that it has
// covered, which begins before from if that lies inside a batch.
func (s *scan) readBatches(
	ctx context.Context, from, end int64, visit func(batch audit.Entry, state string, first int64) error,
) (first, next int64, err error) {
	chunk, unstable, err := s.fetch(ctx, from)
	switch {
	case err != nil:
		return 0, 0, err
	case len(chunk.Batches) == 0 && chunk.HighWatermark < end:
		return 0, 0, fmt.Errorf("the leader serves nothing at offset %d yet", from)
	case len(chunk.Batches) == 0:
		return from, end, nil
	}
	s.openTransaction = s.openTransaction || unstable || chunk.LastStable < chunk.HighWatermark
	first = max(s.start, min(from, chunk.Batches[0].BaseOffset()))
	for batch, err := range chunk.Entries {
		if err != nil {
			return 0, 0, err
		}
		if batch.BaseOffset() >= end {
			return first, end, nil
		}
		s.budget -= len(batch.Batch)
		state := stateOf(batch, unstable)
		if !batch.IsControl() && (s.table == nil || state == "") {
			if err := visit(batch, state, first); err != nil {
				return 0, 0, fmt.Errorf("batch at offset %d: %w", batch.BaseOffset(), err)
			}
		}
		next = min(batch.NextOffset(), end)
		if s.budget <= 0 {
			break
		}
	}
	return first, next, nil
}

var errSlowSearch = errors.New("the search takes too long: use a simpler pattern, or choose one partition")

// search visits the matches of a batch from first up to end, and charges the work to the budget.
func (s *scan) search(decoder *record.Decoder, batch audit.Entry, first, end int64, visit func(*record.Record)) error {
	began := time.Now()
	// A backward scan needs only the last matches. To decode the batch again costs less than to render thousands of others.
	var last []int64
	for r, err := range batch.Records(decoder) {
		if err != nil {
			return err
		}
		s.budget -= len(r.Encoded())
		if r.Offset < first || r.Offset >= end {
			continue
		}
		selected := s.selects(&r)
		if len(s.filters) > 0 && s.searching.Err() != nil {
			return errSlowSearch
		}
		if selected && s.query.backward() {
			last = append(last[max(0, len(last)-pageRecords):], r.Offset)
		} else if selected {
			visit(&r)
		}
	}
	if err := visitOffsets(decoder, batch.Batch, last, visit); err != nil {
		return err
	}
	s.timeLeft -= time.Since(began)
	if s.timeLeft <= 0 && len(s.filters) > 0 {
		s.budget = 0
	}
	return nil
}

// visitOffsets takes ascending offsets of records in the batch.
func visitOffsets(decoder *record.Decoder, batch record.Batch, offsets []int64, visit func(*record.Record)) error {
	if len(offsets) == 0 {
		return nil
	}
	for r, err := range batch.Records(decoder) {
		if err != nil || len(offsets) == 0 {
			return err
		}
		if r.Offset == offsets[0] {
			visit(&r)
			offsets = offsets[1:]
		}
	}
	return nil
}

func (s *scan) selects(r *record.Record) bool {
	if s.table != nil && !s.table.mayBeRow(r) {
		return false
	}
	if admitted := s.query.admits(r); !admitted || len(s.filters) == 0 {
		return admitted
	}
	read := s.decoders.read(s.searching, r)
	s.budget -= read.key.decodedBytes() + read.value.decodedBytes()
	return !slices.ContainsFunc(s.filters, func(f *filter) bool { return !f.selects(s.searching, r, read) })
}

func stateOf(batch audit.Entry, unstable bool) string {
	switch {
	case unstable:
		return "unstable"
	case batch.Aborted:
		return "aborted"
	}
	return ""
}

func (s *scan) keep(r *record.Record, state string) Record {
	kept := s.renderer.render(s.searching, r, s.decoders.read(s.searching, r))
	kept.TopicID, kept.Partition, kept.State = s.topicID, s.partition, state
	if s.table != nil {
		kept.wholeKey = bytes.Clone(r.Key)
	}
	return kept
}

// merge fills a page from finished scans, by timestamp across partitions.
func merge(q *Query, scans []*scan) *Page {
	page := &Page{Records: []Record{}, Covered: []Range{}}
	for len(page.Records) < pageRecords {
		var best *scan
		for _, s := range scans {
			if len(s.found) > 0 && (best == nil || s.found[0].Timestamp > best.found[0].Timestamp == q.backward()) {
				best = s
			}
		}
		if best == nil {
			break
		}
		page.Records, best.found = append(page.Records, best.found[0]), best.found[1:]
	}
	var offered offeredFields
	more := false
	for _, s := range scans {
		for _, label := range s.renderer.offered.labels {
			offered.add([]byte(label))
		}
		if len(s.found) > 0 { // these are left for the next page
			if s.position = s.found[0].Offset; q.backward() {
				s.position++
			}
		}
		if s.table != nil && s.openTransaction {
			page.OpenTransactions = append(page.OpenTransactions, s.partition)
		}
		page.Remaining += s.remaining() + s.rest
		covered := Range{Partition: s.partition, From: min(s.origin, s.position), To: max(s.origin, s.position)}
		if s.err != nil {
			covered.Error = s.err.Error()
		}
		page.Limited = page.Limited || s.err == nil && len(s.found) == 0 && !s.exhausted()
		page.Covered, page.Next = append(page.Covered, covered), append(page.Next, s.position)
		more = more || s.err != nil || !s.exhausted()
		s.found = nil
	}
	page.Fields = offered.labels
	switch {
	case more && q.leg() == secondLeg:
		page.Next = append(page.Next, onSecondLeg)
	case !more && q.leg() == firstLeg && page.Remaining > 0:
		page.Next, page.Limited = append(slices.Repeat([]int64{-1}, len(scans)), onSecondLeg), true
	case !more:
		page.Next = nil
	}
	return page
}
