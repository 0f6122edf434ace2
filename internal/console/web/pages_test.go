package web_test

import (
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kbroker/kbroker/internal/console/browse"
	"github.com/kbroker/kbroker/protocol/record"
)

// request sends one request on a new connection.
func request[R kmsg.Response](w *world, opt kgo.Opt, req kmsg.Request) R {
	w.Helper()
	c := w.client(opt)
	defer c.Close()
	resp, err := c.SeedBrokers()[0].Request(w.Context(), req)
	require.NoError(w, err)
	return resp.(R)
}

func TestRecordsAreSearchedAndDecoded(t *testing.T) {
	inWorld(t, nil, func(w *world) {
		w.create("t")
		w.produce("t", `{"status":"Refund"}`, `{"status":"paid","note":"no refund"}`)
		w.commit("billing", "t", 1)
		w.commit("shipping", "t", 2)
		v := w.visitor()
		find := func(query string) []browse.Record {
			var answer struct{ Page browse.Page }
			v.get("api/records?"+query, &answer)
			return answer.Page.Records
		}
		require.Len(t, find("name=t&text=REFUND"), 0)
		require.Len(t, find("name=t&text=REFUND&ignoreCase=1"), 2)
		require.Len(t, find("name=t&text=REFUND&ignoreCase=true&field=status"), 1)
		require.Len(t, find("name=t&match=regex&text=status.*refund"), 1)
		require.Nil(t, find("name=t")[0].Decoded)
		require.Contains(t, v.ask(400, "api/records?name=t&match=regex&text="+url.QueryEscape("[a"), ""), "missing closing ]")
		v.ask(400, "api/records?name=t&ignoreCase=maybe", "")

		commits := find("name=__consumer_offsets&field=offset&match=equals&text=2")
		require.Len(t, commits, 1)
		require.Contains(t, commits[0].Decoded.Type, "OffsetCommit")
		require.JSONEq(t, `{"group":"shipping","topic":"t","partition":0}`, commits[0].Decoded.Key.Text)
		require.NotEmpty(t, commits[0].Key.Base64, "the bytes are there too")
	})
}

func TestTopicsAreChangedAndAudited(t *testing.T) {
	inWorld(t, nil, func(w *world) {
		v := w.visitor()
		require.Contains(t, v.ask(200, "api/session", ""), `"access":"write"`)
		v.ask(200, "api/topic/create?name=t", `{"partitions":1}`)
		v.ask(200, "api/topic/partitions?name=t", `{"partitions":2}`)
		v.ask(400, "api/topic/partitions?name=t", `{"partitions":1}`)
		v.ask(200, "api/topic/config?name=t", `{"key":"retention.ms","value":"9007199254740993"}`)
		require.Regexp(t, `"source":"DYNAMIC_TOPIC_CONFIG","value":"9007199254740993".*"partitions":2`, v.ask(200, "api/topic?name=t", ""))
		v.ask(400, "api/topic/produce?name=t", `{"partition":2}`)
		v.ask(200, "api/topic/produce?name=t", `{"partition":1,"value":"dg=="}`)
		w.commit("g", "t", 0)
		require.Contains(t, v.ask(200, "api/group/offsets-at?name=g&at=0", ""), `"partition":0,"offset":"0"`)

		v.ask(200, "api/audit/start?name=t", "{}")
		time.Sleep(time.Second)
		require.Contains(t, v.ask(200, "api/audit", ""), `"state":"done"`)
		v.ask(200, "api/audit/stop", "{}")
		v.ask(200, "assets/app.js", "")
		v.ask(404, "assets/missing.js", "")
	})
}

