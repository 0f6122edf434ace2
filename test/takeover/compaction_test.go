package takeover

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin/audit"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/compat/kafka"
)

// forgetful is a cluster in which Apache Kafka removes tombstones and markers within seconds.
var forgetful = layout{brokers: 3, controllers: 1, settings: map[string]string{
	"log.cleaner.backoff.ms": "200", "producer.id.expiration.ms": "3000", "producer.id.expiration.check.interval.ms": "500",
	"auto.leader.rebalance.enable": "false",
}}

// The partitions of an absence, by what the absent replica misses there.
const (
	missedTombstone int32 = iota
	missedAbort
	missedCommit
	missedLastMarker
	faultCount
)

// absence is a topic with the history of each known fault of Apache Kafka's compaction.
type absence struct {
	*cluster
	topic     string
	id        [16]byte
	producers [faultCount]*kgo.Client // that of missedTombstone has no transactions
}

// beginAbsence writes what the replica has when it stops: a value, and three open transactions.
func (c *cluster) beginAbsence(topic string, replicas ...int32) *absence {
	a := &absence{cluster: c, topic: topic}
	a.create(faultCount, replicas...)
	for p := range faultCount {
		if a.write(0, p, "kept=v"); p != missedTombstone {
			a.producers[p] = c.Client(kgo.TransactionalID(fmt.Sprint(topic, p)), kgo.TransactionTimeout(10*time.Minute))
			require.NoError(c.t, a.producers[p].BeginTransaction())
		}
		a.write(p, p, "k=old")
	}
	return a
}

// create makes the topic, which is compacted at once and has a distant deadline for its tombstones,
// and the producer without transactions.
func (a *absence) create(partitions int32, replicas ...int32) {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: a.topic, NumPartitions: -1, ReplicationFactor: -1}}
	t := &req.Topics[0]
	for name, value := range map[string]string{"cleanup.policy": "compact", "segment.ms": "500", "min.cleanable.dirty.ratio": "0.0001",
		"delete.retention.ms": "500", "file.delete.delay.ms": "500", "max.compaction.lag.ms": "31536000000"} {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	for p := range partitions {
		t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: replicas})
	}
	a.producers[0] = a.Client(kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0))
	resp, err := req.RequestWith(a.t.Context(), a.producers[0])
	require.NoError(a.t, err)
	require.NoError(a.t, kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	a.id = resp.Topics[0].TopicID
}

// write produces "key=value", or a tombstone for "key".
func (a *absence) write(producer, partition int32, text string) {
	a.t.Helper()
	a.produce(a.producers[producer], partition, text)
}

func (a *absence) produce(producer *kgo.Client, partition int32, text string) {
	a.t.Helper()
	key, value, hasValue := strings.Cut(text, "=")
	r := &kgo.Record{Topic: a.topic, Partition: partition, Key: []byte(key)}
	if hasValue {
		r.Value = []byte(value)
	}
	require.NoError(a.t, producer.ProduceSync(a.t.Context(), r).FirstErr())
}

func (a *absence) configure(key, value string) {
	altered, err := a.Admin().AlterTopicConfigs(a.t.Context(), []kadm.AlterConfig{{Name: key, Value: &value}}, a.topic)
	require.NoError(a.t, err)
	require.NoError(a.t, altered[0].Err)
}

// decide deletes the key and ends the transactions. Their data is superseded, or Kafka would keep their markers.
func (a *absence) decide() {
	a.write(0, missedTombstone, "k")
	for p := missedAbort; p < faultCount; p++ {
		a.write(p, p, "k=second")
		require.NoError(a.t, a.producers[p].EndTransaction(a.t.Context(), p != missedAbort))
	}
	a.write(0, missedCommit, "k=newer")
	a.write(0, missedLastMarker, "k=newer")
}

// served is what a read_committed consumer finds on one replica.
type served struct {
	values map[string]string
	// oldData is set if a batch of the first transaction or the deleted value is there, and traces if anything of them is.
	oldData, traces, stuck bool
}

