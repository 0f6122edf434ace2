package scale

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

const (
	offsetsTopic = "__consumer_offsets"
	jobCount     = 10
)

// jobs are exactly-once jobs of one group. Each transaction writes the job's count to a changelog, and commits it as an offset.
type jobs struct {
	*kit.Cluster
	t       *testing.T
	clients []*kgo.Client
	input   [16]byte
	count   int64
}

func TestDeadBrokerBesideExactlyOnceJobs(t *testing.T) {
	transactions := max(scaled(t, 40_000), 2000)
	c := kit.Start(t, kit.Workspace(t), kafka.Options{Nodes: 3, Binary: *program}, "offsets.topic.num.partitions=1",
		"transaction.state.log.num.partitions=1", "log.cleaner.backoff.ms=200", "auto.leader.rebalance.enable=false")
	j := &jobs{Cluster: c, t: t}
	c.Run("topic create input --partitions %d --replication-factor 3", jobCount)
	c.Run("topic create changelog --partitions 1 --replication-factor 3 --config cleanup.policy=compact")
	j.input = c.AwaitInSync()["input"].ID
	for i := range jobCount {
		j.clients = append(j.clients, c.Client(kgo.TransactionalID(fmt.Sprint("job", i)), kgo.ProducerLinger(0)))
	}
	j.run(jobCount)
	// The markers of the first quarter of the transactions fill about four segments.
	j.configure(fmt.Sprint("internal.segment.bytes=", 5*transactions))
	writeKey := func(value []byte) {
		require.NoError(t, c.Client().ProduceSync(t.Context(), &kgo.Record{Topic: "changelog", Key: []byte("deleted"), Value: value}).FirstErr())
	}
	writeKey([]byte("old"))
	c.AwaitInSync()
	c.Node(3).Kill()
	writeKey(nil)

	recent := transactions / 40
	small := j.loadAfter(transactions/growthStep-recent, recent)
	large := j.loadAfter(transactions-transactions/growthStep-recent, recent)
	t.Logf("a coordinator loads %d bytes after %d transactions, and %d after %d", small, transactions/growthStep, large, transactions)
	assert.LessOrEqual(t, float64(large), 1.5*float64(small), "the load grows with the transactions since the broker died")

	c.StartNodes(c.Node(3))
	c.AwaitInSync()
	j.lead(offsetsTopic, 3)
	j.lead("changelog", 3)
	table, want := map[string]string{}, map[string]string{}
	for _, r := range c.Read("changelog", true) {
		table[string(r.Key)] = string(r.Value)
		if r.Value == nil { // The tombstone has waited for the dead broker, and now stays for delete.retention.ms.
			delete(table, string(r.Key))
		}
	}
	offsets, err := c.Admin().FetchOffsets(t.Context(), "jobs")
	require.NoError(t, err)
	for i := range int32(jobCount) {
		want[fmt.Sprint(i)] = fmt.Sprint(j.count)
		require.Equal(t, j.count, offsets["input"][i].At)
	}
	require.Equal(t, want, table)
}

func (j *jobs) configure(setting string) {
	for _, topic := range []string{offsetsTopic, "changelog"} {
		j.Run("config alter topic %s --set %s", topic, setting)
	}
}

