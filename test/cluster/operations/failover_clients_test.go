package operations

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/test/internal/harness"
)

const sessionTimeout = 9 * time.Second

// pathsFrom calls do for each path on which a node sends to one of the given nodes.
func pathsFrom(id int32, others []int32, do func(from, to string)) {
	for _, other := range others {
		do(harness.HostOf(id), harness.HostOf(other))
		do(harness.HostOf(id), harness.ReplicationHost(other))
		do(harness.ReplicationHost(id), harness.HostOf(other))
	}
}

func otherNodes(id int32) []int32 { return []int32{id%3 + 1, (id+1)%3 + 1} }

func cutFromNodes(c *harness.FrailCluster, id int32) func() {
	pathsFrom(id, otherNodes(id), func(from, to string) {
		c.Net.Cut(from, to)
		c.Net.Cut(to, from)
	})
	return c.Net.HealAll
}

func loseLargePackets(c *harness.FrailCluster, id int32) func() {
	pathsFrom(id, otherNodes(id), func(from, to string) { c.Net.LoseLargePackets(from, to, 1000) })
	return c.Net.HealAll
}

// createOn creates a topic with one partition, which the first replica leads.
func createOn(c *harness.FrailCluster, topic string, replicas ...int32) {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}}}
	cl := c.Client()
	defer cl.Close()
	resp, err := req.RequestWith(c.Context(), cl)
	require.NoError(c, err)
	require.Zero(c, resp.Topics[0].ErrorCode)
	time.Sleep(100 * time.Millisecond)
}

// coordinatedBy returns a group or a transactional id whose coordinator is the given broker.
func coordinatedBy(c *harness.FrailCluster, id int32, topic, prefix string) string {
	partitions := c.Image().Topic(topic).Partitions
	for i := range 100 {
		name := fmt.Sprint(prefix, i)
		if partitions[coordinator.PartitionFor(name, int32(len(partitions)))].Leader == id {
			return name
		}
	}
	c.Fatalf("broker %d leads no partition of %s", id, topic)
	return ""
}

// applications are clients with default timeouts, each on a host of its own.
type applications struct {
	c       *harness.FrailCluster
	end     time.Time
	stall   time.Duration // the longest that is allowed
	options []kgo.Opt
	running sync.WaitGroup
}

// repeat runs a step until the end, and checks the time between two successes.
func (a *applications) repeat(name string, step func(context.Context, *kgo.Client) error, opts ...kgo.Opt) {
	cl := a.c.Client(append(slices.Concat(a.options, opts), kgo.Dialer(a.c.Net.Host(name).Dial))...)
	a.running.Go(func() {
		defer cl.Close()
		ctx, cancel := context.WithDeadline(a.c.Context(), a.end.Add(time.Second))
		defer cancel()
		var longest time.Duration
		for last := time.Now(); time.Now().Before(a.end); time.Sleep(300 * time.Millisecond) {
			err := step(ctx, cl)
			longest = max(longest, time.Since(last))
			if err == nil {
				last = time.Now()
			}
		}
		assert.LessOrEqual(a.c, longest, a.stall, "the longest stall of the %s", name)
	})
}

// write produces numbered records, and returns the list to which it adds the acknowledged ones.
func (a *applications) write(name, topic, transactionalID string) (acked *[]string) {
	acked = new([]string)
	opts := []kgo.Opt{kgo.DefaultProduceTopic(topic)}
	if transactionalID != "" {
		opts = append(opts, kgo.TransactionalID(transactionalID))
	}
	a.repeat(name, func(ctx context.Context, cl *kgo.Client) error {
		if transactionalID != "" {
			assert.NoError(a.c, cl.BeginTransaction(), name)
		}
		value := strconv.Itoa(len(*acked))
		err := cl.ProduceSync(ctx, kgo.KeyStringRecord(harness.Noise(3000), value)).FirstErr()
		if err == nil && transactionalID != "" {
			err = cl.EndTransaction(ctx, kgo.TryCommit)
		}
		if !assert.NoError(a.c, err, name) {
			<-ctx.Done()
			return err
		}
		*acked = append(*acked, value)
		return nil
	}, opts...)
	return acked
}

func committedValues(c *harness.FrailCluster, topic string) (values []string) {
	cl := c.Client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(c.Context(), time.Second)
	defer cancel()
	for ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	return values
}

