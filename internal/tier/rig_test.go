package tier

import (
	"context"
	"fmt"
	"io"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

const (
	logDir       = "/data/t-0"
	taskInterval = 10 * time.Second
	grace        = time.Minute
)

var (
	testID    = model.PartitionID{Topic: model.UUID{1}}
	testOwner = model.UUID{2}
)

type ownedStore struct{ *memstore.Store }

func (ownedStore) Owner() model.UUID { return testOwner }

type noStamps struct{}

func (noStamps) BeforeChange(context.Context) error { return nil }
func (noStamps) UnansweredSince() time.Time         { return time.Time{} }

// rig is one replica with a Manager of its own, in virtual time. The value of each record is its offset.
type rig struct {
	*testing.T
	*Partition
	disk  *memfs.FS
	files *faultfs.FS
	log   *partition.Partition
	// store is the replica's client of the bucket.
	bucket, store   *memstore.Store
	cfg             config.Tier
	epoch           int32
	startInDoubt    atomic.Bool
	setAside        atomic.Int64 // offsets
	wrongClock      atomic.Bool
	refusesSetAside atomic.Bool
	erased          atomic.Pointer[erased.List]
	flushes         sync.WaitGroup
}

func run(t *testing.T, configs string, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, memfs.New(), memstore.New(), configs)
		defer r.stop()
		test(r)
	})
}

// newRig opens a follower. configs are the topic's, as "key=value key=value".
func newRig(t *testing.T, disk *memfs.FS, store *memstore.Store, configs string) *rig {
	require.NoError(t, disk.MkdirAll(logDir, 0o755))
	require.NoError(t, disk.SyncDir("/data"))
	require.NoError(t, disk.SyncDir("/"))
	r := &rig{T: t, disk: disk, files: faultfs.New(disk, 1), bucket: store, store: store.Client(nil), cfg: config.Default().Tier}
	r.cfg.TaskInterval, r.cfg.Grace = taskInterval, grace
	var err error
	r.log, err = partition.Open(t.Context(), partition.Options{FS: r.files, Dir: logDir, Config: topic(t, configs), Files: segment.NewCache(8),
		SetAside: func(from, to int64, _ io.Reader, _ int64) error {
			if r.refusesSetAside.Load() {
				return syscall.ENOSPC
			}
			r.setAside.Add(to - from)
			return nil
		}})
	require.NoError(t, err)
	r.log.SetHighWatermark(r.log.LogEndOffset())
	m := New(Options{
		NodeID: 1, Store: ownedStore{r.store}, Config: func() *config.Tier { return &r.cfg }, Logger: zap.NewNop(),
		Image: metadata.Empty, Stamps: noStamps{},
		Reelect: func(context.Context, model.TopicPartition, Reelection) error { return nil },
		Paging:  manifest.Paging{Inline: 3, PerPage: 2}, BlockBytes: 100,
		ClockTrusted: func(time.Time) bool { return !r.wrongClock.Load() },
		RetentionTime: func() time.Time {
			if r.wrongClock.Load() {
				return time.Time{}
			}
			return time.Now()
		},
	})
	r.Partition = m.Open(testID, model.TopicPartition{Topic: "t"}, rigReplica{r}, Origin{NewLog: r.log.LogEndOffset() == 0})
	return r
}

func topic(t *testing.T, configs string) *config.Topic {
	overrides := map[string]string{"remote.storage.enable": "true", "retention.ms": "-1"}
	for _, c := range strings.Fields(configs) {
		key, value, _ := strings.Cut(c, "=")
		overrides[key] = value
	}
	cfg, err := config.Default().StoredTopic(overrides)
	require.NoError(t, err)
	return cfg
}

func (r *rig) configure(configs string) {
	r.log.SetConfig(topic(r.T, configs))
	r.Wake()
	synctest.Wait()
}

func (r *rig) stop() {
	r.m.Close()
	r.flushes.Wait()
	_ = r.log.Close() // a test may have broken it
	require.Empty(r.T, r.disk.OpenFiles())
}

// twin returns a follower with the same log and the same bucket.
func (r *rig) twin(configs string) *rig {
	synctest.Wait()
	return newRig(r.T, r.disk.KillClone(), r.bucket, configs)
}

func (r *rig) elect(l Leadership) {
	r.epoch = l.Epoch
	if !l.Recovering {
		require.NoError(r.T, r.log.BecomeLeader(l.Epoch))
	}
	r.Lead(l)
	synctest.Wait()
}

