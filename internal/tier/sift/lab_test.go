package sift

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/object"
	"github.com/kbroker/kbroker/protocol/record"
)

// lab is a partition's tier in memory, with a writer that stands in for the leader.
type lab struct {
	testing.TB
	store  *memstore.Store
	stored bucket.Stored
	config config.Topic
	// names counts the names, and pending has those that are neither in a manifest nor abandoned.
	names   uint32
	pending map[manifest.ID]bool
	damaged []manifest.ID
	// withoutLineage makes it write the objects of feature level 3.
	withoutLineage bool
	// beforeSwap and afterSwap may be nil.
	beforeSwap, afterSwap func()

	// log has the batches that are not uploaded yet, and end is the next offset.
	log     []record.Batch
	end     int64
	codec   record.Codec
	open    map[int64]int64 // the first offset of each producer's open transaction
	aborted []object.Aborted
	// history has every record that was written.
	history []written
}

type written struct {
	offset, producer int64
	key              string
	value            []byte
}

func newLab(t testing.TB) *lab {
	topic, err := config.Default().Topic(map[string]string{"cleanup.policy": "compact"})
	require.NoError(t, err)
	l := &lab{TB: t, store: memstore.New(), config: *topic, pending: map[manifest.ID]bool{}, open: map[int64]int64{}}
	l.stored.Manifest = manifest.Absent(l.ID())
	return l
}

func (l *lab) ID() model.PartitionID                { return model.PartitionID{Topic: model.UUID{1}} }
func (l *lab) Store() (objectstore.Store, error)    { return l.store, nil }
func (l *lab) Current() *manifest.Manifest          { return l.stored.Manifest }
func (l *lab) ReportDamage(id manifest.ID, _ error) { l.damaged = append(l.damaged, id) }

func (l *lab) NewID(_ context.Context, base int64) (manifest.ID, error) {
	l.names++
	id := manifest.ID{Base: base, Claim: l.stored.Claim.Number, Sequence: l.names}
	l.pending[id] = true
	return id, nil
}

func (l *lab) Lineage(base int64) *object.Lineage {
	if l.withoutLineage {
		return nil
	}
	return object.LineageOf(l.Current(), base)
}

func (l *lab) Put(ctx context.Context, id manifest.ID, body objectstore.Body) error {
	return bucket.Put(ctx, l.store, l.ID(), id, body)
}

func (l *lab) Abandon(ids ...manifest.ID) {
	for _, id := range ids {
		delete(l.pending, id)
	}
}

func (l *lab) Swap(ctx context.Context, change func(*manifest.Manifest) error) error {
	if before := l.beforeSwap; before != nil {
		l.beforeSwap = nil
		before()
	}
	next := l.stored.Clone()
	if err := change(next); err != nil {
		return err
	}
	stored, err := bucket.Swap(ctx, l.store, l.stored, next, bucket.SwapOptions{})
	if err != nil {
		return err
	}
	l.stored = stored
	for id := range stored.Names() {
		delete(l.pending, id)
	}
	if l.afterSwap != nil {
		l.afterSwap()
	}
	return nil
}

// put writes records "key=value" as one batch. A key alone is a tombstone. Producer 0 has no transactions.
func (l *lab) put(producer int64, records ...string) {
	b := record.NewBuilder(record.Options{
		BaseOffset: l.end, Codec: l.codec, Idempotent: producer > 0, Transactional: producer > 0, ProducerID: producer,
	})
	if _, open := l.open[producer]; producer > 0 && !open {
		l.open[producer] = l.end
	}
	for _, r := range records {
		w := written{offset: l.end, producer: producer}
		key, value, set := strings.Cut(r, "=")
		if w.key = key; set {
			w.value = []byte(value)
		}
		b.Add(time.Now().UnixMilli(), []byte(key), w.value)
		l.history = append(l.history, w)
		l.end++
	}
	batch, err := b.Finish()
	require.NoError(l, err)
	l.log = append(l.log, batch)
}

func (l *lab) endTransaction(producer int64, commit bool) {
	marker := record.EndTxnMarker(producer, 0, 0, commit, time.Now().UnixMilli())
	marker.SetBaseOffset(l.end)
	if !commit {
		l.aborted = append(l.aborted, object.Aborted{ProducerID: producer, FirstOffset: l.open[producer], LastOffset: l.end})
	}
	delete(l.open, producer)
	l.log = append(l.log, marker)
	l.end++
}