func (a *absence) served(t require.TestingT, broker, partition int32) served {
	s, decoder := served{values: map[string]string{}}, record.NewDecoder(1<<20)
	defer decoder.Release()
	r := audit.Replica{Client: a.producers[0], Topic: a.topic, TopicID: a.id, Partition: partition, Broker: broker}
	_, bounds, err := r.Read(a.t.Context(), 0, func(e audit.Entry) error {
		s.oldData, s.traces = s.oldData || e.BaseOffset() == 1, s.traces || e.HasProducerID()
		if e.IsControl() || e.Aborted {
			return nil
		}
		for r, err := range e.Records(decoder) {
			require.NoError(t, err)
			if s.values[string(r.Key)] = string(r.Value); r.Value == nil {
				s.traces = true
				delete(s.values, string(r.Key))
			}
		}
		return nil
	})
	require.NoError(t, err)
	s.stuck = bounds.LastStable < bounds.HighWatermark
	delete(s.values, "filler")
	return s
}

// awaitCleaned writes until the brokers have compacted. Kafka must have removed all traces then, and kbroker must have kept them.
func awaitCleaned(traces map[int32]bool, all ...*absence) {
	all[0].Eventually(func(t *assert.CollectT) {
		time.Sleep(400 * time.Millisecond) // each filler rolls a segment
		for _, a := range all {
			for p := range faultCount {
				a.write(0, p, "filler=x")
				for broker, want := range traces {
					s := a.served(t, broker, p)
					assert.True(t, !s.oldData && !s.stuck && s.traces == want, "%s-%d on broker %d: %+v", a.topic, p, broker, s)
				}
			}
		}
	})
}

// goOn lets two producers end their next transactions the other way. Their markers stay, for the audit to see.
func (a *absence) goOn() {
	a.configure("delete.retention.ms", "86400000")
	for _, p := range []int32{missedAbort, missedCommit} {
		next := a.Client(kgo.TransactionalID(fmt.Sprint(a.topic, p))) // the same producer id, with sequences from 0
		a.producers[p] = next
		require.NoError(a.t, next.BeginTransaction())
		a.write(p, p, "next=v")
		require.NoError(a.t, next.EndTransaction(a.t.Context(), p == missedAbort))
	}
}

func (a *absence) requireRight() {
	a.t.Helper()
	want := [faultCount]map[string]string{{}, {"next": "v"}, {"k": "newer"}, {"k": "newer"}}
	a.Eventually(func(t *assert.CollectT) {
		for p := range faultCount {
			want[p]["kept"] = "v"
			for _, n := range a.Nodes() {
				s := a.served(t, n.ID, p)
				assert.True(t, !s.stuck && maps.Equal(want[p], s.values), "%s-%d on broker %d: %+v", a.topic, p, n.ID, s)
			}
		}
	})
	a.run("audit --topic %s", a.topic)
}

// away stops a broker, lets the others decide and compact, and starts it again.
func (c *cluster) away(id int32, software kafka.Software, traces map[int32]bool, meanwhile func(), all ...*absence) {
	c.StopNodes(c.Node(id))
	for _, a := range all {
		a.decide()
	}
	awaitCleaned(traces, all...)
	for _, a := range all {
		a.goOn()
	}
	meanwhile()
	c.start(software, c.Node(id))
	c.awaitHealthy()
}

// reorder makes the first of the replicas lead.
func (a *absence) reorder(replicas ...int32) {
	var req kadm.AlterPartitionAssignmentsReq
	for p := range faultCount {
		req.Assign(a.topic, p, replicas)
	}
	adm := a.Admin()
	_, err := adm.AlterPartitionAssignments(a.t.Context(), req)
	require.NoError(a.t, err)
	a.awaitLeader(replicas[0])
}

func (a *absence) awaitLeader(id int32) {
	adm := a.Admin()
	a.Eventually(func(t *assert.CollectT) {
		topics, err := adm.ListTopics(a.t.Context(), a.topic)
		require.NoError(t, err)
		_, _ = adm.ElectLeaders(a.t.Context(), kadm.ElectPreferredReplica, topics.TopicsSet())
		for p := range faultCount {
			assert.Equal(t, id, topics[a.topic].Partitions[p].Leader)
		}
	})
}

// startMixed runs Apache Kafka as the controller and as broker 1, and kbroker as brokers 2 and 3.
func startMixed(t *testing.T) *cluster {
	c := prepare(t, forgetful)
	c.start(kafka.ApacheKafka, c.Voters()[0], c.Node(1))
	c.start(kafka.KBroker, c.Node(2), c.Node(3))
	c.awaitHealthy()
	return c
}

func (c *cluster) handOverUnaudited() {
	c.run("takeover controllers --no-wait --skip-audit")
	c.replace(c.Voters()[0], kafka.KBroker)
	c.run("takeover controllers")
}

