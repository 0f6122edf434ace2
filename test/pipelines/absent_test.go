package pipelines

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

const (
	configsTopic = "connect-configs"
	// The connector "shop" stays. retired is deleted, and has copied the same table to retiredTopic.
	retired, retiredTopic = "retired", "retired.public.items"
	// controlTopic has no replica on the absent broker, so it shows when the timer alone would have removed a tombstone.
	controlTopic = "control"

	absentBroker           = int32(3)
	tableRows, deletedRows = 1000, 500
	// insertedRow is the event that insertRow causes.
	insertedRow = "0 c late"
)

// A connector and half the rows of a table are deleted while a broker is away. That broker returns and leads, and the worker
// restarts. The test fails if Apache Kafka does not show the fault, because the manual says that it does.
func TestDeletesWhileABrokerIsAway(t *testing.T) {
	requireEnabled(t)
	settings := []string{"auto.leader.rebalance.enable=false", "log.cleaner.backoff.ms=200", "log.initial.task.delay.ms=0"}
	t.Run("kafka", func(t *testing.T) {
		t.Parallel()
		jvm, err := workspace.QuickJVM(t.Context(), kafka.DefaultVersion)
		require.NoError(t, err)
		a := beginAbsence(t, startSite(t, kafka.Options{Software: kafka.ApacheKafka, Nodes: 3, JVM: jvm}, settings...))
		a.writeUntil("the tombstones to be removed", func() bool { return a.tombstones() == 0 })
		a.returnAndLead(t)

		assert.Equal(t, tableRows, a.rows(), "the table has its deleted rows back")
		require.ElementsMatch(t, []string{"shop", retired}, a.connectors(), "the deleted connector is back")
		a.insertRow()
		awaitChange(a.site, retiredTopic, insertedRow)
	})
	t.Run("kbroker", func(t *testing.T) {
		t.Parallel()
		a := beginAbsence(t, startKBroker(t, 3, settings...))
		require.Equal(t, deletedRows+1, a.tombstones(), "the tombstones wait for the absent broker")
		a.returnAndLead(t)

		assert.Equal(t, tableRows-deletedRows, a.rows())
		assert.Equal(t, []string{"shop"}, a.connectors())
		a.insertRow()
		a.writeUntil("the tombstones to be removed", func() bool { return a.tombstones() == 0 })
		assert.Equal(t, tableRows-deletedRows+1, a.rows())
		assert.NotContains(t, changeEvents(a.site, retiredTopic), insertedRow)
	})
}

// absence is a cluster of three brokers, with a worker whose two connectors copy a table.
type absence struct {
	*site
	db     *postgres
	worker *connectWorker
}

// beginAbsence stops a broker, and deletes the connector and the rows. It returns once the leader has compacted the deleted values
// away, and a shortened delete.retention.ms has passed after that.
func beginAbsence(t *testing.T, s *site) *absence {
	a := &absence{site: s, db: startPostgres(t)}
	a.startConnectors(t)
	s.AwaitInSync()
	s.StopNodes(s.Node(absentBroker))

	s.Await("the connector to be deleted", func(ctx context.Context) error {
		_, err := a.worker.call(ctx, http.MethodDelete, "/connectors/"+retired, "")
		return err
	})
	require.NoError(t, a.db.execute(t.Context(), "DELETE FROM items WHERE id <= %d", deletedRows))
	a.until("the tombstones to be written", func() bool { return a.tombstones() == deletedRows+1 })

	a.shortenTimers(configsTopic, itemsTopic, controlTopic)
	a.writeUntil("the deleted values to be compacted away", func() bool {
		connectorValues, _ := a.count(configsTopic, "connector-"+retired)
		rowValues, _ := a.count(itemsTopic, fmt.Sprintf(`{"id":%d}`, deletedRows))
		return connectorValues+rowValues == 0
	})
	s.produce(tableRecords(controlTopic, "deleted=v", "deleted")...)
	a.writeUntil("the timer to remove a later tombstone", func() bool {
		_, tombstones := a.count(controlTopic, "deleted")
		return tombstones == 0
	})
	return a
}

// startConnectors returns once both connectors have copied what there is.
func (a *absence) startConnectors(t *testing.T) {
	a.createCompacted(configsTopic, absentBroker, 1, 2)
	a.createCompacted(itemsTopic, absentBroker, 1, 2)
	a.createCompacted(controlTopic, 1, 2)
	const fill = "CREATE TABLE items (id int PRIMARY KEY, state text); INSERT INTO items SELECT generate_series(1, %d), 'new'"
	require.NoError(t, a.db.execute(t.Context(), fill, tableRows))

	a.worker = startConnect(t, a.site, "disabled")
	for _, name := range []string{"shop", retired} {
		a.Await(name+" to be created", func(ctx context.Context) error { return a.worker.createDebezium(ctx, name, a.db) })
		awaitChange(a.site, name+".public.items", fmt.Sprint(tableRows, " r new"))
	}
}

