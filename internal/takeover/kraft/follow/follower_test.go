package follow

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/memnet"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/controller/controlnet"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/internal/takeover/kraft/kraftest"
	"github.com/kbroker/kbroker/protocol/record"
)

const cluster = "4L6g3nShT-eMCtK--X86sw"

// rig is three voters and one follower at a time, which is configured with the address of voter 2 only.
type rig struct {
	testing.TB
	*kraftest.Quorum
	net       *memnet.Network
	stopVoter map[int32]func()
	fs        vfs.FS
	clusterID string

	follower  *Follower
	logs      *observer.ObservedLogs
	image     atomic.Pointer[metadata.Image]
	dials     atomic.Int32
	published atomic.Int32
	stop      func() error
}

func host(voter int32) string { return fmt.Sprint("127.0.10.", voter) }

func newRig(t testing.TB) *rig {
	r := &rig{TB: t, Quorum: kraftest.New(cluster), net: memnet.New(), stopVoter: map[int32]func(){}, fs: memfs.New(), clusterID: cluster}
	for id := int32(1); id <= 3; id++ {
		l, err := r.net.Host(host(id)).Listen("tcp", host(id)+":9093")
		require.NoError(t, err)
		r.stopVoter[id] = r.Serve(id, l)
	}
	t.Cleanup(func() {
		r.Close()
		assert.NoError(t, r.Violations())
	})
	r.Commit(&kraft.FeatureLevel{Name: metadata.FeatureMetadataVersion, Level: kraft.MaxMetadataVersion})
	return r
}

func inRig(t *testing.T, test func(r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.net.SetDefaultDelay(time.Millisecond)
		test(r)
	})
}

func (r *rig) dial(ctx context.Context, network, address string) (net.Conn, error) {
	r.dials.Add(1)
	return r.net.Host("broker").Dial(ctx, network, address)
}

func (r *rig) start() {
	core, logs := observer.New(zap.InfoLevel)
	node := &config.Node{BootstrapServers: []string{host(2) + ":9093"}, ControllerListeners: []string{"CONTROLLER"}}
	f := New(Options{
		Peer: peer.Options{Dial: r.dial}, Directory: controlnet.NewDirectory(node, nil, func() []*metadata.Controller { return nil }),
		ClusterID: r.clusterID, FS: r.fs, Dir: "/data", Wait: time.Second, Admit: func(*metadata.Image) error { return nil }, Logger: zap.New(core),
	})
	r.image.Store(metadata.Empty())
	r.published.Store(0)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() {
		ended <- f.Run(ctx, func(img *metadata.Image, d *metadata.Delta) {
			assert.Equal(r, r.image.Swap(img).Offset(), d.Old.Offset())
			r.published.Add(1)
		})
	}()
	stop := sync.OnceValue(func() error { cancel(); return <-ended })
	r.Cleanup(func() { _ = stop() })
	r.follower, r.logs, r.stop = f, logs, stop
}

// topics lets the follower come to rest and returns the topics that it has published.
func (r *rig) topics() []string {
	time.Sleep(5 * time.Second)
	return topicsOf(r.image.Load())
}

func topicsOf(img *metadata.Image) (names []string) {
	for t := range img.AllTopics() {
		names = append(names, t.Name)
	}
	return names
}

func (r *rig) logged(snippet string) int { return r.logs.FilterMessageSnippet(snippet).Len() }

func topic(name string) kraft.Record {
	return kraft.FromMetadata(&metadata.TopicRecord{Name: name, ID: model.NewUUID()})
}

func tiered(topic string, value *string) kraft.Record {
	return kraft.FromMetadata(&metadata.ConfigRecord{Resource: metadata.ConfigResource{Type: metadata.ResourceTopic, Name: topic}, Key: "remote.storage.enable", Value: value})
}

// follow.F1
func TestUncommittedRecordsAndNoOpsMakeNoImage(t *testing.T) {
	inRig(t, func(r *rig) {
		r.start()
		r.Append(topic("lost"))
		require.Empty(r, r.topics())
		r.Elect(3)
		require.NoError(r, r.follower.WaitRead(r.Context(), r.Commit(&kraft.NoOp{})))
		require.EqualValues(r, 1, r.published.Load())
		r.Commit(topic("kept"))
		require.Equal(r, []string{"kept"}, r.topics())
	})
}

