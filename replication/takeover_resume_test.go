package replication

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/kept"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/recordjson"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/protocol/record"
)

const storedVerification = "t-0/" + seglog.VerificationFile

func (f *markedFollower) open(t *testing.T, fs vfs.FS) *markedFollower {
	dir, err := logdir.OpenAny(fs, "saved")
	require.NoError(t, err)
	f.fs, f.dir, f.log = fs, dir, openTinyLog(t, fs)
	return f
}

func (f *markedFollower) StoreVerification(state []byte) error {
	if state == nil {
		return errors.Join(f.fs.RemoveAll(storedVerification), f.fs.SyncDir("t-0"))
	}
	return vfs.WriteFileAtomic(f.fs, storedVerification, state)
}

func (f *markedFollower) LoadVerification() ([]byte, error) {
	state, _ := vfs.ReadFile(f.fs, storedVerification) // it may be missing
	return state, nil
}

func (f *markedFollower) SaveValues(batches []record.Batch) (string, error) {
	if f.full.Load() {
		return "", errors.New("no room")
	}
	return f.dir.SaveValues(model.TopicPartition{Topic: "t"}, batches)
}

func (*markedFollower) IncarnationOn(int32) int64           { return coord.KRaftIncarnation }
func (*markedFollower) ReportComparison(_, _ int64, _ bool) {}

// savedKeys returns the key of every saved value, in alphabetical order.
func (l *hastyLeader) savedKeys() string {
	names, err := vfs.ReadNames(l.follower.fs, "saved")
	require.NoError(l, err)
	var keys []string
	for _, name := range names {
		if match, _ := filepath.Match(kept.RemovedValuesPattern, name); !match {
			continue
		}
		lines, err := vfs.ReadFile(l.follower.fs, "saved/"+name)
		require.NoError(l, err)
		for line := range bytes.Lines(lines) {
			var r recordjson.Record
			require.NoError(l, json.Unmarshal(line, &r))
			require.Equal(l, *r.Key, *r.Value)
			keys = append(keys, *r.Key)
		}
	}
	slices.Sort(keys)
	return strings.Join(keys, "")
}

// cleanPast lets the leader compact everything so far, so that a follower meets a gap.
func (l *hastyLeader) cleanPast() {
	l.write(0, "y")
	l.write(0, "y")
	l.clean()
}

func TestValuesAreSavedUnlessTheLogShowsThatTheyAreObsolete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newHastyLeader(t, memfs.New())
		l.clearBits = true
		l.write(0, "abcdefg")
		l.write(0, "aB") // superseded and deleted
		l.write(1, "c")  // superseded by a transaction
		l.end(1, true)
		l.write(1, "dEh") // aborted, so that d and e are still the newest
		l.end(1, false)
		l.write(2, "f") // of unknown outcome
		l.replicate(time.Hour)
		l.end(2, false)
		l.write(0, "DEFg") // g is superseded behind the gap
		l.cleanPast()
		l.write(2, "x")
		l.end(2, true)

		l.follower.full.Store(true)
		l.replicate(time.Minute)
		require.Equal(t, l.log.LogEndOffset(), l.follower.log.LogEndOffset())
		require.Less(t, l.follower.log.HighWatermark(), l.log.HighWatermark(), "it waits until the values can be saved")

		l.follower.full.Store(false)
		l.requireSameData()
		require.Equal(t, "deff", l.savedKeys())
	})
}

func TestValuesBelowTheLeadersLogStartAreSavedUnlessTheTopicHasRetention(t *testing.T) {
	for retention, want := range map[bool]string{false: "a", true: ""} {
		synctest.Test(t, func(t *testing.T) {
			l := newHastyLeader(t, memfs.New())
			cfg := *l.follower.log.Config()
			cfg.CleanupDelete = retention
			l.follower.log.SetConfig(&cfg)
			l.write(0, "a")
			l.write(0, "b")
			l.replicate(time.Hour)
			l.cleanPast()
			require.NoError(t, l.log.SetLogStartOffset(1))
			l.requireSameData()
			require.Equal(t, want, l.savedKeys())
		})
	}
}

func TestSegmentsThatLoseNothingAreNotWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		faults := faultfs.New(memfs.New(), 1)
		l := newHastyLeader(t, faults)
		for key := byte('a'); key < 'y'; key++ {
			l.write(0, string(key))
		}
		l.replicate(time.Hour)
		require.Greater(t, len(l.follower.log.Segments()), 4)
		second := l.follower.log.Segments()[1]
		l.write(0, string(byte('A'+second.Base())))
		l.cleanPast()
		var written atomic.Int64
		faults.SetHook(func(c faultfs.Call) error {
			if c.Op == faultfs.OpWrite && strings.HasSuffix(c.Path, ".log.cleaned") {
				written.Add(int64(c.Len))
			}
			return nil
		})
		l.requireSameData()
		require.Positive(t, written.Load())
		require.Less(t, written.Load(), second.Size())
	})
}

// replicaSet is two brokers with the same records. Only the first one compacts them.
type replicaSet struct {
	first, second *hastyLeader
	// down makes the first one unreachable.
	down atomic.Bool
}

type unreachable struct{}

