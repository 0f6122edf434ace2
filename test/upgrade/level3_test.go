//go:build upgrade

package upgrade

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// hasLevel3 reports whether a binary has tiered storage, the holds of groups and the schema registry.
func hasLevel3(binary string) bool { return binary != first.binary && binary != second.binary }

func enableLevel3(t *testing.T, store string, nodes []*kafka.Node) {
	ports, err := kafka.FreePorts(len(nodes))
	require.NoError(t, err)
	for i, n := range nodes {
		require.NoError(t, n.Configure(fmt.Sprint("schema.registry.listener=127.0.0.1:", ports[i]), fmt.Sprint("schema.registry.topic.replication.factor=", len(nodes)),
			"remote.log.storage.system.enable=true", "remote.log.storage.url=file://"+store, "remote.log.manager.task.interval.ms=200",
			"remote.log.delete.grace.ms=200", "log.retention.check.interval.ms=500", "log.initial.task.delay.ms=0"))
	}
}

var tieredConfigs = []string{"remote.storage.enable=true", "local.retention.ms=1"}

// populateLevel3 stores records that are only in the tier, a tombstone that a group holds and one that it has missed, and schemas.
func (c *cluster) populateLevel3() {
	c.run("topic create tiered --partitions 1 --replication-factor %d --config remote.upload.interval.ms=200 --config %s --config %s",
		len(c.Nodes()), tieredConfigs[0], tieredConfigs[1])
	c.compact("tiered-compacted", tieredConfigs...)

	c.createCompacted("held", "compaction.coordination.groups=cache")
	c.createCompacted("missed")
	for _, topic := range []string{"held", "missed"} {
		c.moveCache(topic, 1)
		c.deleteKey(topic)
	}
	c.awaitValues("held", "", "kept", "last")
	c.awaitValues("missed", "kept", "last")
	c.requireReaders()
	c.moveCache("missed", 4) // from now on only the committed offset remembers the miss

	c.register("orders", `"int"`)
	c.register("orders", `"long"`)
	c.run("schema compatibility orders --set FULL")
	c.register("retired", `"string"`)
	c.run("schema delete retired")
	c.useLevel3()
}

func (c *cluster) moveCache(topic string, offset int64) {
	var offsets kadm.Offsets
	for p := range int32(len(c.Nodes())) {
		offsets.AddOffset(topic, p, offset, -1)
	}
	c.eventually(func(t *assert.CollectT) {
		require.NoError(t, c.admin().CommitAllOffsets(c.t.Context(), "cache", offsets))
	})
}

// requireReaders waits until the group is reported in every partition of the two topics, which are named after its state there.
func (c *cluster) requireReaders() {
	c.eventually(func(t *assert.CollectT) {
		out, err := c.try(c.founder, "compaction describe held missed --json")
		require.NoError(t, err)
		var partitions []struct {
			Topic            string
			UnreadTombstones struct {
				Readers []struct{ Group, State string }
			}
		}
		require.NoError(t, json.Unmarshal([]byte(out), &partitions))
		require.Len(t, partitions, 2*len(c.Nodes()))
		for _, p := range partitions {
			require.Equal(t, []struct{ Group, State string }{{"cache", p.Topic}}, p.UnreadTombstones.Readers)
		}
	})
}

func (c *cluster) registry(n *kafka.Node) *sr.Client {
	client, err := sr.NewClient(sr.URLs(n.SchemaRegistryURL()))
	require.NoError(c.t, err)
	return client
}

// register adds a new schema through the nodes in turn. Its id must be new too.
func (c *cluster) register(subject, schema string) {
	var id int
	c.eventually(func(t *assert.CollectT) {
		var err error
		id, err = c.registry(c.Nodes()[c.lastSchemaID%len(c.Nodes())]).RegisterSchema(c.t.Context(), subject, sr.Schema{Schema: schema}, -1, -1)
		require.NoError(t, err)
	})
	require.Greater(c.t, id, c.lastSchemaID)
	c.lastSchemaID = id
}

