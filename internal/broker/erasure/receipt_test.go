package erasure

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// X10
func TestNoReceiptIfACopyChangesBetweenTheSurveys(t *testing.T) {
	for _, change := range []int64{0, 1} {
		l := copies.Log{Erased: wholeList}
		status := proveRecords(nil, func() *survey {
			l.Stamp += change
			return &survey{topic: &metadata.Topic{Partitions: []*metadata.Partition{{}}}, logs: []heldLog{{1, l}}}
		})
		require.Equal(t, change == 0, status.Done)
		require.Len(t, status.Obstacles, int(change))
	}
}

// X11
func TestLeaderMustHaveTheSearchedHistory(t *testing.T) {
	searched := copies.Searched{Start: 10, End: 20, Epoch: 3}
	for why, c := range map[string]struct {
		start, end, gone int64
		epoch            int32
		has              bool
	}{
		"it has grown":             {start: 15, end: 30, epoch: 3, has: true, gone: 10},
		"retention has passed it":  {start: 20, end: 30, epoch: -1, has: true, gone: 20},
		"other records":            {start: 10, end: 30, epoch: 4, gone: 10},
		"it is shorter":            {start: 10, end: 19, epoch: 3, gone: 10},
		"older records have risen": {start: 5, end: 30, epoch: 3, gone: 10},
	} {
		r := Replica{Start: c.start, ConfirmedStart: c.start, End: c.end, EpochAt: func(int64) int32 { return c.epoch }}
		require.Equal(t, c.has, r.hasHistory(searched), why)
		require.Equal(t, c.gone, GoneBelow(searched, c.start), why)
	}
}

// imagesOfAnErasure returns the metadata of the topic t before offset 5 is listed, afterwards, and once that entry is dropped.
func imagesOfAnErasure(t *testing.T) (before, listed, dropped *metadata.Image) {
	img, id := metadata.Empty(), model.PartitionID{Topic: model.UUID{7}}
	apply := func(records ...metadata.Record) *metadata.Image {
		var err error
		img, _, err = img.Apply(records)
		require.NoError(t, err)
		return img
	}
	before = apply(&metadata.RegisterBrokerRecord{ID: 1, Epoch: 1}, &metadata.TopicRecord{Name: "t", ID: id.Topic},
		&metadata.PartitionRecord{TopicID: id.Topic, State: metadata.Partition{
			Leader: 1, Replicas: []int32{1}, ISR: []int32{1}, Incarnations: []int64{1}, Directories: []model.UUID{{}},
		}})
	listed = apply(metadata.NewEraseRecord(id, erased.Request{ID: model.UUID{1}, Ranges: []erased.Range{{First: 5, Last: 5}}}))
	return before, listed, apply(&metadata.DropErasedRecord{ID: id, Floor: erased.Floor{Below: 6}})
}

// X8
func TestBrokersMustAgreeOnTheList(t *testing.T) {
	before, listed, _ := imagesOfAnErasure(t)
	q := copies.Query{Records: &copies.RecordQuery{}}
	require.NotEqual(t, layoutFor(q, before.Topic("t")), layoutFor(q, listed.Topic("t")))
	require.NotEqual(t, layoutFor(q, before.Topic("t")), layoutOf(before.Topic("t")), "a broker that ignores the question")
}

// hostOfOne has one replica, and counts the questions about it.
type hostOfOne struct {
	emptyHost
	replica Replica
	asked   int
}

func (h *hostOfOne) ReplicaOf(model.PartitionID, Question) (Replica, error) {
	h.asked++
	return h.replica, nil
}

func TestOnlyTopicsWithEntriesAreSurveyedForADrop(t *testing.T) {
	before, listed, dropped := imagesOfAnErasure(t)
	for why, c := range map[string]struct {
		img                 *metadata.Image
		start, first, below int64
		leftovers           []copies.Leftover
		surveys             int
	}{
		"no erasure":                 {img: before, start: 9, first: 9},
		"only a floor":               {img: dropped, start: 9, first: 9},
		"retention has passed it":    {img: listed, start: 9, first: 9, surveys: 1, below: 9},
		"its segment is still there": {img: listed, start: 9, first: 5, surveys: 1},
		"its file is still there":    {img: listed, start: 9, first: 9, surveys: 1, leftovers: []copies.Leftover{{ID: "file"}}},
		"the start is not confirmed": {img: listed, start: 5, first: 9, surveys: 1},
	} {
		disk := Copy{First: c.first, Leftovers: func(context.Context, bool) ([]copies.Leftover, error) { return c.leftovers, nil }}
		host := &hostOfOne{emptyHost: emptyHost{img: c.img, cfg: config.Default()},
			replica: Replica{InSync: true, Matched: true, ConfirmedStart: c.start, Disk: disk, Memos: &Memos{}}}
		var below int64
		drop := func(_ context.Context, _ *metadata.Topic, _, _ int32, offset int64) error {
			below = offset
			return nil
		}
		s := &Service{o: Options{NodeID: 1, Host: host, Drop: drop}, surveying: make(turn, 1), watched: map[model.UUID]*watch{}}
		s.searcher = searcher{id: 1, host: host, readers: &fakeReaders{}, turn: make(turn, 1),
			inStore: func(context.Context) []copies.Loose { return nil }}
		s.dropEntries(t.Context(), c.img)
		require.Equal(t, c.surveys, host.asked, why)
		require.Equal(t, c.below, below, why)
	}
}

func TestQuestionsAboutRecordsThatAreRefused(t *testing.T) {
	kafka := metadata.NewBuilder(metadata.Empty())
	kafka.SetUnderKRaft() // That refuses the questions which pass all other checks.
	s := &Service{o: Options{Host: emptyHost{img: kafka.Peek()}}}
	for query, want := range map[string]error{
		`{"records":{}}`:                             kerr.InvalidRequest,
		`{"records":{},"topics":["t","u"]}`:          kerr.InvalidRequest,
		`{"records":{},"topics":["t"],"receipt":{}}`: kerr.InvalidRequest,
		`{"records":{},"topics":["v"]}`:              kerr.TopicAuthorizationFailed,
		`{"records":{"reread":"x"},"topics":["u"]}`:  kerr.TopicAuthorizationFailed,
		`{"records":{},"topics":["u"]}`:              kerr.UnsupportedVersion, // READ is enough to observe.
		`{"records":{},"topics":["t"]}`:              kerr.UnsupportedVersion,
	} {
		_, err := s.Answer(t.Context(), false, []byte(query), func(op kmsg.ACLOperation, topic string) bool {
			return topic == "t" || op == kmsg.ACLOperationDescribe || (topic == "u" && op == kmsg.ACLOperationRead)
		})
		require.ErrorIs(t, err, want, query)
	}
}
