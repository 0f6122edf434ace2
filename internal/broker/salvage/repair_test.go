package salvage

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/record"
)

const firstSegment = "00000000000000000000.log"

var (
	older, newer, unknown = model.UUID{1}, model.UUID{2}, model.UUID{3}
	recovered             = metadata.RecoveredName("t", older)
)

func options(t *testing.T, fsys vfs.FS) Options {
	d, err := logdir.Open(fsys, "/data")
	require.NoError(t, err)
	return Options{NodeID: 1, Dirs: []*logdir.Dir{d}, IsOpen: func(model.UUID) bool { return false }, Logger: zap.NewNop()}
}

// addLog creates a folder of topic "t", which makes a stray of the one that had the name, as in the first release.
func addLog(t *testing.T, d *logdir.Dir, id model.UUID, partition, epoch int32, content string) {
	require.NoError(t, d.WriteCheckpoint(logdir.Incarnations, nil))
	path, err := d.Create(model.TopicPartition{Topic: "t", Partition: partition}, id)
	require.NoError(t, err)
	batch := kmsg.RecordBatch{Length: int32(record.HeaderSize - 12 + len(content)), Magic: 2, PartitionLeaderEpoch: epoch, NumRecords: 1, Records: []byte(content)}
	require.NoError(t, vfs.WriteFileAtomic(d.FS(), filepath.Join(path, firstSegment), batch.AppendTo(nil)))
	require.NoError(t, vfs.WriteFileAtomic(d.FS(), filepath.Join(path, "leader-epoch-checkpoint"), []byte("a namesake's")))
}

// topic returns the records of a topic on brokers 1 and 2. inSync names the one complete replica of each partition.
func topic(name string, id model.UUID, inSync ...int32) []metadata.Record {
	records := []metadata.Record{&metadata.TopicRecord{Name: name, ID: id}}
	for i, b := range inSync {
		records = append(records, &metadata.PartitionRecord{TopicID: id, Index: int32(i), State: metadata.Partition{
			Replicas: []int32{1, 2}, ISR: []int32{b}, Leader: b, Directories: make([]model.UUID, 2), Incarnations: []int64{1, 1},
		}})
	}
	return records
}

func firstDelta(t *testing.T, records []metadata.Record) *metadata.Delta {
	_, d, err := metadata.Empty().Apply(records)
	require.NoError(t, err)
	return d
}

// repair plays a broker and its controller: it repairs, makes topics for the orphans, and lets them be adopted.
func repair(t *testing.T, o Options, records *[]metadata.Record) {
	for range 2 {
		r, err := Begin(o, firstDelta(t, *records))
		require.NoError(t, err)
		if r != nil {
			require.NoError(t, r.Commit())
		}
		orphans, err := Orphans(o.Dirs)
		require.NoError(t, err)
		for _, orphan := range orphans {
			*records = append(*records, topic(metadata.SalvagedName(orphan.Name, orphan.ID), orphan.ID, 1)...)
		}
	}
}

// whereabouts tells for the content of each log which partition has it.
func whereabouts(t *testing.T, o Options) map[string]string {
	folders, err := listFolders(o.Dirs)
	require.NoError(t, err)
	places := map[string]string{}
	for _, f := range folders {
		log, err := vfs.ReadFile(f.dir.FS(), filepath.Join(f.Path, firstSegment))
		switch {
		case err != nil && f.State == logdir.Stray:
		case err != nil:
			places["nothing"] = f.String()
		case f.State == logdir.Stray:
			places[string(log[record.HeaderSize:])] = "stray"
		case (&metadata.Topic{Name: f.Topic, ID: f.TopicID}).IsSalvaged():
			places[string(log[record.HeaderSize:])] = "salvaged"
		default:
			places[string(log[record.HeaderSize:])] = f.String()
		}
	}
	return places
}

// salvage.V1 to salvage.V4
func TestRepairSurvivesACrashAtEveryFileOperation(t *testing.T) {
	disk := memfs.New()
	watched := faultfs.New(disk, 1)
	o := options(t, watched)
	addLog(t, o.Dirs[0], older, 0, 0, "before it began anew")
	addLog(t, o.Dirs[0], newer, 0, 0, "second topic")
	addLog(t, o.Dirs[0], unknown, 0, 3, "lost by a snapshot")
	addLog(t, o.Dirs[0], older, 0, 2, "first topic")
	addLog(t, o.Dirs[0], newer, 1, 0, "took an empty folder over")
	addLog(t, o.Dirs[0], older, 2, 0, "out of sync")
	records := append(topic(recovered, older, 1, 1, 2), topic("t", newer, 1, 1)...)
	want := map[string]string{
		"first topic": recovered + "-0", "nothing": recovered + "-1", "out of sync": "stray", "second topic": "t-0",
		"took an empty folder over": "t-1", "before it began anew": "salvaged", "lost by a snapshot": "salvaged",
	}

	crashes := 0
	watched.SetHook(func(call faultfs.Call) error {
		for _, percent := range []int{0, 50, 100} {
			crashes++
			restarted, known := options(t, disk.CrashClone(uint64(crashes), percent)), append([]metadata.Record{}, records...)
			repair(t, restarted, &known)
			require.Equal(t, want, whereabouts(t, restarted), "crash before %s", call)
		}
		return nil
	})
	repair(t, o, &records)
	watched.SetHook(nil)
	require.Equal(t, want, whereabouts(t, o))
	require.Greater(t, crashes, 100)
	_, err := disk.Stat("/data/t-0/leader-epoch-checkpoint")
	require.Error(t, err, "recovery has to rebuild it")

	again, err := Begin(o, firstDelta(t, records))
	require.NoError(t, err)
	require.Nil(t, again, "later starts have nothing to repair, so an offline directory does not hold these topics back")
}

// salvage.V5
func TestRepairWaitsForAnOfflineDirectory(t *testing.T) {
	o := options(t, memfs.New())
	addLog(t, o.Dirs[0], older, 0, 0, "first topic")
	o.Dirs = append(o.Dirs, logdir.Unavailable(nil, "/other", errors.New("no disk")))
	r, err := Begin(o, firstDelta(t, topic(recovered, older, 1)))
	require.ErrorContains(t, err, "/other is offline")
	require.Equal(t, []model.UUID{older}, r.Topics)
	require.Empty(t, r.Vacated)
}

func TestRepairLeavesOrdinaryStraysAlone(t *testing.T) {
	o := options(t, memfs.New())
	addLog(t, o.Dirs[0], older, 0, 0, "deleted while the broker was away")
	addLog(t, o.Dirs[0], newer, 0, 0, "created again")
	r, err := Begin(o, firstDelta(t, topic("t", newer, 1)))
	require.NoError(t, err)
	require.Nil(t, r)
}
