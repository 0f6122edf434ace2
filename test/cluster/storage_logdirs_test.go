package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/node"
)

// diskRig is a node with two disks, the second of which can fail.
type diskRig struct {
	*world
	faults *faultfs.FS
	// first and second are topics of one partition, by the disk that holds them.
	first, second []string
}

func newDisks(t *testing.T) *diskRig {
	w := newWorld(t, "log.dirs=/data,/more")
	d := &diskRig{world: w, faults: faultfs.New(w.mem, 1)}
	w.fs = d.faults
	w.start()
	for i := range 6 {
		topic := fmt.Sprint("t", i)
		w.create(topic, 1, nil)
		w.produce(topic, topic+" before")
		if _, err := w.mem.Stat(filepath.Join("/more", topic+"-0")); err == nil {
			d.second = append(d.second, topic)
		} else {
			d.first = append(d.first, topic)
		}
	}
	require.NotEmpty(t, d.first)
	require.NotEmpty(t, d.second)
	return d
}

// fail makes every operation on the second disk fail, until the returned function repairs it.
func (d *diskRig) fail() (repair func()) {
	d.faults.SetHook(func(c faultfs.Call) error {
		if c.Path == "/more" || len(c.Path) > 6 && c.Path[:6] == "/more/" {
			return fmt.Errorf("the disk is gone")
		}
		return nil
	})
	return func() { d.faults.SetHook(nil) }
}

// write sends one record without a repetition.
func (d *diskRig) write(topic, value string) error {
	c := d.client(kgo.DefaultProduceTopic(topic), kgo.RecordRetries(0), kgo.DisableIdempotentWrite())
	defer c.Close()
	return c.ProduceSync(d.Context(), &kgo.Record{Value: []byte(value)}).FirstErr()
}

// requireOffline checks the errors for a partition whose only replica is unusable. Clients get the cause while the metadata name that
// broker as leader. Afterwards they learn that there is no leader.
func requireOffline(t *testing.T, err error) {
	t.Helper()
	require.True(t, errors.Is(err, kerr.KafkaStorageError) || errors.Is(err, kerr.LeaderNotAvailable), "%v", err)
}

// serves checks that the first disk's topics, and new ones, are served.
func (d *diskRig) serves(value string) {
	d.Helper()
	for _, topic := range d.first {
		require.NoError(d, d.write(topic, value))
	}
	for i := range 3 {
		topic := fmt.Sprint("new-", value, i)
		d.create(topic, 1, nil)
		require.NoError(d, d.write(topic, value))
		require.Equal(d, []string{value}, d.consume(topic, 0, 1))
		d.first = append(d.first, topic)
	}
}

// A disk that is missing at a start takes its partitions with it, not their records: they are offline, and there again when
// the disk is.
func TestAMissingLogDirectoryLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisks(t)
		d.stop()
		repair := d.fail()
		d.start()
		for _, topic := range d.second {
			requireOffline(t, d.write(topic, "x"))
		}
		d.serves("meanwhile")
		c := d.client()
		dirs, err := kadm.NewClient(c).DescribeBrokerLogDirs(t.Context(), d.node.Parts().Options.Config.Node.ID, nil)
		c.Close()
		require.NoError(t, err)
		require.ErrorIs(t, dirs["/more"].Err, kerr.KafkaStorageError)
		require.NoError(t, dirs["/data"].Err)
		d.stop()
		repair()
		d.start()
		for _, topic := range d.second {
			require.Equal(t, []string{topic + " before"}, d.consume(topic, 0, 1))
			require.NoError(t, d.write(topic, "after"))
			require.Equal(t, []string{"after"}, d.consume(topic, 1, 1))
		}
		d.stop()
	})
}

// A directory that is taken out of log.dirs keeps the only copy of its partitions: they wait for it, and are there again when it
// is. Giving the records up yields an empty partition, and the former folder does not come back to life.
func TestADirectoryTakenOutOfTheConfiguration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisks(t)
		d.stop()
		d.settings = []string{"log.dirs=/data"}
		d.start()
		for _, topic := range d.second {
			requireOffline(t, d.write(topic, "x"))
		}
		d.serves("meanwhile")
		d.restart()
		d.stop()
		d.settings = []string{"log.dirs=/data,/more"}
		d.start()
		for _, topic := range d.second {
			require.NoError(t, d.write(topic, "after"))
			require.Equal(t, []string{topic + " before", "after"}, d.consume(topic, 0, 2))
		}
		d.stop()

		d.settings = []string{"log.dirs=/data"}
		d.start()
		given := d.second[0]
		c := d.client()
		_, err := kadm.NewClient(c).AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "unclean.leader.election.enable", Value: ptr("true")}}, given)
		c.Close()
		require.NoError(t, err)
		require.Eventually(t, func() bool { return d.write(given, "anew") == nil }, time.Minute, time.Second)
		d.stop()
		d.settings = []string{"log.dirs=/data,/more"}
		d.start()
		require.Equal(t, []string{"anew"}, d.consume(given, 0, 1))
		d.stop()
	})
}

