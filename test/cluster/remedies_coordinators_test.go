package cluster

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
)

func TestRemediesForCoordinators(t *testing.T) {
	followEach(t, map[string]func(*story){
		"transactions and offsets": inTurn(releaseADecidedTransaction, scrubTheOnlyCopyOfOffsets),
		"a completion":             bringTheTransactionLogBack,
		"schemas":                  inTurn(stopThePreviousRegistry, correctRecordsOfAnotherRegistry, keepSchemasFromExpiring, restoreOrGiveUpTheSchemas),
	})
}

// The transaction has a record in state, and one in a partition whose only in-sync replica stops before the marker arrives.
func releaseADecidedTransaction(s *story) {
	s.mustRun("reassign start plain:0=4,2 " + model.TransactionStateTopic + ":0=1,3,2")
	s.setTopicConfigs("plain", "min.insync.replicas=1")
	for i, remedy := range []string{"", "leader elect plain:0 --unclean", "topic delete plain"} {
		awaitWarning := s.watchLog()
		s.restartAllWith()
		x, value := s.txn("plain"), fmt.Sprint(i)
		defer x.cl.Close()
		x.write("decided=" + value)
		require.NoError(s, x.cl.ProduceSync(s.Context(), &kgo.Record{Topic: "state", Key: []byte("gone"), Value: []byte(value)}).FirstErr())
		require.NoError(s, s.nodes[2].stop())
		require.NoError(s, s.nodes[4].stop())
		require.NoError(s, s.nodes[2].start())
		x.end(kgo.TryCommit)
		awaitWarning("bring the partition's replicas back, elect an unclean leader, or delete its topic")
		if remedy != "" {
			s.mustRun(remedy)
		} else {
			require.NoError(s, s.nodes[4].start())
		}
		time.Sleep(10 * time.Second)
		s.expectCommand(0, "transaction describe plain", "CompleteCommit")
		require.Equal(s, value, s.serves(s.nodes[1], "state", kgo.ReadCommitted()).values["gone"])
		if i < 2 {
			require.Equal(s, value, s.serves(s.nodes[2], "plain", kgo.ReadCommitted()).values["decided"])
		}
		if remedy != "" {
			require.NoError(s, s.nodes[4].start())
		}
		s.writeNext()
	}
}

// The marker waits for broker 4. When it is written, the coordinator has too few replicas to record that.
func bringTheTransactionLogBack(s *story) {
	awaitWarning := s.watchLog()
	s.restartAllWith("transaction.state.log.replication.factor=2")
	s.setTopicConfigs("plain", "min.insync.replicas=1")
	s.mustRun("reassign start plain:0=4 " + model.TransactionStateTopic + ":0=1,2")
	s.mustRun("leader elect " + model.TransactionStateTopic)
	x := s.txn("plain")
	defer x.cl.Close()
	x.write("decided=1")
	require.NoError(s, s.nodes[4].stop())
	x.end(kgo.TryCommit)
	require.NoError(s, s.nodes[2].stop())
	require.NoError(s, s.nodes[4].start())
	awaitWarning("cannot be used meanwhile; bring the partition's replicas back")
	awaitWarning("partition:" + model.TransactionStateTopic + "-0 transactional_id:plain")
	require.NoError(s, s.nodes[2].start())
	s.awaitInSync()
	x.commitAndAbort("next=2")
	time.Sleep(time.Second)
	require.Equal(s, map[string]string{"decided": "1", "next": "2"}, s.serves(s.nodes[4], "plain", kgo.ReadCommitted()).values)
}

// Only the damaged commit is lost.
func scrubTheOnlyCopyOfOffsets(s *story) {
	n := s.nodes[4]
	s.restartAllWith("offsets.topic.replication.factor=1")
	s.mustRun("reassign start " + model.GroupMetadataTopic + ":0=4")
	s.commitOffset(doomedKey, "events", 2)
	s.commitOffset("later", "events", 3)
	n.damageBatches(model.GroupMetadataTopic, containing(doomedKey))
	n.restart()
	s.awaitHealthSays("or run kbroker scrub if there is none")
	s.expectCommand(1, "scrub", "--accept-loss")
	s.follow(s.expectCommand(1, "health"), `scrub \w+ --accept-loss`, "given up")
	require.EqualValues(s, 3, s.committedOffset("later", "events").At)
}

