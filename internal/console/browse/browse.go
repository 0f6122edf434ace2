package browse

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/audit"
	"github.com/kbroker/kbroker/internal/admin/schemas"
	"github.com/kbroker/kbroker/internal/base/recordschema"
	"github.com/kbroker/kbroker/protocol/record"
)

// MaxPartitions is the number of partitions that one query can cover.
const MaxPartitions = 100

const (
	pageRecords = 50
	// pageBudget is shared by the partitions of a query. It counts bytes once as fetched and once as decoded.
	pageBudget    = 64 << 20
	fetchBytes    = 256 << 10
	parallelScans = 4
	// searchTime is shared likewise. It counts the time in which records are compared. A scan still finishes its batch.
	searchTime = 2 * time.Second
	// searchTimeout ends a comparison even within a record.
	searchTimeout = 10 * time.Second
)

// The starting points of a query. Only FromNewest reads backwards.
const (
	FromNewest = "newest"
	FromOldest = "oldest"
	FromOffset = "offset"
	FromTime   = "time"
	// FromRecord reads just the record at an offset of the first partition. It is whole, up to maxHeaders.
	FromRecord = "record"
)

// Query selects records.
type Query struct {
	Topic string
	// First and Last are the inclusive range of partitions. Last may exceed the topic's.
	First, Last int64
	From        string
	// At is the offset, or the time in Unix milliseconds, that From refers to.
	At int64
	// Since and Before confine the timestamps, in Unix milliseconds. Zero is no bound.
	Since, Before int64
	// Key, unless it is nil, selects the records whose keys have exactly these bytes.
	Key []byte
	// Conditions must all be met.
	Conditions []Search
	// Table, unless it is nil, selects only the newest committed value of each key. It needs FromNewest.
	Table IsNewest
	// Columns lists fields, as in after.email,key:id,header:trace.
	Columns string
	// Cursor is the Next of the previous page of the same query, or empty.
	Cursor []int64
	// Registry has the schemas of the records. If it is nil, they are not decoded.
	Registry *schemas.Client
	// KeyDecoder is one of keyview.Decoders, and ValueDecoder is int, long or uuid. Both may be empty.
	KeyDecoder, ValueDecoder string
}

func (q *Query) backward() bool { return q.From == FromNewest && q.leg() != secondLeg }

// Producers choose the timestamps, so a record before the time Before can lie anywhere behind the first one that is not. A search from the
// newest record would have to read all of that before it finds anything. So it has two legs: it goes back from that first record, and then
// forwards through the rest of the log.
type leg int

const (
	onlyLeg leg = iota
	firstLeg
	secondLeg
)

// onSecondLeg follows the positions in a cursor.
const onSecondLeg = -2

func (q *Query) leg() leg {
	switch {
	case q.Before == 0 || q.From != FromNewest || q.Table != nil:
		return onlyLeg
	case slices.Contains(q.Cursor, onSecondLeg):
		return secondLeg
	}
	return firstLeg
}

func (q *Query) check() error {
	switch {
	case !slices.Contains([]string{FromNewest, FromOldest, FromOffset, FromTime, FromRecord}, q.From):
		return fmt.Errorf("from is %q: want newest, oldest, offset, time or record", q.From)
	case q.First < 0 || q.Last < q.First || q.Last-q.First >= MaxPartitions:
		return fmt.Errorf("partitions %d to %d: want a range of 1 to %d partitions", q.First, q.Last, MaxPartitions)
	case q.Table != nil && q.From != FromNewest:
		return fmt.Errorf("from is %q: a table begins at the newest record", q.From)
	case q.At < 0:
		return fmt.Errorf("at is %d: an offset or a time cannot be negative", q.At)
	case q.Since < 0 || q.Before < 0:
		return errors.New("the time range cannot reach back before 1970")
	case q.Before != 0 && q.Before <= q.Since:
		return errors.New("the time range is empty: its end must be later than its start")
	}
	return nil
}