func TestConsoleReadsRecordsOfTransactions(t *testing.T) {
	inWorld(t, nil, func(w *world) {
		v := w.visitor()
		require.Equal(t, "kbroker: /healthz /readyz /metrics\n", v.ask(200, "", ""))
		w.create("t")
		require.Contains(t, v.ask(200, "api/records?name=t", ""), `"records":[]`)
		cl := w.client(kgo.TransactionalID("tx"), kgo.DefaultProduceTopic("t"))
		defer cl.Close()
		for _, value := range []string{"kept", "dropped", "pending"} {
			require.NoError(t, cl.BeginTransaction())
			require.NoError(t, cl.ProduceSync(w.Context(), kgo.StringRecord(value)).FirstErr())
			if value != "pending" {
				require.NoError(t, cl.EndTransaction(w.Context(), value == "kept"))
			}
		}
		require.Regexp(t, `pending.*"unstable".*dropped.*"aborted".*kept","size":4},"headers":\[\],"topicId"`, v.ask(200, "api/records?name=t", ""))
		require.Contains(t, v.ask(200, "api/records?name=t&from=record&at=2", ""), `"from":2,"to":3`)
		require.Contains(t, v.ask(200, "api/records?name=t&from=time&at=1", ""), `"from":0,"to":5`)
		require.Regexp(t, `"hanging":\[\].*"Ongoing"`, v.ask(200, "api/transactions", ""))
		require.Contains(t, v.ask(200, "api/groups", ""), `"groups":[]`, "reading leaves no trace")
		for _, query := range []string{"from=x", "at=-1", "at=x", "partition=1", "partition=0-100", "partition=-1", "cursor=x"} {
			v.ask(400, "api/records?name=t&"+query, "")
		}
		v.ask(404, "api/records?name=missing", "")
		v.ask(400, "api/topic/delete?name=t", `{"confirm":"T"}`)
		v.ask(403, "api/topic/delete?name=__transaction_state", `{"confirm":"__transaction_state"}`)
	})
}

func TestConsoleChangesOnlyIdleGroups(t *testing.T) {
	changeGroupInConsole(t, "consumer", kgo.ConsumerGroup("g"), kgo.ServerSideBalancer())
	changeGroupInConsole(t, "share", kgo.ShareGroup("g"))
}

func changeGroupInConsole(t *testing.T, kind string, join ...kgo.Opt) {
	inWorld(t, nil, func(w *world) {
		const reset = `{"offsets":[{"topic":"t","partition":0,"offset":"1"}]}`
		w.create("t")
		v, member := w.visitor(), w.client(append(join, kgo.ConsumeTopics("t"))...)
		defer member.Close()
		time.Sleep(20 * time.Second)
		w.produce("t", "a", "b", "c")
		require.Regexp(t, `"type":"`+kind+`".*"members":1`, v.ask(200, "api/groups", ""))
		v.ask(409, "api/group/offsets?name=g", reset)
		v.ask(400, "api/group/delete?name=g", `{"confirm":"g"}`)
		member.Close()
		v.ask(200, "api/group/offsets?name=g", reset)
		require.Contains(t, v.ask(200, "api/groups", ""), `"lagByTopic":{"t":2}`)
		v.ask(200, "api/group/delete?name=g", `{"confirm":"g"}`)
		require.Contains(t, v.ask(200, "api/groups", ""), `"groups":[]`)
	})
}

func TestConsoleShowsStreamsGroupsAndHangingTransactions(t *testing.T) {
	settings := []string{"transaction.partition.verification.enable=false", "group.streams.initial.rebalance.delay.ms=0"}
	inWorld(t, settings, func(w *world) {
		w.create("t")
		v, none := w.visitor(), []kmsg.TaskIDs{}
		request[kmsg.Response](w, kgo.ClientID("app"), &kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{"g"}})
		time.Sleep(time.Second)
		require.Zero(t, request[*kmsg.StreamsGroupHeartbeatResponse](w, kgo.ClientID("app"), &kmsg.StreamsGroupHeartbeatRequest{
			Group: "g", MemberID: "m", ProcessID: new("p"), RebalanceTimeoutMillis: 1000, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
			Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: []string{"t"}}}},
		}).ErrorCode)
		require.Regexp(t, `"type":"streams".*"members":1`, v.ask(200, "api/groups", ""))
		require.Contains(t, v.ask(200, "api/group?name=g", ""), `"assigned":{"t":[0]}`)

		// Only the old transaction protocol lets a batch open a transaction of which no coordinator knows.
		b := record.NewBuilder(record.Options{Idempotent: true, Transactional: true, ProducerID: 4242})
		b.Add(time.Now().Add(-time.Hour).UnixMilli(), nil, nil)
		batch, err := b.Finish()
		require.NoError(t, err)
		request[kmsg.Response](w, kgo.MaxVersions(kversion.V3_5_0()), &kmsg.ProduceRequest{TransactionID: new("lost"), Acks: -1,
			Topics: []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}})
		v.ask(200, "api/compaction", "") // fills the client's cache of all topics
		require.Regexp(t, `"hanging":\[{"topic":"t".*"producerId":4242`, v.ask(200, "api/transactions", ""))
	})
}