func correctRecordsOfAnotherRegistry(s *story) {
	key := func(subject string) string {
		return fmt.Sprintf(`{"keytype":"SCHEMA","subject":%q,"version":1,"magic":1}`, subject)
	}
	s.appendRecords(model.SchemasTopic, fmt.Sprintf(`%s={"id":%d,"schema":%q}`, key("wrong"), s.schema, numberedSchema(2)),
		key("unreadable")+"={", `{"keytype":"CONFIG","subject":"s","magic":0}={"validateFields":true}`)
	time.Sleep(2 * time.Second)
	s.expectCommand(1, "health", "kbroker schema delete SUBJECT@VERSION --permanent", "a tombstone with that key", `{"validateFields":null} to PUT /config/s`)
	byID := fmt.Sprintf("/schemas/ids/%d/schema", s.schema)
	s.nodes[1].registry().refuses(http.MethodGet, byID, "", "Name the subject, or run 'kbroker health' for the remedy")
	require.Equal(s, numberedSchema(1), s.nodes[1].registry().want(http.StatusOK, "GET "+byID+"?subject=s", ""))
	s.mustRun("schema delete wrong@1 --permanent")
	s.appendRecords(model.SchemasTopic, key("unreadable"))
	s.nodes[1].registry().want(http.StatusOK, "PUT /config/s", `{"validateFields":null}`)
	time.Sleep(2 * time.Second)
	require.NotContains(s, s.mustRun("health"), model.SchemasTopic)
	s.nodes[4].registry().wantSchema(s.schema, 1)
}

func stopThePreviousRegistry(s *story) {
	previous, registry := s.client(kgo.ConsumerGroup("schema-registry"), kgo.ConsumeTopics(model.SchemasTopic)), s.nodes[1].registry()
	defer previous.Close()
	require.NoError(s, previous.PollFetches(s.Context()).Err())
	_, refusal := registry.do(http.MethodPost, "/subjects/next/versions", schemaRequest(3))
	require.Contains(s, refusal, "Send changes to that registry, or stop it")
	previous.LeaveGroup()
	s.nodes[4].registry().wantSchema(registry.register("next", 3), 3)
}

// runWithoutRegistry makes a change to _schemas that is refused while the registry is on.
func (s *story) runWithoutRegistry(line string) {
	time.Sleep(3 * time.Second)
	s.close()
	s.each(func(n *clusterNode) error { return n.start("schema.registry.listener=") })
	s.mustRun(line)
	s.close()
	s.startAll()
	s.awaitInSync()
}

func keepSchemasFromExpiring(s *story) {
	s.runWithoutRegistry("topic alter " + model.SchemasTopic + " --config cleanup.policy=delete")
	s.follow(s.expectCommand(1, "health", "retention can delete schemas"), `topic alter [^']+`)
	s.mustRun("health --wait 1m")
}

// No id is given out twice.
func restoreOrGiveUpTheSchemas(s *story) {
	s.mustRun("config alter broker default --set remote.log.delete.delay.ms=3d")
	lose := func() (health string) {
		s.runWithoutRegistry("topic delete " + model.SchemasTopic)
		return s.expectCommand(1, "health", "Restore it, or give its schemas up")
	}
	lose()
	s.mustRun("tier restore " + model.SchemasTopic)
	s.nodes[4].registry().wantSchema(s.schema, 1)
	s.follow(lose(), `topic create [^']+`)
	lost := s.schema
	s.schema = s.nodes[1].registry().register("s", 1)
	require.Greater(s, s.schema, lost)

	const adopted = "holds no default compatibility level"
	s.awaitHealthSays(adopted)
	s.close()
	s.each(func(n *clusterNode) error { return n.start("schema.registry.compatibility.level=full") })
	s.check()
	require.NotContains(s, s.mustRun("health --wait 1m"), adopted)
	s.restartAllWith()
	s.awaitHealthSays(adopted)
	s.mustRun("schema compatibility --set FULL")
	time.Sleep(2 * time.Second)
	require.NotContains(s, s.mustRun("health"), adopted)
}

// The only surviving replica of the transactions has missed some, whose epochs the partitions know.
func TestRemedyForProducersThatARecoveryHasFenced(t *testing.T) {
	runStoryOn(t, withOneBroker, func(t *testing.T, s *story) {
		s.mustRun("reassign start " + model.TransactionStateTopic + ":0=1,2,3")
		require.NoError(t, s.nodes[3].stop())
		s.write(1, 2)
		s.close()
		s.nodes[1].disk, s.nodes[2].disk = memfs.New(), memfs.New()
		s.recoverNodes(3, 4)
		s.check()

		old, renamed := s.txn("events"), txn{s.cluster, s.client(kgo.DefaultProduceTopic("events"), kgo.TransactionalID("new"))}
		defer old.cl.Close()
		defer renamed.cl.Close()
		require.NoError(t, old.cl.BeginTransaction())
		require.ErrorIs(t, old.cl.ProduceSync(t.Context(), recordOf("fenced=1")).FirstErr(), kerr.InvalidProducerEpoch)
		renamed.commitAndAbort("k3=3")
		require.Equal(t, map[string]string{"k0": "0", "k1": "1", "k2": "2", "k3": "3"},
			s.serves(s.leader("events", 0), "events", kgo.ReadCommitted()).values)
	})
}