func TestClientsLeaveASickBroker(t *testing.T) {
	for name, tc := range map[string]struct {
		begin    impairment
		stall    time.Duration
		settings []string
		// cutOff is set if the broker may be the last one that runs, for all it knows.
		cutOff bool
	}{
		"hanging syncs":      {hangSyncs, 14 * time.Second, harness.SyncEveryWrite, false}, // The election takes 4 s.
		"read-only disk":     {makeReadOnly, 14 * time.Second, nil, false},
		"cut off from nodes": {cutFromNodes, 2 * sessionTimeout, nil, true},
		"large packets":      {loseLargePackets, 30 * time.Second, nil, false},
	} {
		for _, controller := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, active controller %t", name, controller), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					harness.WithFrailCluster(t, func(c *harness.FrailCluster, active, victim int32) {
						if controller {
							victim = active
						}
						checkClientsLeave(c, victim, tc.begin, tc.stall, tc.cutOff)
					}, append([]string{"transaction.state.log.num.partitions=3"}, tc.settings...)...)
				})
			})
		}
	}
}

func checkClientsLeave(c *harness.FrailCluster, victim int32, begin impairment, stall time.Duration, cutOff bool) {
	others := otherNodes(victim)
	createOn(c, "plain", victim, others[0], others[1])
	createOn(c, "led", victim, others[0], others[1])
	createOn(c, "followed", others[0], others[1], victim)
	c.Admin(func(ctx context.Context, a *kadm.Client) {
		require.NoError(c, a.FindGroupCoordinators(ctx, "g").Error())
		require.NoError(c, a.FindTxnCoordinators(ctx, "x").Error())
	})
	a := &applications{c: c, end: time.Now().Add(stall + 10*time.Second), stall: stall}
	if cutOff {
		// Such a broker still names itself as the leader. franz-go asks a random broker, by default only every five seconds, so a few
		// unlucky draws would exceed any bound. make chaos measures the defaults.
		a.options = []kgo.Opt{kgo.MetadataMinAge(100 * time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 250 * time.Millisecond }),
			kgo.FetchMaxWait(500 * time.Millisecond)}
	}
	acked := map[string]*[]string{
		"plain":    a.write("producer", "plain", ""),
		"led":      a.write("transaction-on-its-partition", "led", coordinatedBy(c, others[0], model.TransactionStateTopic, "a")),
		"followed": a.write("transaction-at-its-coordinator", "followed", coordinatedBy(c, victim, model.TransactionStateTopic, "b")),
	}
	a.repeat("consumer", func(ctx context.Context, cl *kgo.Client) error { return cl.PollFetches(ctx).Err() }, kgo.ConsumeTopics("plain"))
	a.repeat("group", func(ctx context.Context, cl *kgo.Client) error {
		if err := cl.PollFetches(ctx).Err(); err != nil {
			return err
		}
		return cl.CommitUncommittedOffsets(ctx)
	}, kgo.ConsumeTopics("plain"), kgo.ConsumerGroup(coordinatedBy(c, victim, model.GroupMetadataTopic, "g")))
	time.Sleep(5 * time.Second)
	end := begin(c, victim)
	a.running.Wait()
	assert.False(c, c.InAnyISR(victim), "it stays back while the fault lasts")
	end()
	c.Await("the broker to lead again", func() bool { return c.Image().Topic("plain").Partitions[0].Leader == victim })
	c.AwaitWrites()
	for topic, values := range acked {
		require.Equal(c, *values, committedValues(c, topic), topic)
	}
}

// The commit is answered before its markers are written, but the next transaction has to wait for them.
func TestMarkersDoNotWaitForAReplacedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		harness.WithFrailCluster(t, func(c *harness.FrailCluster, active, victim int32) {
			createOn(c, "led", append([]int32{victim}, otherNodes(victim)...)...)
			c.Admin(func(ctx context.Context, a *kadm.Client) { require.NoError(c, a.FindTxnCoordinators(ctx, "x").Error()) })
			cl := c.Client(kgo.TransactionalID(coordinatedBy(c, active, model.TransactionStateTopic, "x")))
			defer cl.Close()
			require.NoError(c, cl.BeginTransaction())
			require.NoError(c, cl.ProduceSync(c.Context(), &kgo.Record{Topic: "led", Value: []byte("v")}).FirstErr())
			defer dropPort(c, victim)()
			require.NoError(c, cl.EndTransaction(c.Context(), kgo.TryCommit))
			time.Sleep(7 * time.Second)
			require.Equal(c, []string{"v"}, committedValues(c, "led"))
		}, "transaction.state.log.num.partitions=3")
	})
}

// directClient talks to one broker, and retries nothing.
type directClient struct {
	c    *harness.FrailCluster
	link *peer.Link
}