func (r *rig) append(o record.Options) {
	b := record.NewBuilder(o)
	b.Add(time.Now().UnixMilli(), nil, fmt.Appendf(nil, "%04d", r.log.LogEndOffset()))
	batch, err := b.Finish()
	require.NoError(r.T, err)
	_, err = r.log.AppendAsLeader(batch, r.epoch, partition.AppendOptions{ProduceVersion: 9, OnlyReplica: true})
	require.NoError(r.T, err)
}

// write appends some segments of two records.
func (r *rig) write(segments int) {
	for range segments {
		r.append(record.Options{})
		r.append(record.Options{})
		r.seal()
	}
}

func (r *rig) seal() {
	_, err := r.log.Roll()
	require.NoError(r.T, err)
	require.NoError(r.T, r.log.Flush())
	r.Flushed()
	synctest.Wait()
}

// settle waits until retries, deletions and sweeps are over.
func settle() {
	time.Sleep(2*grace + 6*taskInterval)
	synctest.Wait()
}

func (r *rig) stored() *manifest.Manifest {
	stored, err := bucket.Load(context.Background(), r.bucket, testID, nil)
	require.NoError(r.T, err)
	return stored.Manifest
}

// offsets returns the log start, the local start and the end of the tier.
func (r *rig) offsets() []int64 {
	synctest.Wait()
	return []int64{r.log.LogStartOffset(), r.log.LocalStart(), r.stored().End}
}

// requireWhole checks that the tier and the disk together have every record from the log start up to end.
func (r *rig) requireWhole(end int64) {
	r.Helper()
	next, m := r.log.LogStartOffset(), r.stored()
	check := func(batches []byte) error {
		for b, err := range record.Split(batches) {
			require.NoError(r.T, err)
			if b.BaseOffset() >= next {
				require.Equal(r.T, next, b.BaseOffset())
				require.True(r.T, b.IsControl() || strings.Contains(string(b.Payload()), fmt.Sprintf("%04d", next)))
				next++
			}
		}
		return nil
	}
	for _, o := range m.From(next) {
		footer, _, err := bucket.ReadTail(context.Background(), r.bucket, testID, &o)
		require.NoError(r.T, err)
		require.NoError(r.T, bucket.ReadBlocks(context.Background(), r.bucket, footer, 0, len(footer.Blocks), check))
	}
	for next < r.log.LogEndOffset() {
		batches, _, err := r.log.ReadVerified(next, end, 1<<20)
		require.NoError(r.T, err)
		require.NoError(r.T, check(batches))
	}
	require.Equal(r.T, end, next)
}

// garbage returns the keys that are neither the manifest nor live.
func (r *rig) garbage() (keys []string) {
	m := r.stored()
	m.Doomed = nil
	live := m.Names()
	for _, key := range r.bucket.Keys("") {
		if id, _ := manifest.ParseID(path.Base(key)); key != manifest.Key(testID) && key != manifest.StartKey(testID) && !live[id] {
			keys = append(keys, key)
		}
	}
	return keys
}

// problems returns the messages of the replica's problems by code.
func (r *rig) problems() map[string]string {
	messages := map[string]string{}
	for _, p := range r.m.Problems() {
		messages[p.Code] += p.Message + "\n"
	}
	return messages
}

type rigReplica struct{ r *rig }

func (x rigReplica) Log() *partition.Partition                        { return x.r.log }
func (x rigReplica) HandleError(error)                                {}
func (x rigReplica) CompactedOffset() int64                           { return 0 }
func (x rigReplica) Erased() *erased.List                             { return x.r.erased.Load() }
func (x rigReplica) ReleasedOffset() int64                            { return 0 }
func (x rigReplica) TierFloor() int64                                 { return 0 }
func (x rigReplica) CheckMayGiveUp(partition.Damage) error            { return nil }
func (x rigReplica) ManifestChanged()                                 {}
func (x rigReplica) Change(fn func(*partition.Partition) error) error { return fn(x.r.log) }

func (x rigReplica) Recover(epoch int32, fn func(*partition.Partition) error) error {
	if err := fn(x.r.log); err != nil {
		return err
	}
	x.r.log.SetHighWatermark(x.r.log.LogEndOffset())
	return x.r.log.BecomeLeader(epoch)
}

func (x rigReplica) RequestFlush() {
	x.r.flushes.Go(func() {
		if x.r.log.Flush() == nil {
			x.r.Flushed()
		}
	})
}

func (x rigReplica) ConfirmedLogStart() (int64, bool) {
	if x.r.startInDoubt.Load() {
		return 0, true
	}
	return x.r.log.LogStartOffset(), false
}

func (ownedStore) Responsive() bool { return true }