// upload makes an object of the next n batches, or of all if there are fewer. It returns its size.
func (l *lab) upload(n int) int64 {
	n = min(n, len(l.log))
	var b object.Builder
	var data []byte
	for _, batch := range l.log[:n] {
		require.NoError(l, b.Add(batch))
		data = append(data, batch...)
	}
	end := l.log[n-1].NextOffset()
	l.log = l.log[n:]
	id, _ := l.NewID(l.Context(), l.stored.End)
	entry, tail, err := b.Finish(object.Description{
		Partition: l.ID(), ID: id, End: end, Aborted: l.aborted, Snapshot: fmt.Append(nil, end), Written: time.Now().UnixMilli(),
		Lineage: l.Lineage(id.Base),
	})
	require.NoError(l, err)
	require.NoError(l, l.Put(l.Context(), id, objectstore.Bytes(append(data, tail...))))
	require.NoError(l, l.Swap(l.Context(), func(m *manifest.Manifest) error { return m.Append(entry, nil) }))
	return entry.DataBytes
}

// write uploads one object with a batch for each record.
func (l *lab) write(records ...string) {
	for _, r := range records {
		l.put(0, r)
	}
	l.upload(math.MaxInt)
}

// options are those of a sift of everything, which removes no tombstone or marker.
func (l *lab) options() Options {
	return Options{
		Config: &l.config, UpTo: l.stored.End, MapBytes: 8 << 20, LoadFactor: 0.9,
		Throttle: func(context.Context, int) error { return nil },
	}
}

func (l *lab) sift(o Options) Result {
	l.Helper()
	result, err := Run(l.Context(), l, l.Current(), o)
	require.NoError(l, err)
	return result
}

// remove removes the tombstones and markers below the limits.
func (l *lab) remove(tombstonesBelow, markersBelow int64) Result {
	l.Helper()
	o := l.options()
	o.UpTo, o.Limits = 0, coord.Limits{TombstonesBelow: tombstonesBelow, MarkersBelow: markersBelow}
	return l.sift(o)
}

// each passes every batch of the tier to visit, with the footer of its object. Its requests are not counted.
func (l *lab) each(visit func(record.Batch, *object.Footer)) {
	store := l.store.Client(nil)
	for i := range l.stored.Objects {
		footer, err := bucket.ReadFooter(l.Context(), store, l.ID(), &l.stored.Objects[i])
		require.NoError(l, err)
		require.NoError(l, bucket.ReadBlocks(l.Context(), store, footer, 0, len(footer.Blocks), func(block []byte) error {
			for b, err := range record.Split(block) {
				require.NoError(l, err)
				require.NoError(l, b.VerifyCRC())
				visit(b, footer)
			}
			return nil
		}))
	}
}

func isAborted(list []object.Aborted, producer, offset int64) bool {
	return slices.ContainsFunc(list, func(a object.Aborted) bool {
		return a.ProducerID == producer && a.FirstOffset <= offset && offset < a.LastOffset
	})
}

// committed returns the records that a reader of committed data gets.
func (l *lab) committed() (out []written) {
	decoder := record.NewDecoder(math.MaxInt32)
	l.each(func(b record.Batch, f *object.Footer) {
		if b.IsControl() || b.IsTransactional() && isAborted(f.Aborted, b.ProducerID(), b.BaseOffset()) {
			return
		}
		for r, err := range b.Records(decoder) {
			require.NoError(l, err)
			out = append(out, written{offset: r.Offset, key: string(r.Key), value: slices.Clone(r.Value)})
		}
	})
	return out
}

// show lists the committed records like put takes them.
func (l *lab) show() string {
	var out []string
	for _, w := range l.committed() {
		if w.value == nil {
			out = append(out, w.key)
		} else {
			out = append(out, w.key+"="+string(w.value))
		}
	}
	return strings.Join(out, " ")
}

// state applies the records that lie in the tier's range.
func (l *lab) state(records []written) map[string]string {
	state := map[string]string{}
	for _, w := range records {
		switch {
		case w.offset < l.stored.LogStart || w.offset >= l.stored.End || isAborted(l.aborted, w.producer, w.offset):
		case w.value == nil:
			delete(state, w.key)
		default:
			state[w.key] = string(w.value)
		}
	}
	return state
}

// check verifies sift.F1 and sift.F5.
func (l *lab) check() {
	require.Equal(l, l.state(l.history), l.state(l.committed()))
	if len(l.stored.Objects) == 0 {
		return
	}
	footer, snapshot, err := bucket.ReadTail(l.Context(), l.store.Client(nil), l.ID(), &l.stored.Objects[len(l.stored.Objects)-1])
	require.NoError(l, err)
	require.Equal(l, fmt.Sprint(l.stored.End), string(snapshot))
	require.Equal(l, l.stored.End, footer.Blocks[len(footer.Blocks)-1].End, "the last batch stays")
	for _, a := range l.aborted {
		if a.FirstOffset < l.stored.End && a.LastOffset >= l.stored.End {
			require.Contains(l, footer.Aborted, a)
		}
	}
}