// connectTo returns a client whose requests fail once its connection has been closed.
func connectTo(c *harness.FrailCluster, id int32, host string) directClient {
	connected := false
	return directClient{c, peer.NewLink(peer.Options{Dial: c.Net.Host(host).Dial}, func() (string, error) {
		if connected {
			return "", kerr.NetworkException
		}
		connected = true
		return harness.HostOf(id) + ":9092", nil
	})}
}

func (d directClient) fetch(topic string, offset int64) ([]byte, error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, 1
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.Topics = 11, []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := d.link.Do(d.c.Context(), req)
	if err != nil {
		return nil, err
	}
	answer := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
	return slices.Clone(answer.RecordBatches), kerr.ErrorForCode(answer.ErrorCode)
}

func (d directClient) produce(topic string, acks int16, batch []byte) error {
	resp, err := d.link.Do(d.c.Context(), &kmsg.ProduceRequest{Version: 9, Acks: acks, TimeoutMillis: 30_000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}})
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
}

// withTwoTopicsOnOneLeader gives a test a broker that leads the topics replicated and single, and the only batch of the first.
func withTwoTopicsOnOneLeader(t *testing.T, test func(c *harness.FrailCluster, id int32, batch []byte)) {
	synctest.Test(t, func(t *testing.T) {
		harness.WithFrailCluster(t, func(c *harness.FrailCluster, _, id int32) {
			createOn(c, "replicated", append([]int32{id}, otherNodes(id)...)...)
			createOn(c, "single", id)
			cl := c.Client(kgo.DisableIdempotentWrite())
			defer cl.Close()
			require.NoError(c, cl.ProduceSync(c.Context(), &kgo.Record{Topic: "replicated", Value: []byte("v")}).FirstErr())
			d := connectTo(c, id, "setup")
			defer d.link.Close()
			batch, err := d.fetch("replicated", 0)
			require.NoError(c, err)
			test(c, id, batch)
		})
	})
}

func TestBrokerWithOutdatedMetadataNamesTheNewLeader(t *testing.T) {
	withTwoTopicsOnOneLeader(t, func(c *harness.FrailCluster, id int32, batch []byte) {
		defer hangSyncs(c, id)()
		time.Sleep(time.Second)
		createOn(c, "needs-a-sync", otherNodes(id)...)
		time.Sleep(7 * time.Second)
		d := connectTo(c, id, "late")
		defer d.link.Close()
		require.NoError(c, d.produce("single", 1, batch))
		resp, err := d.link.Do(c.Context(), &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: new("replicated")}}})
		require.NoError(c, err)
		require.Equal(c, otherNodes(id)[0], resp.(*kmsg.MetadataResponse).Topics[0].Partitions[0].Leader)
		require.ErrorIs(c, d.produce("replicated", 1, batch), kerr.NotLeaderForPartition)
	})
}

func TestCutOffBrokerRefusesOnlyWritesThatItHasNotAppended(t *testing.T) {
	withTwoTopicsOnOneLeader(t, func(c *harness.FrailCluster, id int32, batch []byte) {
		defer cutFromNodes(c, id)()
		start := time.Now()
		require.ErrorContains(c, connectTo(c, id, "early").produce("replicated", -1, batch), "connection reset")
		require.InDelta(c, sessionTimeout, time.Since(start), float64(time.Second))
		require.ErrorContains(c, connectTo(c, id, "late").produce("replicated", 1, batch), "connection reset", "it must ask others")

		mixed := connectTo(c, id, "late")
		defer mixed.link.Close()
		require.NoError(c, mixed.produce("single", 1, batch))
		require.ErrorIs(c, mixed.produce("replicated", 1, batch), kerr.NotLeaderForPartition)
		require.NoError(c, mixed.produce("single", 1, batch))
	})
}

func TestCutOffBrokerResetsOnlyConsumersThatGetNothing(t *testing.T) {
	withTwoTopicsOnOneLeader(t, func(c *harness.FrailCluster, id int32, _ []byte) {
		fetchSlowly := func(topic string, offset int64) (answers int) {
			d := connectTo(c, id, "consumer")
			defer d.link.Close()
			for ; answers < 5; answers++ {
				if _, err := d.fetch(topic, offset); err != nil {
					require.ErrorContains(c, err, "connection reset")
					break
				}
				time.Sleep(2 * time.Second)
			}
			return answers
		}
		require.Equal(c, 5, fetchSlowly("replicated", 1), "at the end of a healthy leader's log")
		defer cutFromNodes(c, id)()
		time.Sleep(sessionTimeout + time.Second)
		require.Equal(c, 1, fetchSlowly("replicated", 1), "at the end of the log")
		require.Equal(c, 5, fetchSlowly("replicated", 0), "with records to read")
		require.Equal(c, 5, fetchSlowly("single", 0), "at the end of the only replica")
	})
}