// admits makes the comparisons that need no decoding.
func (q *Query) admits(r *record.Record) bool {
	inTime := (q.Since == 0 || r.Timestamp >= q.Since) && (q.Before == 0 || r.Timestamp < q.Before)
	return inTime && (q.Key == nil || (r.Key != nil && bytes.Equal(r.Key, q.Key)))
}

// Page is a part of a query's result.
type Page struct {
	Records []Record `json:"records"`
	Covered []Range  `json:"covered"`
	// Limited is set if the search of a partition stopped at the bound on work.
	Limited bool `json:"limited"`
	// Next holds a position for each partition, or -1 for one that has not begun. onSecondLeg may follow. It is nil on the last page.
	Next []int64 `json:"next"`
	// Remaining counts the offsets that are left for later pages, as far as their leaders answer.
	Remaining int64 `json:"remaining"`
	// OpenTransactions lists the partitions whose last records a table lacks, because an open transaction hides them.
	OpenTransactions []int32 `json:"openTransactions,omitempty"`
	// Columns are those of the query. Fields are possible ones, as found in the records that were read for the page.
	Columns []string `json:"columns,omitempty"`
	Fields  []string `json:"fields,omitempty"`
}

// Range is what a page covers of one partition. To is exclusive.
type Range struct {
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`
	Error     string `json:"error,omitempty"`
}

// Read returns one page. It fails if the query is invalid, or the topic is missing or forbidden.
func Read(ctx context.Context, c *admin.Client, q Query) (*Page, error) {
	if q.From == FromRecord {
		q.Last, q.Cursor = q.First, nil
	}
	if err := q.check(); err != nil {
		return nil, err
	}
	filters, err := compileAll(q.Conditions)
	if err != nil {
		return nil, err
	}
	columns, err := parseColumns(q.Columns)
	if err != nil {
		return nil, err
	}
	scans, err := plan(ctx, c, &q)
	if err != nil {
		return nil, err
	}
	searching, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	decoder := q.newDecoder()
	for _, s := range scans {
		s.renderer = renderer{whole: q.From == FromRecord, columns: columns}
		if s.decoders, err = newDecoders(&q, decoder); err != nil {
			return nil, err
		}
		s.filters, s.searching, s.timeLeft = filters, searching, searchTime/time.Duration(len(scans))
	}
	fill := fillPage
	if q.Table != nil {
		fill = tablePage
	}
	page, err := fill(ctx, &q, scans)
	if err != nil {
		return nil, err
	}
	for _, column := range columns {
		page.Columns = append(page.Columns, column.label)
	}
	return page, nil
}

// fillPage runs the scans from their positions on, and merges what they find.
func fillPage(ctx context.Context, q *Query, scans []*scan) (*Page, error) {
	var group errgroup.Group
	group.SetLimit(parallelScans)
	for _, s := range scans {
		group.Go(func() error {
			if s.run(ctx); errors.Is(s.err, kerr.TopicAuthorizationFailed) {
				return admin.Refused("topic "+q.Topic, kerr.TopicAuthorizationFailed, "")
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	return merge(q, scans), nil
}

// newDecoder returns nil if the records are not decoded with a registry.
func (q *Query) newDecoder() *schemas.Decoder {
	if q.Registry == nil || recordschema.Knows(q.Topic) {
		return nil
	}
	return q.Registry.NewDecoder(schemaTimeout, maxUnknownSchemas)
}

// Preview returns a committed record as a page would list it. registry may be nil.
func Preview(ctx context.Context, topic string, partition int32, r *record.Record, registry *schemas.Client) Record {
	q := &Query{Topic: topic, Registry: registry}
	s := &scan{query: q, partition: partition, searching: ctx}
	s.decoders, _ = newDecoders(q, q.newDecoder()) // only the name of a decoder can be wrong, and there is none
	return s.keep(r, "")
}

// plan prepares a scan for each partition of a query.
func plan(ctx context.Context, c *admin.Client, q *Query) ([]*scan, error) {
	topics, err := admin.MustExist(ctx, c.Kadm, q.Topic)
	if err != nil {
		return nil, err
	}
	if len(topics) == 0 || q.First >= int64(len(topics[0].Partitions)) {
		return nil, fmt.Errorf("topic %s has no partition %d", q.Topic, q.First)
	}
	partitions := topics[0].Partitions.Sorted()
	partitions = partitions[q.First:min(q.Last+1, int64(len(partitions)))]
	bounds, err := listBounds(ctx, c, q)
	if err != nil {
		return nil, err
	}
	scans := make([]*scan, len(partitions))
	for i, p := range partitions {
		leader := audit.Replica{Client: c.Kgo, Topic: q.Topic, TopicID: topics[0].ID, Partition: p.Partition, Broker: p.Leader, MaxBytes: fetchBytes}
		s := &scan{query: q, topicID: admin.SummaryOf(&topics[0]).ID, partition: p.Partition, fetch: fetcher(leader), budget: pageBudget / len(partitions), origin: q.At}
		s.start, s.end = admin.OffsetOf(bounds.starts, q.Topic, p.Partition), admin.OffsetOf(bounds.ends, q.Topic, p.Partition)
		if s.end >= 0 {
			s.rest = max(0, admin.OffsetOf(bounds.logEnds, q.Topic, p.Partition)-s.end)
		}
		switch {
		case i < len(q.Cursor) && q.Cursor[i] >= 0:
			s.origin = q.Cursor[i]
		case bounds.origins != nil:
			s.origin = admin.OffsetOf(bounds.origins, q.Topic, p.Partition)
		case q.From == FromRecord && q.At < s.end:
			s.end = q.At + 1
		}
		if min(s.start, s.end, s.origin) < 0 {
			s.err = cmp.Or(bounds.ends[q.Topic][p.Partition].Err, errors.New("its leader does not answer"))
		} else {
			s.origin = min(max(s.origin, s.start), s.end)
		}
		if q.Table != nil {
			s.table = newTableKeys(maxTableKeys/len(partitions), admin.OffsetOf(bounds.logEnds, q.Topic, p.Partition))
		}
		s.position, scans[i] = s.origin, s
	}
	return scans, nil
}

// offsetBounds say where a query starts and ends in each partition. origins is nil if the query names an offset.
type offsetBounds struct{ starts, ends, origins, logEnds kadm.ListedOffsets }

func listBounds(ctx context.Context, c *admin.Client, q *Query) (b offsetBounds, err error) {
	b.starts, b.logEnds, err = admin.OffsetRanges(ctx, c.Kadm, []string{q.Topic})
	b.ends = b.logEnds
	moveTo := func(bound *kadm.ListedOffsets, ms int64) {
		if err == nil {
			*bound, err = admin.OffsetsAfter(ctx, c.Kadm, time.UnixMilli(ms), []string{q.Topic})
		}
	}
	if q.Since != 0 {
		moveTo(&b.starts, q.Since)
	}
	switch q.leg() {
	case firstLeg:
		moveTo(&b.ends, q.Before)
	case secondLeg:
		moveTo(&b.starts, q.Before)
	case onlyLeg:
	}
	switch {
	case q.backward():
		b.origins = b.ends
	case q.From == FromTime:
		moveTo(&b.origins, q.At)
	case q.From == FromOldest, q.From == FromNewest:
		b.origins = b.starts
	}
	return b, err
}

// fetcher reads committed data where it can, because only such an answer lists the aborted transactions.
func fetcher(leader audit.Replica) func(context.Context, int64) (*audit.Chunk, bool, error) {
	uncommitted := leader
	uncommitted.Uncommitted = true
	return func(ctx context.Context, from int64) (*audit.Chunk, bool, error) {
		chunk, err := leader.Fetch(ctx, from)
		if err != nil || len(chunk.Batches) > 0 {
			return chunk, false, err
		}
		chunk, err = uncommitted.Fetch(ctx, from)
		return chunk, true, err
	}
}
