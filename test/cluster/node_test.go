package cluster

import (
	"context"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/node"
)

func TestProduceConsumeRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start()
		w.create("t", 1, nil)
		w.produce("t", "a", "b", "c")
		require.Equal(t, []string{"a", "b", "c"}, w.consume("t", 0, 3))
		w.restart()
		require.Equal(t, []string{"b", "c"}, w.consume("t", 1, 2))
		w.produce("t", "d")
		require.Equal(t, []string{"c", "d"}, w.consume("t", 2, 2))
		w.stop()
	})
}

func TestBannerSaysHowToConnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "http.listener=:9644")
		w.start()
		for _, want := range []string{
			"kbroker test, node 1, cluster " + w.node.Parts().Disks.ClusterID(), "PLAINTEXT://" + address, "/data", "--bootstrap " + address, "http://localhost:9644\n",
		} {
			require.Contains(t, w.banner.String(), want)
		}
		w.stop()
	})
}

// A controller has no clients. It prints its address for other nodes, and suggests no command that would fail.
func TestBannerOfAController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "process.roles=controller", "node.id=1", "listeners=CONTROLLER://127.0.10.1:9093", "controller.listener.names=CONTROLLER",
			"controller.quorum.bootstrap.servers=127.0.10.1:9093")
		w.start()
		require.Contains(t, w.banner.String(), "listeners  CONTROLLER://127.0.10.1:9093\n")
		require.NotContains(t, w.banner.String(), "topic create")
		w.stop()
	})
}

// Records acknowledged with flush.messages=1 survive a power failure at any moment, and the node restarts without help.
func TestPowerFailureKeepsWhatWasFlushed(t *testing.T) {
	for percent := 0; percent <= 100; percent += 50 {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			w.start()
			one := "1"
			w.create("t", 1, map[string]*string{"flush.messages": &one})
			w.produce("t", "a", "b")
			clone := w.mem.CrashClone(uint64(percent), percent)
			w.produce("t", "c")
			w.stop()
			w.fs, w.mem = clone, clone
			w.start()
			require.Equal(t, []string{"a", "b"}, w.consume("t", 0, 2))
			w.produce("t", "z")
			w.stop()
		})
	}
}

func TestGroupsSurviveARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start()
		w.create("t", 1, nil)
		w.produce("t", "a", "b", "c", "d")
		read := func(n int) (got []string) {
			c := w.client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit())
			defer c.Close()
			for len(got) < n {
				fs := c.PollRecords(t.Context(), n-len(got))
				require.NoError(t, fs.Err())
				fs.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
				require.NoError(t, c.CommitUncommittedOffsets(t.Context()))
			}
			return got
		}
		require.Equal(t, []string{"a", "b"}, read(2))
		w.restart()
		require.Equal(t, []string{"c", "d"}, read(2))
		w.stop()
	})
}

func TestRetentionRunsByItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start()
		hour, small := "3600000", "2000"
		w.create("t", 1, map[string]*string{"retention.ms": &hour, "internal.segment.bytes": &small})
		for range 5 {
			w.produce("t", strings.Repeat("x", 900))
		}
		time.Sleep(2 * time.Hour) // virtual
		c := w.client()
		defer c.Close()
		starts, err := kadm.NewClient(c).ListStartOffsets(t.Context(), "t")
		require.NoError(t, err)
		o, _ := starts.Lookup("t", 0)
		require.Equal(t, int64(5), o.Offset)
		w.produce("t", "new")
		require.Equal(t, []string{"new"}, w.consume("t", 5, 1))
		w.stop()
	})
}

func TestDeletedTopicLeavesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start()
		w.create("t", 2, nil)
		w.produce("t", "old")
		c := w.client()
		defer c.Close()
		_, err := kadm.NewClient(c).DeleteTopic(t.Context(), "t")
		require.NoError(t, err)
		w.create("t", 1, nil) // at once, under the same name
		w.produce("t", "new")
		require.Equal(t, []string{"new"}, w.consume("t", 0, 1))
		time.Sleep(2 * time.Minute) // file.delete.delay.ms
		entries, err := w.mem.ReadDir("/data")
		require.NoError(t, err)
		for _, e := range entries {
			require.NotContains(t, e.Name(), "-delete")
		}
		w.stop()
	})
}

func TestLongPollEndsWithNewData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start()
		w.create("t", 1, nil)
		c := w.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(0)}}), kgo.FetchMaxWait(20*time.Second))
		defer c.Close()
		got := make(chan time.Time, 1)
		go func() {
			c.PollFetches(t.Context())
			got <- time.Now()
		}()
		time.Sleep(7 * time.Second)
		begin := time.Now()
		w.produce("t", "x")
		require.Less(t, (<-got).Sub(begin), time.Second, "virtual time: the fetch is woken, not timed out")
		w.stop()
	})
}