// A disk that fails while the node runs takes its partitions offline; the others are served and new ones lie elsewhere.
func TestAFailingLogDirectoryLeavesTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisks(t)
		repair := d.fail()
		for _, topic := range d.second {
			requireOffline(t, d.write(topic, "x"))
		}
		d.serves("meanwhile")
		require.Error(t, d.node.Stop())
		repair()
		d.start()
		for _, topic := range slices.Concat(d.first, d.second) {
			require.NoError(t, d.write(topic, "after"))
		}
		for _, topic := range d.second {
			require.Equal(t, []string{topic + " before", "after"}, d.consume(topic, 0, 2))
		}
		d.stop()
	})
}

// A directory that another process uses is a mistake even where there are others.
func TestOneOfTwoDirectoriesInUse(t *testing.T) {
	w := newWorld(t, "log.dirs=/data,/more")
	require.NoError(t, w.mem.MkdirAll("/more", 0o755))
	lock, err := w.mem.Lock("/more/.lock")
	require.NoError(t, err)
	defer lock.Close()
	_, err = node.Start(context.Background(), w.options())
	require.ErrorContains(t, err, "log directory /more is in use by another process")
}

// Damage to one of the small files costs no records.
func TestDamagedSmallFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start()
		for _, topic := range []string{"id", "epochs", "good"} {
			w.create(topic, 1, nil)
			w.produce(topic, "before")
		}
		w.stop()
		for _, name := range []string{"recovery-point-offset-checkpoint", "log-start-offset-checkpoint", "replication-offset-checkpoint",
			"id-0/partition.metadata", "epochs-0/leader-epoch-checkpoint"} {
			require.NoError(t, vfs.WriteFileAtomic(w.mem, filepath.Join("/data", name), []byte("0\nnonsense\n")))
		}
		w.start()
		require.Equal(t, []string{"before"}, w.consume("good", 0, 1))
		w.produce("good", "after")
		require.Equal(t, []string{"before"}, w.consume("id", 0, 1))
		w.produce("epochs", "after") // that file is rebuilt
		require.Equal(t, []string{"before", "after"}, w.consume("epochs", 0, 2))
		w.restart()
		require.Equal(t, []string{"before", "after"}, w.consume("good", 0, 2))
		w.stop()
	})
}

// meta.properties names the owner of a directory. If it is lost, the metadata log supplies the ids. A new cluster id or directory id
// would lock the node out of its own records.
func TestALostMetaPropertiesIsMadeAnewFromTheLog(t *testing.T) {
	for _, dirs := range []string{"/data", "/data,/more"} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, "log.dirs="+dirs)
			w.start()
			w.produce("t", "kept")
			w.stop()
			before, err := vfs.ReadFile(w.mem, "/data/meta.properties")
			require.NoError(t, err)
			require.NoError(t, w.mem.Remove("/data/meta.properties"))
			w.start()
			require.Equal(t, []string{"kept"}, w.consume("t", 0, 1))
			w.restart()
			after, err := vfs.ReadFile(w.mem, "/data/meta.properties")
			require.NoError(t, err)
			require.Equal(t, string(before), string(after))
			w.stop()
		})
	}
}

// A node that is the whole quorum and has lost the metadata log does not begin another cluster over the records of its first.
func TestALostMetadataLogIsNotBegunAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "listeners=PLAINTEXT://"+address+",CONTROLLER://127.0.10.1:9093", "controller.listener.names=CONTROLLER")
		w.start()
		w.produce("t", "kept")
		w.stop()
		require.NoError(t, w.mem.Rename("/data/__cluster_metadata-0", "/elsewhere"))
		before := w.mem.String()
		_, err := node.Start(context.Background(), w.options())
		require.ErrorContains(t, err, "metadata log is missing in /data/__cluster_metadata-0")
		require.ErrorContains(t, err, "/data/t-0")
		_, err = node.Format(w.options())
		require.ErrorContains(t, err, "/data/t-0")
		require.Equal(t, before, w.mem.String())
		require.NoError(t, w.mem.Rename("/elsewhere", "/data/__cluster_metadata-0"))
		w.start()
		require.Equal(t, []string{"kept"}, w.consume("t", 0, 1))
		w.stop()
	})
}