func (c *cluster) captureLevel3(note func(...any)) {
	for _, topic := range []string{"tiered-compacted", "held", "missed"} {
		for _, r := range c.read(topic, true) {
			note(topic, r.Partition, r.Offset, r.Key, r.Value)
		}
	}
	c.requireReaders()
	for _, n := range c.Nodes() {
		c.eventually(func(t *assert.CollectT) {
			all, err := c.registry(n).AllSchemas(sr.WithParams(c.t.Context(), sr.ShowDeleted))
			require.NoError(t, err)
			note(all)
		})
	}
	note(c.run("schema list"), c.run("schema compatibility orders"))
}

// useLevel3 has the versions that run now upload a record, compact a tier and give out a schema id. Those that run next have to
// read what they wrote.
func (c *cluster) useLevel3() {
	name := fmt.Sprint("tiered-", len(c.uploaded))
	c.write("tiered", 0, name)
	c.uploaded = append(c.uploaded, name)
	c.compact(name, tieredConfigs...)
	adm := c.admin()
	c.eventually(func(t *assert.CollectT) {
		starts, err := adm.ListLocalLogStartOffsets(c.t.Context(), "tiered")
		require.NoError(t, errors.Join(err, starts.Error()))
		require.EqualValues(t, len(c.uploaded), starts["tiered"][0].Offset, "records are still on the leader's disk")
	})
	require.Equal(c.t, c.uploaded, values(c.read("tiered", true)))
	for _, topic := range c.uploaded {
		c.awaitValues(topic, "kept", "last")
	}
	c.run("tier check --verify")
	c.register(name, fmt.Sprintf(`{"type":"fixed","name":"F","size":%d}`, len(c.uploaded)))
	c.run("schema delete %s --permanent", name)
}

// The other version takes up what one has left unfinished: a hold, and a deleted topic that the store still keeps.
func TestHoldsAndDeletedTiersOutlastAChangeOfVersion(t *testing.T) {
	inBothDirections(t, func(t *testing.T, r *release, from, to string) {
		c := start(t, r.binary, 1, "remote.log.delete.delay.ms=3600000")
		c.restart(from)
		c.populateLevel3()
		c.run("topic delete tiered")
		c.restart(to)
		c.eventually(func(t *assert.CollectT) {
			_, err := c.try(to, "tier restore tiered")
			require.NoError(t, err)
		})
		require.Equal(t, c.uploaded, values(c.read("tiered", true)))
		c.requireReaders()
		c.moveCache("held", 4)
		c.awaitValues("held", "kept", "last")
	})
}

// Level 2 has the election after a crash of all replicas, and the manifest that shows a lost segment. Here one version has written
// that manifest, and the other reads it and repairs the log from the first.
func TestCrashAndRepairInAMixedCluster(t *testing.T) {
	inBothDirections(t, func(t *testing.T, r *release, from, to string) {
		if r != last {
			t.Skip("only the last release serves beside this tree")
		}
		c := start(t, r.binary, 3)
		nodes := c.Nodes()
		crash := func() {
			for _, n := range nodes {
				n.Kill()
			}
		}
		crash()
		c.start(from, nodes...)
		c.run("topic create t --partitions 1 --replication-factor 3 --config min.insync.replicas=2 --config internal.segment.bytes=100")
		want := []string{"a", "b", "c", "d"}
		c.write("t", 0, want...)
		c.stop(nodes[0]) // this brings its manifest up to date
		c.start(from, nodes[0])
		c.AwaitInSync()
		crash()
		lost := filepath.Join(nodes[0].LogDir(), "t-0", "00000000000000000000.log")
		require.NoError(t, os.Remove(lost))
		for _, n := range nodes[1:] {
			require.NoError(t, n.Launch())
		}
		c.start(to, nodes[0])
		c.AwaitInSync()
		c.run("scrub")
		require.FileExists(t, lost)
		c.run("audit --topic t")
		require.Equal(t, want, values(c.read("t", true)))
		c.run("health --wait 1m")
	})
}

// inBothDirections runs a test as an upgrade from each release that has level 3, and as a rollback to the last one.
func inBothDirections(t *testing.T, test func(t *testing.T, r *release, from, to string)) {
	forEachRelease(t, func(t *testing.T, r *release) {
		if !hasLevel3(r.binary) {
			t.Skip("this release has no tiered storage and no holds")
		}
		t.Run("upgrade", func(t *testing.T) { test(t, r, r.binary, current) })
		if r == last {
			t.Run("rollback", func(t *testing.T) { test(t, r, current, r.binary) })
		}
	})
}