// With one replica, only the readers of a damaged batch get an error. It lasts across restarts, and ends once the file is restored.
func TestDamageConcernsOnlyItsReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start()
		w.create("bad", 1, nil)
		w.create("good", 1, nil)
		w.produce("bad", "aaaaaaaaaaaa", "bbbbbbbbbbbb", "cccccccccccc")
		admin := w.client()
		_, err := kadm.NewClient(admin).DeleteRecords(t.Context(), kadm.Offsets{"bad": {0: kadm.Offset{Topic: "bad", At: 1}}})
		admin.Close()
		require.NoError(t, err)
		time.Sleep(2 * time.Minute) // checkpoints are written
		w.produce("good", "fine")
		clone := w.mem.CrashClone(1, 100)
		w.stop()
		f, err := clone.Open("/data/bad-0/00000000000000000000.log", os.O_RDWR, 0)
		require.NoError(t, err)
		const inSecondValue = 155
		was := make([]byte, 1)
		_, err = f.ReadAt(was, inSecondValue)
		require.NoError(t, err)
		_, err = f.WriteAt([]byte("?"), inSecondValue)
		require.NoError(t, err)
		w.fs, w.mem = clone, clone
		for range 3 {
			w.start()
			require.Equal(t, "fine", w.consume("good", 0, 1)[0])
			w.produce("good", "more")
			c := w.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"bad": {0: kgo.NewOffset().At(1)}}), kgo.KeepRetryableFetchErrors())
			require.ErrorIs(t, c.PollFetches(t.Context()).Err0(), kerr.CorruptMessage)
			c.Close()
			w.produce("bad", "writes go on")
			require.Equal(t, "writes go on", w.consume("bad", 3, 1)[0])
			require.NoError(t, w.node.Stop())
		}
		_, err = f.WriteAt(was, inSecondValue)
		require.NoError(t, err)
		require.NoError(t, f.Close())
		w.start()
		require.Equal(t, []string{"bbbbbbbbbbbb", "cccccccccccc"}, w.consume("bad", 1, 2)[:2])
		c := w.client()
		starts, err := kadm.NewClient(c).ListStartOffsets(t.Context(), "bad")
		c.Close()
		require.NoError(t, err)
		start, _ := starts.Lookup("bad", 0)
		require.Equal(t, int64(1), start.Offset, "deleted records stay away")
		w.stop()
	})
}

func TestAWrongNodeIDIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start()
		w.stop()
		w.settings = []string{"node.id=7"}
		_, err := node.Start(context.Background(), w.options())
		require.ErrorContains(t, err, "/data belongs to node 1, not to node 7")
		require.Empty(t, w.mem.OpenFiles())
	})
}

func TestAClusterIDForAnotherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start()
		id := w.node.Parts().Disks.ClusterID()
		w.stop()
		o := w.options()
		o.Config.Node.ClusterID = "another"
		n, err := node.Start(t.Context(), o)
		require.NoError(t, err)
		require.Equal(t, id, n.Parts().Disks.ClusterID(), "what the directories say counts")
		require.Equal(t, 1, w.logs.FilterMessageSnippet("CLUSTER_ID is only for new directories").Len())
		require.NoError(t, n.Stop())
	})
}

func TestADirectoryInUseIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start()
		_, err := node.Start(context.Background(), w.options())
		require.ErrorContains(t, err, "log directory /data is in use by another process")
		w.produce("auto", "the first one still serves")
		w.stop()
	})
}

// A node whose configuration names other controllers waits for them and founds no cluster.
func TestNoClusterBeginsBesideAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "controller.quorum.bootstrap.servers=127.0.10.1:9093,127.0.10.2:9093", "controller.listener.names=CONTROLLER",
			"listeners=PLAINTEXT://"+address+",CONTROLLER://127.0.10.1:9093", "process.roles=broker,controller", "node.id=1")
		_, err := node.Start(context.Background(), w.options())
		require.ErrorContains(t, err, "run kbroker format --standalone")
		require.Empty(t, w.mem.OpenFiles())
	})
}

func TestTLSListenerNeedsACertificate(t *testing.T) {
	w := newWorld(t, "listeners=SECURE://"+address, "listener.security.protocol.map=SECURE:SSL", "inter.broker.listener.name=SECURE")
	_, err := node.Start(context.Background(), w.options())
	require.ErrorContains(t, err, "listener SECURE: no certificate is configured")
}

func TestPortInUseSaysSo(t *testing.T) {
	w := newWorld(t)
	o := w.options()
	o.Listen = func(string, string) (net.Listener, error) {
		return nil, &net.OpError{Op: "listen", Err: syscall.EADDRINUSE}
	}
	_, err := node.Start(context.Background(), o)
	require.ErrorContains(t, err, "listener PLAINTEXT cannot be opened at "+address+": the port is in use by another process")
	_, err = w.mem.Stat("/data/meta.properties")
	require.ErrorIs(t, err, fs.ErrNotExist, "nothing is written before the port is ours")
}

// The disk fails at each file operation of a start. The node reports the error and leaks nothing, and the next start works.
func TestStartFailsCleanlyAtEveryFileOperation(t *testing.T) {
	for stopAt := 0; ; stopAt++ {
		finished := false
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			ff := faultfs.New(w.mem, 1)
			w.fs = ff
			n, failed := 0, false
			ff.SetSerialHook(func(faultfs.Call) error {
				if n++; n > stopAt {
					failed = true
					return fmt.Errorf("operation %d: %w", n, syscall.EIO)
				}
				return nil
			})
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			defer cancel()
			node, err := node.Start(ctx, w.options())
			ff.SetHook(nil)
			if err == nil {
				require.NoError(t, node.Stop())
				finished = !failed
			}
			require.Empty(t, w.mem.OpenFiles(), "operation %d", stopAt)
			w.start()
			w.produce("auto", "works")
			w.stop()
		})
		if finished {
			require.Greater(t, stopAt, 5)
			return
		}
	}
}

func TestKafkaFilesAreThere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start()
		w.create("t", 1, nil)
		w.produce("t", "a")
		w.stop()
		for _, name := range []string{"meta.properties", ".kafka_cleanshutdown", "recovery-point-offset-checkpoint", "replication-offset-checkpoint",
			"log-start-offset-checkpoint", "t-0/partition.metadata", "t-0/leader-epoch-checkpoint", "t-0/00000000000000000000.log",
			"t-0/00000000000000000000.index", "t-0/00000000000000000000.timeindex", "t-0/00000000000000000001.snapshot"} {
			_, err := w.mem.Stat(filepath.Join("/data", name))
			require.NoError(t, err)
		}
	})
}
