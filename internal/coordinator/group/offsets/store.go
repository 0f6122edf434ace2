package offsets

import (
	"fmt"
	"iter"
	"sync/atomic"

	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/coordinator/readers"
)

// Stats counts offsets over all stores of a coordinator. It is safe for concurrent use.
type Stats struct {
	// Offsets and Pending are gauges. Pending offsets belong to open transactions.
	Offsets, Pending atomic.Int64
	// Commits, Expirations and Deletions count offsets since the start.
	Commits, Expirations, Deletions atomic.Int64
}

// Store holds the offsets of one partition. It is not safe for concurrent use. Its maps hold no empty map.
type Store struct {
	env   *kind.Env
	stats *Stats
	// groups holds the newest offsets, including those above the high watermark.
	groups map[string]byTopic
	// readersOf indexes groups by topic.
	readersOf map[string]map[string]struct{}
	tracker   *readers.Tracker
	// pending holds the offsets of open transactions by group, key and producer id (offsets.G4).
	pending map[string]map[Key]map[int64]*Value
	// txns indexes pending by producer id.
	txns map[int64]map[Key]struct{}
	// undo lists the changes since the load that may be above the high watermark, oldest first (offsets.G7).
	undo []change
	// loadedEnd is the log offset after the last change that the load replayed.
	loadedEnd int64
	loaded    bool
	// bytes is this store's part of Env.Memory.
	bytes int64
}

type byTopic map[string]map[int32]*Value

// NewStore returns an empty store.
func NewStore(env *kind.Env, stats *Stats) *Store {
	return &Store{env: env, stats: stats, groups: map[string]byTopic{}, pending: map[string]map[Key]map[int64]*Value{},
		txns: map[int64]map[Key]struct{}{}, readersOf: map[string]map[string]struct{}{}}
}

// Loaded must be called after the log has been replayed and before the first request.
func (s *Store) Loaded() {
	s.loaded = true
	s.tracker.Loaded()
}

// Unloaded removes the store's offsets from the statistics.
func (s *Store) Unloaded() {
	s.tracker.Unloaded()
	s.env.Memory.Add(-s.bytes)
	for group := range s.groups {
		s.stats.Offsets.Add(-int64(s.count(group)))
	}
	for _, keys := range s.txns {
		s.stats.Pending.Add(-int64(len(keys)))
	}
}

// Has reports whether a group has offsets, pending ones included.
func (s *Store) Has(group string) bool { return s.groups[group] != nil || s.pending[group] != nil }

func (s *Store) count(group string) (n int) {
	for _, partitions := range s.groups[group] {
		n += len(partitions)
	}
	return n
}

func (s *Store) newest(k Key) *Value { return s.groups[k.Group][k.Topic][k.Partition] }

func (s *Store) isPending(k Key) bool { return s.pending[k.Group][k] != nil }

// NoProducer marks an Entry that is not part of an open transaction.
const NoProducer int64 = -1

// Entry is a stored offset.
type Entry struct {
	Key
	*Value
	// Producer has the open transaction that the offset belongs to, or is NoProducer.
	Producer int64
}

// Entries iterates over a group's newest and pending offsets, in no particular order.
func (s *Store) Entries(group string) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for topic, partitions := range s.groups[group] {
			for p, v := range partitions {
				if !yield(Entry{Key{group, topic, p}, v, NoProducer}) {
					return
				}
			}
		}
		for k, producers := range s.pending[group] {
			for producer, v := range producers {
				if !yield(Entry{k, v, producer}) {
					return
				}
			}
		}
	}
}

// Replay applies an offset record and returns the id of its group. A tombstone also deletes pending offsets.
func (s *Store) Replay(at coordinator.Position, r coordinator.Record) (string, error) {
	k, err := DecodeKey(r.Key)
	if err != nil {
		return "", err
	}
	if r.Value == nil {
		s.set(change{key: k, position: at.Offset}, nil)
		for producer := range s.pending[k.Group][k] {
			s.removePending(k, producer)
		}
		return k.Group, nil
	}
	v, err := decode(r.Value)
	if err != nil {
		return "", fmt.Errorf("group %q, %s-%d: %w", k.Group, k.Topic, k.Partition, err)
	}
	if v.position = at.Offset; at.Transactional {
		s.addPending(k, at.ProducerID, v.keep())
	} else {
		s.set(change{key: k, position: at.Offset}, v.keep())
	}
	return k.Group, nil
}

// ReplayMarker ends the transaction of at.ProducerID (offsets.G4).
func (s *Store) ReplayMarker(at coordinator.Position, commit bool) {
	for k := range s.txns[at.ProducerID] {
		v := s.pending[k.Group][k][at.ProducerID]
		s.removePending(k, at.ProducerID)
		if old := s.newest(k); commit && (old == nil || v.position > old.position) {
			s.set(change{key: k, position: at.Offset, byMarker: true}, v)
		}
	}
}

// set stores an offset, or deletes it if v is nil.
func (s *Store) set(c change, v *Value) {
	k := c.key
	c.before = s.newest(k)
	s.account(k, c.before, v)
	if c.before != nil && (v == nil || v.Offset != c.before.Offset) {
		s.left(k, c.before)
	}
	if s.loaded {
		s.undo = append(s.undo, c)
	} else {
		s.loadedEnd = c.position + 1
	}
	switch {
	case v != nil:
		child(child(s.groups, k.Group), k.Topic)[k.Partition] = v
		if c.before == nil {
			child(s.readersOf, k.Topic)[k.Group] = struct{}{}
			s.stats.Offsets.Add(1)
		}
	case c.before != nil:
		if prune(s.groups[k.Group], k.Topic, k.Partition) {
			delete(s.groups, k.Group)
		}
		if s.groups[k.Group][k.Topic] == nil {
			prune(s.readersOf, k.Topic, k.Group)
		}
		s.stats.Offsets.Add(-1)
	}
}

func (s *Store) addPending(k Key, producer int64, v *Value) {
	producers := child(child(s.pending, k.Group), k)
	if producers[producer] == nil {
		s.stats.Pending.Add(1)
	}
	s.account(k, producers[producer], v)
	producers[producer] = v
	child(s.txns, producer)[k] = struct{}{}
}

func (s *Store) removePending(k Key, producer int64) {
	s.left(k, s.pending[k.Group][k][producer])
	s.account(k, s.pending[k.Group][k][producer], nil)
	if prune(s.pending[k.Group], k, producer) {
		delete(s.pending, k.Group)
	}
	prune(s.txns, producer, k)
	s.stats.Pending.Add(-1)
}

// bytesOf estimates the memory of an offset, which may be nil.
func bytesOf(k Key, v *Value) int64 {
	const offsetBytes = 200
	if v == nil {
		return 0
	}
	return int64(offsetBytes + len(k.Group) + len(k.Topic) + len(v.Metadata))
}

// account counts the replacement of an offset.
func (s *Store) account(k Key, before, after *Value) {
	if by := bytesOf(k, after) - bytesOf(k, before); by != 0 {
		s.bytes += by
		s.env.Memory.Add(by)
	}
}

// child returns m[a] and creates it if necessary.
func child[A, B comparable, V any, M ~map[B]V](m map[A]M, a A) M {
	inner := m[a]
	if inner == nil {
		inner = M{}
		m[a] = inner
	}
	return inner
}

// prune deletes m[a][b], and m[a] if that leaves it empty. It reports whether m is empty afterwards.
func prune[A, B comparable, V any](m map[A]map[B]V, a A, b B) bool {
	if delete(m[a], b); len(m[a]) == 0 {
		delete(m, a)
	}
	return len(m) == 0
}