func TestCompactionBesideKafka(t *testing.T) {
	c := startMixed(t)
	check := func(all ...*absence) {
		for _, a := range all {
			a.requireRight()
			t.Logf("%s: right on all replicas", a.topic)
		}
	}

	all := []*absence{c.beginAbsence("kafka-leads", 1, 2, 3), c.beginAbsence("kbroker-leads", 2, 1, 3), c.beginAbsence("kbroker-then-kafka-leads", 2, 1, 3)}
	c.away(3, kafka.KBroker, map[int32]bool{1: false, 2: true}, func() { all[2].reorder(1, 2, 3) }, all...)
	check(all...)
	all[1].configure("delete.retention.ms", "500") // Otherwise readers would get a day once all replicas have compacted.

	a := c.beginAbsence("kafka-is-away", 2, 3, 1)
	c.away(1, kafka.ApacheKafka, map[int32]bool{2: true}, func() {}, a)
	check(a)

	require.True(t, all[1].served(t, 2, missedTombstone).traces, "the tombstone waits for Kafka's replica")
	a = c.beginAbsence("kbroker-leads-with-kafkas-log", 1, 2, 3)
	c.away(3, kafka.KBroker, map[int32]bool{1: false}, func() { c.replace(c.Node(1), kafka.KBroker); a.awaitLeader(1) }, a)
	check(a)

	c.Eventually(func(t *assert.CollectT) { // with the last of Kafka's replicas gone, removal resumes without a write
		assert.False(t, all[1].served(t, 2, missedTombstone).traces)
	})
	c.checkKafkaLogs()
}

// Broker 3 first loses a log while Kafka's controller counts it as eligible to lead. Later it is away until kbroker runs everything.
func TestCompactionAcrossALostLogAndTheHandover(t *testing.T) {
	c := startMixed(t)
	a := c.beginAbsence("t", 1, 2, 3)
	a.configure("min.insync.replicas", "3")
	c.StopNodes(c.Node(3))
	require.NoError(t, os.RemoveAll(filepath.Join(c.Node(3).LogDir(), "t-0")))
	c.start(kafka.KBroker, c.Node(3))
	c.awaitHealthy()
	c.Eventually(func(t *assert.CollectT) { assert.Equal(t, "old", a.served(t, 3, 0).values["k"]) })
	a.configure("min.insync.replicas", "1")

	c.away(3, kafka.KBroker, map[int32]bool{1: false}, func() {
		c.replace(c.Node(1), kafka.KBroker)
		a.awaitLeader(1)
		c.handOverUnaudited()
	}, a)
	a.requireRight()
	c.checkKafkaLogs()
}

// One topic is repaired on Apache Kafka alone, one in the mixed cluster, and one after the handover.
func TestBittenClusterIsRepaired(t *testing.T) {
	c := start(t, forgetful)
	before, during, after := c.beginAbsence("before", 3, 1, 2), c.beginAbsence("during", 3, 1, 2), c.beginAbsence("after", 3, 1, 2)
	c.away(3, kafka.ApacheKafka, map[int32]bool{1: false, 2: false}, func() {}, before, during, after)
	repair := func(a *absence) {
		a.awaitLeader(3)
		out, err := c.try("audit --json --topic %s", a.topic)
		var found audit.Summary
		require.NoError(t, json.Unmarshal([]byte(out), &found), "%v", err)
		blamed := map[int32][]int32{}
		for _, d := range found.Differences {
			blamed[d.Partition] = append(blamed[d.Partition], d.Wrong...)
		}
		require.Equal(t, map[int32][]int32{missedTombstone: {3}, missedAbort: {3}, missedLastMarker: {3}}, blamed, out)
		require.Len(t, found.Notes, 1, "the newest values agree after a missed COMMIT")
		require.Equal(t, missedCommit, found.Notes[0].Partition)
		t.Log(c.run("takeover mend --execute --topic %s --save-dir %s", a.topic, t.TempDir()))
		a.requireRight()
	}
	repair(before)
	c.replace(c.Node(3), kafka.KBroker)
	c.awaitHealthy()
	repair(during)
	for _, id := range []int32{1, 2} {
		c.replace(c.Node(id), kafka.KBroker)
		c.awaitHealthy()
	}
	_, err := c.try("takeover controllers --no-wait")
	require.ErrorContains(t, err, "the replicas of after-0")
	c.handOverUnaudited()
	repair(after)
	c.run("takeover mend")
}
