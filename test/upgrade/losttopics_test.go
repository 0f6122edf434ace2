//go:build upgrade

package upgrade

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/test/compat/kafka"
)

// victim is the topic that the release cannot find once loseTopic has run.
const victim = "d000047"

// loseTopic fills the victim and then makes the release lose it. It returns the victim's id.
func (c *cluster) loseTopic() model.UUID {
	var names []string
	for i := 114; i >= 0; i-- {
		names = append(names, fmt.Sprintf("d%06d", i))
	}
	adm := c.admin()
	var id model.UUID
	for _, name := range names {
		partitions, replicas := int32(1), int16(1)
		if name == victim {
			partitions, replicas = 3, int16(len(c.Nodes()))
		}
		created, err := adm.CreateTopic(c.t.Context(), partitions, replicas, nil, name)
		require.NoError(c.t, err)
		if name == victim {
			id = model.UUID(created.ID)
		}
	}
	c.write(victim, 0, "old 1", "old 2", "old 3") // partition 1 stays empty
	c.write(victim, 2, "old 4")
	c.run("topic create a-lower")
	c.eventually(func(t *assert.CollectT) {
		_, err := c.try(first.binary, "topic describe %s", victim)
		require.ErrorContains(t, err, "does not exist")
	})
	return id
}

var oldValues, newValues = []string{"old 1", "old 2", "old 3", "old 4"}, []string{"new 1", "new 2"}

func (c *cluster) takeName() {
	c.run("topic create %s --partitions 2 --replication-factor %d", victim, len(c.Nodes()))
	cl := c.client()
	for _, n := range c.Nodes() { // a node that lags would send the writer to the older topic
		c.eventually(func(t *assert.CollectT) {
			req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(victim)}}}
			resp, err := req.RequestWith(c.t.Context(), cl.Broker(int(n.ID)))
			require.NoError(t, err)
			require.Len(t, resp.Topics[0].Partitions, 2)
		})
	}
	c.write(victim, 0, "new 1")
	c.write(victim, 1, "new 2")
}

// family returns the values of every topic whose name begins like the victim's.
func (c *cluster) family() map[string][]string {
	found := map[string][]string{}
	for name := range c.AwaitInSync() {
		if strings.HasPrefix(name, victim) {
			found[name] = values(c.read(name, false))
		}
	}
	return found
}

// requireHealthy checks that the family takes writes and stays as it is through a snapshot and a restart.
func (c *cluster) requireHealthy() {
	require.Contains(c.t, c.Nodes()[0].Output(), "docs/operate/upgrading.md")
	for name := range c.family() {
		c.write(name, 0, "later")
	}
	before := c.family()
	c.forceSnapshot()
	c.restart(current)
	require.Equal(c.t, before, c.family())
}

func TestLostTopicIsBack(t *testing.T) {
	c := start(t, first.binary, 1)
	c.loseTopic()
	c.restart(first.binary) // elections enter the lost topic a second time
	c.forceSnapshot()
	c.stop(c.Nodes()...)
	require.ErrorContains(t, c.Nodes()[0].Start(t.Context()), "record does not fit the cluster image")
	c.start(current, c.Nodes()...)
	require.Equal(t, map[string][]string{victim: oldValues}, c.family())
	c.requireHealthy()
}

func TestLostTopicWhoseNameWasTaken(t *testing.T) {
	for name, afterwards := range map[string]func(*cluster){
		"stopped":  func(*cluster) {},
		"killed":   func(c *cluster) { c.Nodes()[0].Kill() },
		"snapshot": (*cluster).forceSnapshot,
	} {
		for _, nodes := range []int{1, 3} {
			t.Run(fmt.Sprintf("%s, %d nodes", name, nodes), func(t *testing.T) {
				c := start(t, first.binary, nodes)
				id := c.loseTopic()
				c.takeName()
				afterwards(c)
				c.restart(current)
				require.Equal(t, map[string][]string{victim: newValues, victim + "-recovered-" + id.String(): oldValues}, c.family())
				c.requireHealthy()
			})
		}
	}
}

// surviving stops a single node and returns those of the texts that its logs still hold. When the release restarts with two
// topics of one name, it may delete the second one's logs, depending on the order of a map.
func (c *cluster) surviving(texts []string) (found []string) {
	c.stop(c.Nodes()...)
	segments, err := filepath.Glob(filepath.Join(c.Nodes()[0].LogDir(), victim+"-*", "*.log"))
	require.NoError(c.t, err)
	var logs []byte
	for _, path := range segments {
		if !strings.HasSuffix(filepath.Dir(path), "-delete") {
			content, err := os.ReadFile(path)
			require.NoError(c.t, err)
			logs = append(logs, content...)
		}
	}
	for _, text := range texts {
		if bytes.Contains(logs, []byte(text)) {
			found = append(found, text)
		}
	}
	return found
}

func TestLostTopicAfterARestartOfTheRelease(t *testing.T) {
	c := start(t, first.binary, 1)
	id := c.loseTopic()
	c.takeName()
	c.restart(first.binary)
	left := c.surviving(newValues)
	c.start(current, c.Nodes()...)
	require.Equal(t, map[string][]string{victim: left, victim + "-recovered-" + id.String(): oldValues}, c.family())
	c.requireHealthy()
}