// Each client keeps its one connection, although it shares its host with the producers that are sent away.
func TestClientsThatNoOtherBrokerCanServeStay(t *testing.T) {
	cutQuorum := func(c *harness.FrailCluster, _ int32) {
		for from := range c.Nodes {
			for _, to := range otherNodes(from) {
				c.Net.Cut(harness.HostOf(from), harness.HostOf(to))
			}
		}
	}
	killOthers := func(c *harness.FrailCluster, id int32) {
		for _, other := range otherNodes(id) {
			c.Nodes[other].KillProcess()
			c.Net.Isolate(harness.ReplicationHost(other))
			c.Net.Reset(harness.ReplicationHost(id), harness.HostOf(other))
		}
	}
	for name, tc := range map[string]struct {
		begin   func(*harness.FrailCluster, int32)
		written string
		// readAt is the reader's offset. At the end of the log, which is 1, a broker that is cut off would send it away.
		readAt int64
	}{
		"the others are silent":          {func(c *harness.FrailCluster, id int32) { cutFromNodes(c, id) }, "single", 0},
		"the others have ended":          {killOthers, "single", 1},
		"no quorum, but followers fetch": {cutQuorum, "replicated", 1},
	} {
		t.Run(name, func(t *testing.T) {
			withTwoTopicsOnOneLeader(t, func(c *harness.FrailCluster, id int32, batch []byte) {
				writer, reader := connectTo(c, id, "client"), connectTo(c, id, "client")
				defer writer.link.Close()
				defer reader.link.Close()
				time.Sleep(time.Second)
				tc.begin(c, id)
				defer c.Net.HealAll()
				producer := c.Client(kgo.SeedBrokers(harness.HostOf(id)+":9092"), kgo.Dialer(c.Net.Host("client").Dial), kgo.DisableIdempotentWrite())
				defer producer.Close()
				producer.Produce(c.Context(), &kgo.Record{Topic: "replicated"}, nil)
				for range 30 {
					require.NoError(c, writer.produce(tc.written, -1, batch))
					_, err := reader.fetch("replicated", tc.readAt)
					require.NoError(c, err)
					newcomer := connectTo(c, id, "client")
					_, err = newcomer.fetch("replicated", 0)
					newcomer.link.Close()
					require.NoError(c, err)
					time.Sleep(time.Second)
				}
				fresh := c.Client(kgo.SeedBrokers(harness.HostOf(id)+":9092"), kgo.ConsumeTopics("replicated"))
				defer fresh.Close()
				ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
				defer cancel()
				require.Positive(c, fresh.PollFetches(ctx).NumRecords(), "a new consumer")
			})
		})
	}
}

func TestHealthyBrokersKeepTheirLeaderships(t *testing.T) {
	for name, tc := range map[string]struct {
		begin func(c *harness.FrailCluster, id int32)
		sick  bool
	}{
		"a follower sends no large packets": {sick: true, begin: func(c *harness.FrailCluster, id int32) { loseLargePackets(c, id) }},
		"a follower gets no large packets": {sick: true, begin: func(c *harness.FrailCluster, id int32) {
			pathsFrom(id, otherNodes(id), func(from, to string) { c.Net.LoseLargePackets(to, from, 1000) })
		}},
		"one link loses large packets": {begin: func(c *harness.FrailCluster, id int32) {
			pathsFrom(id, otherNodes(id)[:1], func(from, to string) {
				c.Net.LoseLargePackets(from, to, 1000)
				c.Net.LoseLargePackets(to, from, 1000)
			})
		}},
		"one link is broken": {begin: func(c *harness.FrailCluster, id int32) { pathsFrom(id, otherNodes(id)[:1], c.Net.Cut) }},
		"all links are slow": {begin: func(c *harness.FrailCluster, _ int32) { c.Net.SetDefaultDelay(300 * time.Millisecond) }},
		"one of two brokers gets no large packets": {sick: true, begin: func(c *harness.FrailCluster, id int32) {
			require.NoError(c, c.Nodes[otherNodes(id)[0]].Stop())
			time.Sleep(time.Second)
			c.Net.LoseLargePackets(harness.HostOf(otherNodes(id)[1]), harness.ReplicationHost(id), 1000)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				harness.WithFrailCluster(t, func(c *harness.FrailCluster, _, id int32) {
					tc.begin(c, id)
					defer c.Net.HealAll()
					before := c.Partitions()
					for range 70 {
						time.Sleep(time.Second)
						for i, p := range c.Partitions() {
							if !tc.sick || before[i].Leader != id {
								require.Equal(c, before[i].Leader, p.Leader)
							}
						}
					}
				})
			})
		})
	}
}