// follow.F2
func TestFirstImageWaitsForTheHighWatermark(t *testing.T) {
	inRig(t, func(r *rig) {
		for i := range 40 {
			r.Commit(topic(fmt.Sprint(i)))
		}
		require.NoError(r, r.WriteDir(r.fs, "/data/"+kraft.Folder))
		for i := range 40 {
			r.Commit(topic(fmt.Sprint("later-", i)))
		}
		r.Elect(3)
		r.start()
		require.Empty(r, r.topics())
		r.Commit(&kraft.NoOp{})
		require.Len(r, r.topics(), 80)
		require.EqualValues(r, 1, r.published.Load())
	})
}

// follow.F3
func TestOpenTransactionIsInvisibleAcrossARestart(t *testing.T) {
	inRig(t, func(r *rig) {
		r.Commit(topic("a"), &kraft.BeginTransaction{}, topic("b"))
		r.start()
		require.Equal(r, []string{"a"}, r.topics())
		require.NoError(r, r.stop())
		r.start()
		r.Commit(topic("c"), &kraft.EndTransaction{})
		require.Equal(r, []string{"a", "b", "c"}, r.topics())
	})
}

func TestStartUsesTheDiskUnlessItIsDamaged(t *testing.T) {
	inRig(t, func(r *rig) {
		snapshot := "/data/" + kraft.Folder + "/" + kraft.SnapshotName(kraft.Position{EndOffset: r.Commit(topic("a")), Epoch: 1})
		r.Compact()
		require.NoError(r, r.WriteDir(r.fs, "/data/"+kraft.Folder))
		for _, step := range []struct {
			tear    string
			fetched int
		}{{"", 0}, {snapshot, 0}, {"/data/" + ImageFile, 1}} {
			if data, err := vfs.ReadFile(r.fs, step.tear); err == nil {
				require.NoError(r, vfs.WriteFile(r.fs, step.tear, data[:len(data)-1]))
			}
			r.start()
			require.Equal(r, []string{"a"}, r.topics())
			require.Equal(r, step.fetched, r.logged("read a snapshot"), step.tear)
			require.NoError(r, r.stop())
		}
	})
}

// follow.F3
func TestImageFileSurvivesACrashAtEveryStep(t *testing.T) {
	inRig(t, func(r *rig) {
		disk, crashed := memfs.New(), []*memfs.FS(nil)
		watched := faultfs.New(disk, 1)
		watched.SetSerialHook(func(faultfs.Call) error {
			crashed = append(crashed, disk.CrashClone(uint64(len(crashed)), 50))
			return nil
		})
		r.fs = watched
		r.start()
		require.Empty(r, r.topics())
		r.Commit(topic("a"))
		require.Len(r, r.topics(), 1)
		require.NoError(r, r.stop())
		require.NotEmpty(r, crashed)
		for _, r.fs = range crashed {
			r.start()
			require.Equal(r, []string{"a"}, r.topics())
			require.Zero(r, r.logged("cannot be used"))
			require.NoError(r, r.stop())
		}
	})
}

// follow.F2, follow.F4
func TestRefusalsPublishAndStoreNothing(t *testing.T) {
	for want, spoil := range map[string]func(r *rig){
		"tiered storage": func(r *rig) { r.Commit(topic("a"), tiered("a", new("true"))) },
		"level 34":       func(r *rig) { r.Commit(&kraft.FeatureLevel{Name: metadata.FeatureMetadataVersion, Level: 34}) },
		"older than 3.9": func(r *rig) {
			r.Commit(&kraft.RegisterBroker{BrokerEpoch: 1, Features: []kraft.FeatureRange{{Name: metadata.FeatureMetadataVersion, Min: 1, Max: 20}}})
		},
		kerr.InconsistentClusterID.Message: func(r *rig) { r.clusterID = "another" },
		"type 99": func(r *rig) {
			b := record.NewBuilder(record.Options{})
			b.Add(0, nil, []byte{1, 99, 0, 0})
			batch, err := b.Finish()
			require.NoError(r, err)
			r.AppendBatch(batch)
			r.Commit()
		},
		"lacks records that were committed": func(r *rig) {
			longer := newRig(r.TB)
			longer.Commit(topic("a"))
			require.NoError(r, longer.WriteDir(r.fs, "/data/"+kraft.Folder))
		},
	} {
		inRig(t, func(r *rig) {
			spoil(r)
			r.start()
			r.topics()
			require.ErrorContains(r, r.stop(), want)
			require.Zero(r, r.published.Load())
			require.False(r, HasImage(r.fs, "/data"))
		})
	}
}