func (unreachable) Close() {}
func (unreachable) Do(context.Context, kmsg.Request) (kmsg.Response, error) {
	return nil, errors.New("connection refused")
}

func (s *replicaSet) Peer(id int32) Peer {
	switch {
	case id != 1:
		return s.second
	case s.down.Load():
		return unreachable{}
	}
	return s.first
}

func (s *replicaSet) write(keys string) {
	for _, key := range keys {
		s.first.write(0, string(key))
		s.second.write(0, string(key))
	}
}

// interruptedCopy returns a follower that has skipped the tombstone of k at broker 1. Broker 3 still has both, and now leads.
func interruptedCopy(t *testing.T) *replicaSet {
	s := &replicaSet{first: newHastyLeader(t, memfs.New()), second: newHastyLeader(t, memfs.New())}
	l := s.first
	s.second.follower, l.peers = l.follower, s
	s.write("k")
	l.replicate(time.Hour)
	s.write("Kabcdefghijlmnopqrstuvwxyz")
	l.clean()
	l.replicate(3 * time.Second)
	require.Greater(t, l.follower.log.LogEndOffset(), int64(3))
	l.leader, l.epoch = 3, 1
	l.sent.Store(0)
	s.second.sent.Store(0)
	return s
}

func TestVerificationEndsAlthoughTheLeaderKeepsChanging(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := interruptedCopy(t)
		l, missing := s.first, s.first.log.Size()-s.first.follower.log.Size()
		var elections int64
		for ; l.follower.log.HighWatermark() < l.log.HighWatermark(); elections++ {
			require.Less(t, elections, int64(20))
			l.replicate(3 * time.Second)
			l.leader, l.epoch = []int32{3, 3, 1}[elections%3], l.epoch+1
		}
		l.requireSameData()
		require.GreaterOrEqual(t, elections, int64(4))
		require.Greater(t, l.sent.Load(), missing)
		require.LessOrEqual(t, l.sent.Load(), missing+l.log.Size(), "the rest of the copy, and one reading")
		require.Zero(t, s.second.sent.Load())
		require.Equal(t, "k", l.savedKeys())
	})
}

func TestVerificationIsUndoneWithoutItsSourceOrItsState(t *testing.T) {
	for name, harm := range map[string]func(*testing.T, *replicaSet){
		"the source stays down":      func(_ *testing.T, s *replicaSet) { s.down.Store(true) },
		"the source has another log": func(_ *testing.T, s *replicaSet) { s.first.log = s.second.log },
		"the state is damaged": func(t *testing.T, s *replicaSet) {
			state, err := s.first.follower.LoadVerification()
			require.NoError(t, err)
			state[len(state)-5] ^= 1
			require.NoError(t, s.first.follower.StoreVerification(state))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := interruptedCopy(t)
				harm(t, s)
				s.first.requireSameData()
				require.Equal(t, s.second.log.Size(), s.first.follower.log.Size(), "the tombstone has come from the new leader")
			})
		})
	}
}

// The copy began with another leader, or before a restart.
func TestNewReplicaUnderOwnControllersComparesOnlyWhatItHad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newHastyLeader(t, memfs.New())
		l.incarnation = coord.KRaftIncarnation + 1
		l.write(0, "k")
		l.replicate(time.Hour)
		for _, key := range "Kaabbccddeeffgghhiijj" {
			l.write(0, string(key))
		}
		l.clean()
		l.sent.Store(0)
		l.requireSameData()
		require.Less(t, l.sent.Load(), l.log.Size()*13/10)
	})
}

func TestVerificationCopiesNothingThatTheNextLeaderMayLack(t *testing.T) {
	var batches []byte
	for offset := range int64(3) {
		b := record.NewBuilder(record.Options{})
		b.Add(0, nil, nil)
		batch, err := b.Finish()
		require.NoError(t, err)
		batch.SetBaseOffset(offset)
		batches = append(batches, batch...)
	}
	kept, end := batchesBelow(batches, 2)
	require.Equal(t, batches[:len(batches)/3*2], kept)
	require.EqualValues(t, 2, end)
}

// The file was written by the code of 0.10.0. A state that does not open costs the copy of everything behind the first gap.
func TestStoredVerificationOfTheLastReleaseOpens(t *testing.T) {
	data, err := os.ReadFile("testdata/verification-0.10.0.bin")
	require.NoError(t, err)
	got, err := decodeState(data)
	require.NoError(t, err)
	require.Equal(t, storedState{Worked: time.Minute, Waited: time.Second, Reloaded: true, Comparison: cleaner.Comparison{
		Verification: coord.Verification{Source: coord.Replica{ID: 1, Incarnation: 2}, Epoch: 3, First: 4, Stable: 5, Coordinated: true,
			Due: true, GapsEnd: 6, Next: 7, Below: 8, Undecided: []int64{9}, Doomed: []int64{10}},
		Changes: []cleaner.Change{{Base: 11, Drop: true, ClearTransactional: true}}, Removals: []int64{12}, Searched: 13,
		Unsaved:       []cleaner.Value{{Offset: 17, Key: cleaner.KeyDigest{18}}},
		BytesCompared: 14, RecordsRemoved: 15, ValuesSaved: 16,
	}}, got)
}
