package cluster

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/internal/harness"
)

// A franz-go group changes to the consumer protocol and back while it reads. Every record is read exactly once.
func TestConsumerGroupMigratesWhileItReads(t *testing.T) {
	harness.InWorld(t, func(w *harness.World, _ *kadm.Client) {
		w.Create("t", 6, nil)
		var mu sync.Mutex
		read := map[string]int{}
		start := func(name string, opts ...kgo.Opt) *kgo.Client {
			c := w.Client(append([]kgo.Opt{kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.ClientID(name)}, opts...)...)
			go func() {
				for fs := c.PollFetches(context.Background()); !fs.IsClientClosed(); fs = c.PollFetches(context.Background()) {
					mu.Lock()
					fs.EachRecord(func(*kgo.Record) { read[name]++ })
					mu.Unlock()
				}
			}()
			return c
		}
		producer := w.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		defer producer.Close()
		expect := func(groupType string, shares map[string]int) {
			time.Sleep(30 * time.Second)
			for p := range int32(6) {
				require.NoError(w, producer.ProduceSync(w.Context(), &kgo.Record{Topic: "t", Partition: p}).FirstErr())
			}
			time.Sleep(10 * time.Second)
			require.Regexp(w, `g +Stable +`+groupType, harness.GroupCommand(w, producer, "list --type "+groupType))
			mu.Lock()
			defer mu.Unlock()
			require.Equal(w, shares, read)
			clear(read)
		}
		old := start("old")
		expect("classic", map[string]int{"old": 6})
		a, b := start("a", kgo.ServerSideBalancer()), start("b", kgo.ServerSideBalancer(), kgo.ConsumeRegex(), kgo.ConsumeTopics("^t$"))
		expect("consumer", map[string]int{"old": 2, "a": 2, "b": 2})
		described := harness.GroupCommand(w, producer, "describe g --members")
		require.Regexp(w, `g: Stable, uniform, epoch \d, 3 members, coordinator \d, lag 0`, described)
		require.Regexp(w, `old@\S+ +classic +\d +t:0,1 +t:0,1`, described)
		require.Contains(w, harness.GroupCommand(w, producer, "list --type classic"), "no groups")
		a.Close()
		b.Close()
		expect("classic", map[string]int{"old": 6})
		old.Close()
		a = start("a", kgo.ServerSideBalancer())
		expect("consumer", map[string]int{"a": 6})
		require.Contains(w, harness.GroupCommand(w, producer, "delete g"), "has members")
		a.Close()
		harness.GroupCommand(w, producer, "reset g --all-topics --to-earliest --execute")
		require.Contains(w, harness.GroupCommand(w, producer, "describe g"), "lag 24")
		require.Equal(w, "deleted group g\n", harness.GroupCommand(w, producer, "delete g"))
	})
}

func TestStreamsGroupOnTheCommandLine(t *testing.T) {
	harness.InWorld(t, func(w *harness.World, _ *kadm.Client) {
		w.Create("t", 2, nil)
		w.Create("u", 1, nil)
		c, none := w.Client(), []kmsg.TaskIDs{}
		defer c.Close()
		require.Contains(w, harness.GroupCommand(w, c, "describe g"), "group g does not exist")
		join := kmsg.StreamsGroupHeartbeatRequest{Group: "g", MemberID: "m", ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
			Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
				{SubtopologyID: "0", SourceTopics: []string{"t", "u"}, RepartitionSinkTopics: []string{"r"}},
				{SubtopologyID: "1", RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "r"}}},
			}}}
		for range 2 {
			_, err := join.RequestWith(w.Context(), c.Broker(1))
			require.NoError(w, err)
			time.Sleep(5 * time.Second)
		}
		require.Regexp(w, `(?s)g: Stable, sticky.* streams +3 +r:0,1 t:0,1 u:0 `, harness.GroupCommand(w, c, "describe g --members"))
		time.Sleep(time.Minute)
		require.NotContains(w, harness.GroupCommand(w, c, "reset g --topic t --to-earliest --execute"), "group g")
		require.Regexp(w, `g +Empty +streams`, harness.GroupCommand(w, c, "list"))
		require.Equal(w, "deleted group g\n", harness.GroupCommand(w, c, "delete g"))
	})
}

func TestShareGroupRedeliversOnlyReleasedRecords(t *testing.T) {
	harness.WithShareGroup(t, 1, func(r *harness.ShareRig) {
		r.Configure(kmsg.ConfigResourceTypeGroupConfig, "g", "share.auto.offset.reset=earliest")
		r.Produce(0, "accepted", "released")
		cl := r.Client(kgo.ShareGroup("g"), kgo.ConsumeTopics("t"))
		defer cl.Close()
		ctx, cancel := context.WithTimeout(r.Context(), time.Minute)
		defer cancel()
		records := cl.PollFetches(ctx).Records()
		require.Len(r, records, 2)
		cl.MarkAcks(kgo.AckAccept, records[0])
		cl.MarkAcks(kgo.AckRelease, records[1])
		require.NoError(r, cl.FlushAcks(ctx))

		records = cl.PollFetches(ctx).Records()
		require.Len(r, records, 1)
		require.Equal(r, "released", string(records[0].Key))
	})
}