func TestPastAndLaterObstaclesDoNotStopTheBroker(t *testing.T) {
	inRig(t, func(r *rig) {
		r.Commit(topic("a"), tiered("a", new("true")))
		r.Commit(tiered("a", nil))
		r.start()
		require.Len(r, r.topics(), 1)
		r.Commit(topic("b"), tiered("b", new("true")))
		require.Len(r, r.topics(), 2)
		require.Equal(r, 1, r.logged("does not serve"))
	})
}

func TestDynamicQuorumIsFoundAfterItHasLeftTheConfiguredAddress(t *testing.T) {
	inRig(t, func(r *rig) {
		r.Commit(&kraft.Voters{Voters: []kraft.Voter{{ID: 3, Endpoints: []kraft.VoterEndpoint{{Name: "CONTROLLER", Host: host(3), Port: 9093}}}}})
		r.start()
		r.topics()
		require.NoError(r, r.stop())
		r.stopVoter[1]()
		r.stopVoter[2]()
		r.Elect(3)
		r.Commit(topic("a"))
		r.start()
		require.Len(r, r.topics(), 1)
	})
}

// A stopping controller of Apache Kafka logs a NullPointerException for the ApiVersions of a new connection.
func TestSearchForTheLeaderKeepsItsConnections(t *testing.T) {
	inRig(t, func(r *rig) {
		r.start()
		r.topics()
		r.dials.Store(0)
		r.Resign()
		r.topics()
		require.EqualValues(r, 1, r.dials.Load(), "to the configured voter, and none to the one that has resigned")
	})
}

func TestResignedLeaderIsNotTakenForTheActiveController(t *testing.T) {
	inRig(t, func(r *rig) {
		r.start()
		r.topics()
		r.Resign()
		r.topics()
		active, tenure := r.follower.o.Directory.Active()
		r.topics()
		require.Empty(r, active.Address)
		require.NoError(r, tenure.Err())
		r.Elect(3)
		r.topics()
		require.NoError(r, tenure.Err(), "a leader is not active before its first commit")
		r.Commit(&kraft.NoOp{})
		time.Sleep(300 * time.Millisecond) // less than a fetch may wait
		active, _ = r.follower.o.Directory.Active()
		require.EqualValues(r, 3, active.ID)
	})
}

func TestImageEqualsTheControllersAfterRandomEvents(t *testing.T) {
	for seed := range uint64(3) {
		inRig(t, func(r *rig) {
			rng := rand.New(rand.NewPCG(seed, 0))
			r.clusterID = ""
			r.start()
			for i := range 200 {
				switch rng.IntN(10) {
				case 0:
					r.Elect(1 + rng.Int32N(3))
				case 1:
					r.Compact()
				case 2:
					require.NoError(r, r.stop())
					r.start()
				case 3, 4, 5:
					r.Append(topic(fmt.Sprint(i)))
				default:
					r.Commit(topic(fmt.Sprint(i)))
				}
				time.Sleep(time.Duration(rng.IntN(20)) * time.Millisecond)
			}
			r.Commit(&kraft.NoOp{})
			require.Equal(r, topicsOf(r.Image()), r.topics(), "seed %d", seed)
			require.Equal(r, slices.Collect(r.Image().Records()), slices.Collect(r.image.Load().Records()))
		})
	}
}

// BenchmarkFirstImage measures a start in place with 100,000 partitions: from Kafka's snapshot to the stored and published image.
func BenchmarkFirstImage(b *testing.B) {
	r, end := newRig(b), int64(0)
	for i := range 1000 {
		t := &metadata.TopicRecord{Name: fmt.Sprint("topic-", i), ID: model.NewUUID()}
		records, replicas := []kraft.Record{kraft.FromMetadata(t)}, []int32{1, 2, 3}
		for p := range int32(100) {
			records = append(records, &kraft.Partition{TopicID: t.ID, PartitionID: p, Replicas: replicas, ISR: replicas, Leader: 1, Directories: make([]model.UUID, 3)})
		}
		end = r.Commit(records...)
	}
	require.NoError(b, r.WriteDir(r.fs, "/data/"+kraft.Folder))
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	before := heap()
	for b.Loop() {
		r.start()
		require.NoError(b, errors.Join(r.follower.WaitRead(b.Context(), end), r.stop(), r.fs.Remove("/data/"+ImageFile)))
	}
	b.ReportMetric((heap()-before)/1e6, "MB-kept")
}
