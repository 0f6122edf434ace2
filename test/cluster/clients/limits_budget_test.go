package clients

import (
	"fmt"
	"runtime/debug"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/internal/harness"
)

const smallMemory = 4 << 20

// inSmallContainer gives the nodes that it starts the limits of very little memory. They read it at their start, so the test itself can have more.
func inSmallContainer(start func()) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(smallMemory))
	start()
}

// tenants creates state of each kind, always under new names.
type tenants struct {
	*harness.Cluster
	client *kgo.Client
	names  int64
}

func newTenants(t *testing.T, roles []string) *tenants {
	a := &tenants{}
	inSmallContainer(func() {
		a.Cluster = harness.NewCluster(t, roles, "transaction.state.log.num.partitions=3", fmt.Sprint("offsets.topic.replication.factor=", len(roles)))
	})
	a.CreateTopic("t", 1, int16(len(roles)))
	a.client = a.Client()
	return a
}

func (a *tenants) close() {
	a.client.Close()
	a.Close()
}

func (a *tenants) name(bytes int) string {
	a.names++
	return fmt.Sprint(strings.Repeat("n", bytes), a.names)
}

func (a *tenants) addProducer() error {
	a.names++
	b := record.NewBuilder(record.Options{Idempotent: true, ProducerID: 1<<40 + a.names})
	b.Add(time.Now().UnixMilli(), nil, nil)
	batch, err := b.Finish()
	require.NoError(a, err)
	leader := a.Leader("t", 0)
	req := &kmsg.ProduceRequest{TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{{
		TopicID: leader.Node.Parts().Metadata.Image().Topic("t").ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
	}}}
	resp, err := req.RequestWith(a.Context(), a.client.Broker(int(leader.ID)))
	require.NoError(a, err)
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func (a *tenants) addTransactionalID(bytes int) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = new(a.name(bytes)), 1000
	resp, err := req.RequestWith(a.Context(), a.client)
	require.NoError(a, err)
	return kerr.ErrorForCode(resp.ErrorCode)
}

// fill adds state until it takes a percentage of its limit.
func (a *tenants) fill(percent int64, usage func() (used, limit int64), add func() error) {
	for used, limit := usage(); used < limit*percent/100; used, limit = usage() {
		require.NoError(a, add())
	}
}

func TestRollingRestartInSmallContainersRefusesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newTenants(t, harness.ThreeCombined)
		defer a.close()
		// Both kinds take about a quarter of the memory.
		mostIDBytes := func() (most, limit int64) {
			for _, n := range a.Running() {
				used, _ := n.Node.Parts().Txns.Usage()
				most = max(most, used)
			}
			return most, smallMemory
		}
		a.fill(25, mostIDBytes, func() error { return a.addTransactionalID(5000) })
		for range smallMemory * 28 / 100 / config.ProducerIDBytes {
			require.NoError(t, a.addProducer())
		}

		producerIDs := a.Nodes[3].Node.Parts().Broker.Usage().ProducerIDs
		_, limitBefore := producerIDs()
		for id := int32(1); id <= 2; id++ {
			require.NoError(t, a.Nodes[id].Stop())
			for range 12 {
				require.NoError(t, a.addTransactionalID(0))
				require.NoError(t, a.addProducer())
			}
			_, limit := producerIDs()
			require.InEpsilon(t, limitBefore, limit, 0.02)
			inSmallContainer(func() { require.NoError(t, a.Nodes[id].Start()) })
			a.AwaitInSync()
		}
	})
}

func TestLeakOfProducersLocksOutNoGroup(t *testing.T) {
	for _, percent := range []int64{72, 90} {
		synctest.Test(t, func(t *testing.T) {
			a := newTenants(t, harness.ThreeCombined[:1])
			defer a.close()
			a.fill(percent, a.Nodes[1].Node.Parts().Groups.Usage, func() error {
				a.CommitOffset(a.name(4000), "t", 1)
				return nil
			})
			var err error
			for err == nil {
				err = a.addProducer()
				harness.ProblemsOf(a.Nodes[1].Node)
			}
			require.ErrorIs(t, err, kerr.PolicyViolation)

			for range 10 {
				a.CommitOffset(a.name(0), "t", 1)
			}
			require.NotContains(t, harness.ProblemsOf(a.Nodes[1].Node), "group-coordinator-full")
			require.ErrorIs(t, a.addProducer(), kerr.PolicyViolation)
		})
	}
}

// A broker has no groups until it has loaded them, so they seem to be the kind that grows.
func TestLeakOfProducersLocksOutNoGroupAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newTenants(t, harness.ThreeCombined)
		defer a.close()
		a.CommitOffset("first", "t", 1)
		fullest := func() (most, limit int64) {
			for _, n := range a.Running() {
				used, _ := n.Node.Parts().Groups.Usage()
				most = max(most, used)
			}
			return most, smallMemory / 4
		}
		a.fill(80, fullest, func() error {
			a.CommitOffset(a.name(4000), "t", 1)
			return nil
		})
		for id := int32(1); id <= 3; id++ {
			for a.addProducer() == nil {
				harness.ProblemsOf(a.Leader("t", 0).Node)
			}
			require.NoError(t, a.Nodes[id].Stop())
			inSmallContainer(func() { require.NoError(t, a.Nodes[id].Start()) })
			a.AwaitInSync()
			time.Sleep(10 * time.Second)
			harness.ProblemsOf(a.Nodes[id].Node)
			a.ExpectCommand(0, "leader elect")
			time.Sleep(10 * time.Second)
			require.NotContains(t, harness.ProblemsOf(a.Nodes[id].Node), "group-coordinator-full")
			for range 6 {
				a.CommitOffset(a.name(0), "t", 1)
			}
		}
	})
}