// returnAndLead brings the absent broker back as the leader of both topics, and restarts the worker, which reads its configs again.
func (a *absence) returnAndLead(t *testing.T) {
	a.worker.shutDown()
	a.StartNodes(a.Node(absentBroker))
	admin := a.Admin()
	a.Await("the returned broker to lead", func(ctx context.Context) error {
		topics := a.AwaitInSync(configsTopic, itemsTopic)
		if topics[configsTopic].Partitions[0].Leader == absentBroker && topics[itemsTopic].Partitions[0].Leader == absentBroker {
			return nil
		}
		_, err := admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, topics.TopicsSet())
		return errors.Join(err, errors.New("another broker leads"))
	})
	a.worker = startConnect(t, a.site, "disabled")
}

// createCompacted makes a compacted topic of one partition. The first replica is the preferred leader.
func (a *absence) createCompacted(name string, replicas ...int32) {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, -1, -1
	topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}
	topic.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "cleanup.policy", Value: new("compact")}}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(a.T.Context(), a.client)
	require.NoError(a.T, err)
	require.NoError(a.T, kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	a.AwaitInSync(name)
}

// shortenTimers lets seconds stand for the day of delete.retention.ms and the week of segment.ms.
func (a *absence) shortenTimers(topics ...string) {
	changes := []kadm.AlterConfig{
		{Name: "delete.retention.ms", Value: new(fmt.Sprint(shortRetention.Milliseconds()))},
		{Name: "segment.ms", Value: new("1000")},
		{Name: "max.compaction.lag.ms", Value: new("31536000000")}, // Without a deadline, kbroker keeps the tombstones for readers too.
		{Name: "min.cleanable.dirty.ratio", Value: new("0.0001")},
	}
	responses, err := a.Admin().AlterTopicConfigs(a.T.Context(), changes, topics...)
	require.NoError(a.T, err)
	for _, r := range responses {
		require.NoError(a.T, r.Err)
	}
}

func (a *absence) until(what string, holds func() bool) {
	a.T.Helper()
	require.NoError(a.T, a.Wait().Until(a.T.Context(), what, holds))
}

// writeUntil keeps the topics in use, because only a write closes a segment. Connect stores each request to resume a connector.
func (a *absence) writeUntil(what string, holds func() bool) {
	a.T.Helper()
	a.Await(what, func(ctx context.Context) error {
		if holds() {
			return nil
		}
		a.produce(tableRecords(controlTopic, "other=v")...)
		_, err := a.worker.call(ctx, http.MethodPut, "/connectors/shop/resume", "")
		return errors.Join(err, a.db.execute(ctx, "UPDATE items SET state = 'sold' WHERE id = %d", tableRows), errors.New("not yet"))
	})
}

// count returns how many values and tombstones the leader has of the keys that begin with a prefix.
func (a *absence) count(topic, prefix string) (values, tombstones int) {
	records := slices.DeleteFunc(a.Read(topic, true), func(r *kgo.Record) bool { return !strings.HasPrefix(string(r.Key), prefix) })
	for _, r := range records {
		if r.Value == nil {
			tombstones++
		}
	}
	return len(records) - tombstones, tombstones
}

// tombstones counts those of the rows and of the deleted connector's config.
func (a *absence) tombstones() int {
	_, ofRows := a.count(itemsTopic, "")
	_, ofConnector := a.count(configsTopic, "connector-"+retired)
	return ofRows + ofConnector
}

// rows returns the size of the table that a new consumer builds from the topic.
func (a *absence) rows() int {
	table := map[string]bool{}
	for _, r := range a.Read(itemsTopic, true) {
		table[string(r.Key)] = true
		if r.Value == nil {
			delete(table, string(r.Key))
		}
	}
	return len(table)
}

func (a *absence) connectors() (names []string) {
	a.Await("the worker to start", func(ctx context.Context) (err error) {
		names, err = a.worker.connectors(ctx)
		return err
	})
	return names
}

// insertRow returns once the connector "shop" has copied a new row.
func (a *absence) insertRow() {
	require.NoError(a.T, a.db.execute(a.T.Context(), "INSERT INTO items VALUES (0, 'late')"))
	awaitChange(a.site, itemsTopic, insertedRow)
}
