package cluster

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/takeover/repair"
	"github.com/kbroker/kbroker/partition/seglog"
)

// bite creates the topic t, in which a deleted key is alive on the first replicas. One of them leads. It returns the assignment.
func (c *cluster) bite(replicas, wrong int) []int32 {
	const segment = "/data/t-0/00000000000000000000.log"
	c.expect(0, fmt.Sprintf("topic create t --partitions 1 --replication-factor %d --config cleanup.policy=compact --config delete.retention.ms=1000", replicas))
	c.write("t", "deleted=old")
	leader := c.leader("t", 0)
	assignment := leader.node.Parts().Metadata.Image().Topic("t").Partitions[0].Replicas
	value, err := vfs.ReadFile(leader.disk, segment)
	require.NoError(c, err)
	c.write("t", "deleted", "kept=v")
	for _, id := range assignment {
		c.await("the tombstone goes", func() bool {
			data, err := vfs.ReadFile(c.nodes[id].disk, segment)
			return err == nil && !bytes.Contains(data, []byte("deleted"))
		})
	}
	for _, id := range assignment[:wrong] {
		n := c.nodes[id]
		require.NoError(c, n.stop())
		rest, err := vfs.ReadFile(n.disk, segment)
		require.NoError(c, err)
		require.NoError(c, vfs.WriteFileAtomic(n.disk, segment, append(value, rest...)))
		require.NoError(c, seglog.DropPlan(n.disk, "/data/t-0")) // Kafka leaves no manifest that would contradict the segment.
		require.NoError(c, n.start())
		c.awaitInSync()
	}
	c.expect(0, "leader elect")
	c.await("the wrong replica leads", func() bool { return c.leader("t", 0).id == assignment[0] })
	return assignment
}

func (c *cluster) expect(code int, line string) string {
	c.Helper()
	got, out := c.commandLine(line)
	require.Equal(c, code, got, out)
	return out
}

func (c *cluster) requireRepaired(assignment []int32) {
	c.Helper()
	require.Contains(c, c.expect(0, "audit --topic t"), fmt.Sprintf("%d records of 1 partition compared: all replicas agree", len(assignment)))
	require.Contains(c, c.expect(0, "takeover mend"), "all replicas agree")
	c.await("the former leader", func() bool { return c.leader("t", 0).id == assignment[0] })
	require.Equal(c, assignment, c.running()[0].node.Parts().Metadata.Image().Topic("t").Partitions[0].Replicas)
	c.admin(func(ctx context.Context, a *kadm.Client) {
		groups, err := a.ListGroups(ctx)
		require.NoError(c, err)
		require.Empty(c, groups)
	})
}

var threeBrokersAndAController = []string{brokerOnly, brokerOnly, brokerOnly, controllerOnly}

func TestRepairUnderKRaftWithAWrongLeaderAndNoSpareBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newKRaftCluster(t, threeBrokersAndAController, "log.cleaner.backoff.ms=100")
		defer c.close()
		ids := c.bite(3, 1)
		require.Contains(t, c.expect(1, "takeover mend"), fmt.Sprintf("t-0: copy anew on broker %d, from broker %d\n"+
			"  deleted key is alive; broker %[1]d is probably wrong: missed a tombstone", ids[0], ids[1]))
		require.Nil(t, c.kafka.Image().Topic("__consumer_offsets"), "a plan changes nothing")
		require.Contains(t, c.expect(1, "takeover check"), "obstacle: audit: the replicas of t-0 differ")
		dir := t.TempDir()
		require.Contains(t, c.expect(1, "takeover mend --execute --save-dir "+filepath.Join(dir, "missing")), "so its log was kept")
		require.Contains(t, c.expect(1, "audit --topic t"), `key "deleted"`)
		out := c.expect(0, "takeover mend --execute --read-throttle 1MB --save-dir "+dir)
		require.Contains(t, out, "t-0: repaired")
		require.Contains(t, out, fmt.Sprintf("the copy removes 1 value that only broker %d has", ids[0]))
		c.requireRepaired(ids)

		files, err := filepath.Glob(filepath.Join(dir, "*"))
		require.NoError(t, err)
		require.Len(t, files, 1)
		saved, err := os.ReadFile(files[0])
		require.NoError(t, err)
		require.Regexp(t, `^\{"topic":"t","partition":0,"offset":0,.*"key":"deleted","value":"old"\}\n$`, string(saved))
	})
}

func TestRepairOfTwoReplicasNeedsAChoiceAndBorrowsABroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, threeBrokersAndAController, "log.cleaner.backoff.ms=100")
		defer c.close()
		ids := c.bite(2, 1)
		require.Contains(t, c.expect(1, "takeover mend --execute"), "t-0: undecided: --accept-likely")
		require.Contains(t, c.expect(2, "takeover mend --from t=1"), "want TOPIC-PARTITION=BROKER")
		require.Contains(t, c.expect(1, "takeover mend --from t-0=9"), "its replicas are on brokers")
		require.Contains(t, c.expect(0, fmt.Sprintf("takeover mend --execute --from t-0=%d --save-dir %s", ids[1], t.TempDir())), "holds an extra copy")
		c.requireRepaired(ids)
	})
}

// Each run is cut off a little later than the one before, and has only the journal to go by.
func TestRepairResumesAfterInterruptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, threeBrokersAndAController, "log.cleaner.backoff.ms=100")
		defer c.close()
		ids, cl := c.bite(3, 2), c.client()
		defer cl.Close()
		m := &repair.Repairer{Client: admin.New(cl), Timeout: time.Minute}
		saved := map[int32]string{}
		m.Save = func(_ model.TopicPartition, broker int32, read func(add func(*kgo.Record) error) error) error {
			return read(func(r *kgo.Record) error {
				saved[broker] = string(r.Key)
				return nil
			})
		}
		planned, runs := repair.Repair{Topic: "t", Steps: repair.Steps{Replicas: ids, Source: ids[2], Wrong: ids[:2]}}, 0
		for lastStep := 1; ; runs++ {
			ctx, cancel := context.WithCancel(t.Context())
			steps := 0
			m.Step = func(string) {
				if steps++; steps == lastStep {
					time.AfterFunc(500*time.Millisecond, cancel)
				}
			}
			err := m.Execute(ctx, planned)
			if cancel(); err == nil {
				break
			}
			require.ErrorIs(t, err, context.Canceled)
			plan, err := m.Plan(t.Context(), nil)
			require.NoError(t, err)
			require.ErrorIs(t, plan.Err(), repair.ErrNotRepaired)
			planned, lastStep = plan.Repairs[0], lastStep%3+1
		}
		require.GreaterOrEqual(t, runs, 6)
		require.Equal(t, map[int32]string{ids[0]: "deleted", ids[1]: "deleted"}, saved)
		c.requireRepaired(ids)
	})
}