// loadAfter returns the bytes that a new coordinator reads after some old and some recent transactions. Only the recent ones are younger
// than delete.retention.ms, which is switched so that the result does not depend on the speed of the machine.
func (j *jobs) loadAfter(old, recent int) int {
	j.lead(offsetsTopic, 2)
	j.configure("delete.retention.ms=2000 --set min.cleanable.dirty.ratio=0.5")
	j.run(old)
	j.configure("max.compaction.lag.ms=2000") // The job has stopped, so nothing else would roll its last segment.
	// If the markers stay, the test goes on and reports what they cost.
	for began := time.Now(); time.Since(began) < 2*time.Minute && !j.lostOldMarkers(); {
		time.Sleep(2 * time.Second)
	}
	j.configure("delete.retention.ms=3600000 --set min.cleanable.dirty.ratio=1 --delete max.compaction.lag.ms")
	j.lead(offsetsTopic, 1)
	j.run(recent)
	loaded := regexp.MustCompile(`loaded a coordinator partition.*` + offsetsTopic + `.*bytes\W+(\d+)`)
	before := len(j.Node(2).Output())
	j.lead(offsetsTopic, 2)
	var match []string
	j.Eventually(func(t *assert.CollectT) {
		match = loaded.FindStringSubmatch(j.Node(2).Output()[before:])
		assert.NotNil(t, match)
	})
	bytes, err := strconv.Atoi(match[1])
	require.NoError(j.t, err)
	return bytes
}

// lostOldMarkers reports whether both leaders have compacted their whole logs, and the offsets keep only the marker that ends them.
// The changelog is a user's topic, so it waits for the dead broker.
func (j *jobs) lostOldMarkers() bool {
	var states []struct {
		Topic               string
		Tombstones, Markers int64
		Replicas            []struct{ CleanUpTo int64 }
	}
	out, err := j.Program().Output(j.t.Context(), "compaction", "describe", offsetsTopic, "changelog", "--json")
	require.NoError(j.t, err)
	require.NoError(j.t, json.Unmarshal([]byte(out), &states))
	ends, err := j.Admin().ListEndOffsets(j.t.Context(), offsetsTopic, "changelog")
	for _, s := range states {
		if (s.Topic == offsetsTopic && s.Tombstones+s.Markers > 1) || s.Replicas[0].CleanUpTo != ends[s.Topic][0].Offset {
			return false
		}
	}
	return err == nil && len(states) == 2
}

// lead makes a broker the leader of a topic's only partition.
func (j *jobs) lead(topic string, broker int32) {
	ctx, admin := j.t.Context(), j.Admin()
	j.Eventually(func(t *assert.CollectT) {
		_, err := admin.AlterPartitionAssignments(ctx, map[string]map[int32][]int32{topic: {0: {broker, broker%3 + 1, (broker+1)%3 + 1}}})
		require.NoError(t, err)
		_, err = admin.ElectLeaders(ctx, 0, map[string]map[int32]struct{}{topic: {0: {}}})
		require.NoError(t, err)
		topics, err := admin.ListTopicsWithInternal(ctx, topic)
		require.NoError(t, err)
		require.Equal(t, broker, topics[topic].Partitions[0].Leader)
	})
}

// run divides some transactions among the jobs.
func (j *jobs) run(transactions int) {
	var wg sync.WaitGroup
	errs, end := make([]error, jobCount), j.count+int64(transactions/jobCount)
	for i := range int32(jobCount) {
		wg.Go(func() {
			for count := j.count + 1; count <= end && errs[i] == nil; count++ {
				errs[i] = j.transact(i, count)
			}
		})
	}
	wg.Wait()
	require.NoError(j.t, errors.Join(errs...))
	j.count = end
}

func (j *jobs) transact(job int32, count int64) error {
	ctx, cl := j.t.Context(), j.clients[job]
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	written := cl.ProduceSync(ctx, &kgo.Record{Topic: "changelog", Key: fmt.Append(nil, job), Value: fmt.Append(nil, count)})
	id, epoch, err := cl.ProducerID(ctx)
	if err := cmp.Or(written.FirstErr(), err); err != nil {
		return err
	}
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.Group, req.ProducerID, req.ProducerEpoch = fmt.Sprint("job", job), "jobs", id, epoch
	req.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "input", TopicID: j.input,
		Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: job, Offset: count, LeaderEpoch: -1}}}}
	// The client may ask the dead broker for the coordinator, and does not repeat a plain request then.
	err = j.Wait().For(ctx, "the commit of an offset", func(ctx context.Context) error {
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
	if err != nil {
		return err
	}
	return cl.EndTransaction(ctx, kgo.TryCommit)
}