// After a restart the two topics displace each other in the release's index, and its next snapshot has only one of them.
func TestLostTopicThatNoSnapshotHas(t *testing.T) {
	c := start(t, first.binary, 1)
	c.loseTopic()
	c.takeName()
	c.restart(first.binary)
	c.forceSnapshot()
	isEmpty := func(texts []string) bool { return len(texts) == 0 }
	want := slices.DeleteFunc([][]string{oldValues, c.surviving(newValues)}, isEmpty)
	c.start(current, c.Nodes()...)
	c.eventually(func(t *assert.CollectT) {
		require.ElementsMatch(t, want, slices.DeleteFunc(slices.Collect(maps.Values(c.family())), isEmpty))
	})
	t.Log(c.family())
	c.requireHealthy()
}

func TestTenThousandTopics(t *testing.T) {
	const count = 10000
	c := start(t, current, 1, "log.retention.check.interval.ms=300000")
	ascending := make([]string, count)
	for i := range ascending {
		ascending[i] = fmt.Sprintf("t%06d", i)
	}
	descending, shuffled := slices.Clone(ascending), slices.Clone(ascending)
	slices.Reverse(descending)
	rand.New(rand.NewPCG(1, 2)).Shuffle(count, reflect.Swapper(shuffled))
	orders := [][]string{descending, shuffled, ascending}
	for i := range orders {
		created, changed, deleted := orders[i], orders[(i+1)%3], orders[(i+2)%3]
		ids := c.createAndChange(created, changed)
		c.restart(current)
		c.requireTopics(ascending, ids)
		c.deleteTopics(deleted, ids)
	}
	c.restart(current)
	require.Empty(t, c.AwaitInSync())
}

// createAndChange creates topics, writes its name into each, and changes a setting of each.
func (c *cluster) createAndChange(created, changed []string) map[string]kadm.TopicID {
	adm, ids := c.admin(), map[string]kadm.TopicID{}
	var records []*kgo.Record
	for names := range slices.Chunk(created, 500) {
		topics, err := adm.CreateTopics(c.t.Context(), 1, 1, nil, names...)
		require.NoError(c.t, errors.Join(err, topics.Error()))
		for name, topic := range topics {
			ids[name], records = topic.ID, append(records, &kgo.Record{Topic: name, Value: []byte(name)})
		}
	}
	producer := c.client()
	defer producer.Close()
	require.NoError(c.t, producer.ProduceSync(c.t.Context(), records...).FirstErr())
	for names := range slices.Chunk(changed, 500) {
		_, err := adm.AlterTopicConfigs(c.t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: new("123456789")}}, names...)
		require.NoError(c.t, err)
	}
	return ids
}

// requireTopics looks every topic up by name, and lists them with both command lines.
func (c *cluster) requireTopics(names []string, ids map[string]kadm.TopicID) {
	t, adm := c.t, c.admin()
	topics, err := adm.ListTopics(t.Context(), names...)
	require.NoError(t, err)
	ends, err := adm.ListEndOffsets(t.Context(), names...)
	require.NoError(t, err)
	for _, name := range names {
		require.Equal(t, ids[name], topics[name].ID, name)
		require.EqualValues(t, 1, ends[name][0].Offset, name)
	}
	listed, err := c.try(current, "topic list")
	require.NoError(t, err)
	require.Equal(t, names, regexp.MustCompile(`t\d{6}`).FindAllString(listed, -1))
	tool, err := kafka.Tool(t.Context(), kafka.DefaultVersion, "org.apache.kafka.tools.TopicCommand", "--bootstrap-server", c.Bootstrap(), "--describe")
	require.NoError(t, err)
	described, err := kafka.Output(tool, io.Discard)
	require.NoError(t, err)
	require.Equal(t, len(names), strings.Count(described, "retention.ms=123456789"))
}

// deleteTopics deletes every other topic by name and the rest by id.
func (c *cluster) deleteTopics(order []string, ids map[string]kadm.TopicID) {
	cl := c.client()
	for names := range slices.Chunk(order, 500) {
		req := &kmsg.DeleteTopicsRequest{TimeoutMillis: int32(patience.Milliseconds())}
		for pair := range slices.Chunk(names, 2) {
			req.Topics = append(req.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &pair[0]}, kmsg.DeleteTopicsRequestTopic{TopicID: ids[pair[1]]})
		}
		resp, err := req.RequestWith(c.t.Context(), cl)
		require.NoError(c.t, err)
		for _, topic := range resp.Topics {
			require.Zero(c.t, topic.ErrorCode)
		}
	}
}

// The release takes the folders of such a topic for hidden ones, and reports them as lost at every start.
func TestLostTopicWithALeadingDot(t *testing.T) {
	c := start(t, first.binary, 1)
	c.run("topic create .orders")
	c.write(".orders", 0, oldValues...)
	c.restart(first.binary)
	require.Contains(t, c.Nodes()[0].Output(), "partition is offline")
	c.restart(current)
	require.Equal(t, oldValues, values(c.read(".orders", false)))
}
