package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// mistake is a setting that an operator soon takes back.
type mistake struct {
	setting string
	// allows is what the brokers may remove while it is in force, beyond what the topic allows.
	allows *policy
}

// topicMistakes has the choices for each topic.
var topicMistakes = map[string][]mistake{
	"plain":            {{setting: "flush.messages=1"}, {setting: "min.insync.replicas=3"}, {setting: "segment.ms=200"}},
	"archive":          {{"cleanup.policy=compact", &policy{compact: true}}},
	"sized":            {{setting: "retention.bytes=-1"}},
	"windowed":         {{setting: "cleanup.policy=delete"}, {setting: "cleanup.policy=compact"}},
	"held":             {{setting: "cleanup.policy=delete"}, {setting: "delete.retention.ms=0"}},
	"compacted":        {{setting: "cleanup.policy=delete"}, {setting: "min.compaction.lag.ms=3600000"}},
	"tiered":           {{setting: "local.retention.ms=1"}, {setting: "remote.upload.interval.ms=1000"}},
	"tiered-compacted": {{setting: "local.retention.ms=1"}, {setting: "min.compaction.lag.ms=3600000"}},
	"synced-compacted": {{setting: "flush.messages=1000"}, {setting: "cleanup.policy=delete"}},
	"synced-tiered":    {{setting: "local.retention.ms=1"}, {setting: "segment.ms=200"}},
}

// slowCleaner stands in for large logs: a pass begins on each, and does not end.
const slowCleaner = "log.cleaner.io.max.bytes.per.second=1 log.cleaner.threads=16"

// misconfigureTopics changes a config of every topic and changes it back. What is still there then has to stay.
func (c *chaos) misconfigureTopics(*kafka.Node) {
	if c.rng.IntN(4) > 0 {
		c.alter("", slowCleaner, slowCleaner)
	}
	made := map[*topic]mistake{}
	for _, t := range c.topics {
		if choices := topicMistakes[t.name]; len(choices) > 0 {
			made[t] = oneOf(c, choices)
			c.alter(t.name, made[t].setting, made[t].setting)
		}
	}
	c.progress()
	c.linger()
	for t, m := range made {
		c.alter(t.name, m.setting, t.configs)
	}
	c.awaitMetadata()
	c.paused(func() {
		for t, m := range made {
			if m.allows != nil {
				t.acceptRemovals(*m.allows)
			}
		}
	})
	c.alter("", slowCleaner, "")
}

// alter gives the configs that the first list names their values in the second, or else their defaults. Without a topic it changes
// all brokers.
func (c *chaos) alter(topic, names, values string) {
	var changes []kadm.AlterConfig
	for name := range parseConfigs(names) {
		change, text := kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name}, "its default"
		if change.Value = parseConfigs(values)[name]; change.Value != nil {
			change.Op, text = kadm.SetConfig, *change.Value
		}
		c.notef("  set %s of %s to %s", name, cmp.Or(topic, "all brokers"), text)
		changes = append(changes, change)
	}
	c.await("a change of configs", func(ctx context.Context) (err error) {
		var results kadm.AlterConfigsResponses
		if topic == "" {
			results, err = c.admin.AlterBrokerConfigs(ctx, changes)
		} else {
			results, err = c.admin.AlterTopicConfigs(ctx, changes, topic)
		}
		if err == nil && results[0].Err != nil {
			err = fmt.Errorf("%w: %s", results[0].Err, results[0].ErrMessage)
		}
		return err
	})
}

// awaitMetadata returns once every running node has applied all changes so far to its logs. DescribeConfigs does not tell that, but
// a broker shows a new topic only after it has applied what came before.
func (c *chaos) awaitMetadata() {
	marker := &topic{topicKind: topicKind{name: fmt.Sprint("marker-", len(c.history)), partitions: 1}, c: c}
	marker.create()
	marker.producer.Close()
	marker.delete()
}

// delete names the topic by its id, so that a repeated request cannot hit its successor.
func (t *topic) delete() {
	t.c.await("the deletion of "+t.name, func(ctx context.Context) error {
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: t.id}}
		resp, err := req.RequestWith(ctx, t.c.client)
		if err != nil {
			return err
		}
		return ignore(kerr.ErrorForCode(resp.Topics[0].ErrorCode), kerr.UnknownTopicID)
	})
}

// brokerMistakes are properties that one node gets and the others do not. DISK is its first log directory.
var brokerMistakes = []mistake{
	{"log.retention.hours=168", &policy{maxAge: 168 * time.Hour}},
	{"log.retention.bytes=1", &policy{minRecords: 1}},
	{"log.cleanup.policy=compact", &policy{compact: true}},
	{setting: "log.cleaner.enable=false"},
	{setting: "log.dirs=DISK"},
}

// misconfigureBroker runs a node with another config for a while, as a follower. A leader's defaults are the topic's, so what it
// removes is no fault. On a busy machine, an election may make the node one.
func (c *chaos) misconfigureBroker(n *kafka.Node) {
	m := oneOf(c, brokerMistakes)
	original, err := os.ReadFile(n.ConfigFile())
	c.must(err)
	c.assign(c.placement(c.except(n), []*kafka.Node{n}))
	c.stop(n)
	c.progress()
	c.notef("  start it with %s", m.setting)
	c.must(n.Configure(strings.ReplaceAll(m.setting, "DISK", disks(n)[0])))
	printed := len(n.Output())
	c.start(n)
	c.progress()
	time.Sleep(session) // its retention and its cleaner get a turn
	c.linger()
	c.stopOrKill(n)
	led := strings.Contains(n.Output()[printed:], "became the leader of partitions")
	c.must(os.WriteFile(n.ConfigFile(), original, 0o600))
	c.start(n)
	if led && m.allows != nil {
		c.t.Logf("action %d: node %d was elected while it ran with %s, so that setting has applied", c.step, n.ID, m.setting)
		c.awaitInSync()
		c.paused(func() {
			for _, t := range c.topics {
				t.acceptRemovals(*m.allows)
			}
		})
	}
}

// perhapsWithout takes a node down during every other change, so that it has to learn of the change afterwards.
func (c *chaos) perhapsWithout(n *kafka.Node, change func()) {
	if c.coin() {
		c.stopOrKill(n)
	}
	c.paused(change)
	c.progress()
	c.start(n)
}

// perhapsCrash interrupts every other copy.
func (c *chaos) perhapsCrash(n *kafka.Node) {
	if c.coin() {
		time.Sleep(time.Duration(c.rng.IntN(200)) * time.Millisecond)
		c.notef("  kill node %d", n.ID)
		c.crash(n)()
	}
}

// recreateTopic deletes a topic while its background jobs run, and at once creates one of the same name.
func (c *chaos) recreateTopic(n *kafka.Node) {
	t := oneOf(c, slices.DeleteFunc(slices.Clone(c.topics), func(t *topic) bool { return t.consumed }))
	c.perhapsWithout(n, func() {
		c.notef("  delete and create %s", t.name)
		t.delete()
		t.create()
	})
}

func (c *chaos) deleteRecords(n *kafka.Node) {
	c.perhapsWithout(n, func() { c.deleteOldRecords(20 + c.rng.Int64N(200)) })
}

// deleteOldRecords keeps that many offsets of each partition that nothing else shortens.
func (c *chaos) deleteOldRecords(keep int64) {
	var below kadm.Offsets
	for _, t := range c.topics {
		for p, l := range t.ledgers {
			if t.policy == (policy{}) {
				l.deletedBelow = max(l.deletedBelow, l.end-keep)
				below.AddOffset(t.name, int32(p), l.deletedBelow, -1)
				c.notef("  delete %s-%d below %d", t.name, p, l.deletedBelow)
			}
		}
	}
	c.await("the deletion of records", func(ctx context.Context) error {
		deleted, err := c.admin.DeleteRecords(ctx, below)
		return errors.Join(err, deleted.Error())
	})
}

// reassign takes all replicas from a node, and gives them back.
func (c *chaos) reassign(n *kafka.Node) {
	without := c.placement(c.except(n))
	c.startReassignment(without)
	maps.DeleteFunc(without, func(id partitionID, _ []int32) bool { return id.internal() }) // the controller gives these a third replica at once
	c.assign(without)
	if c.coin() {
		c.progress()
	}
	c.startReassignment(c.placement(c.nodes))
	c.perhapsCrash(n)
}

// moveBetweenDisks gives each replica of a node a random directory.
func (c *chaos) moveBetweenDisks(n *kafka.Node) {
	var req kadm.AlterReplicaLogDirsReq
	targets := map[partitionID]string{}
	for _, id := range c.partitionIDs() {
		targets[id] = oneOf(c, disks(n))
		req.Add(targets[id], kadm.TopicsSet{id.topic: {id.index: {}}})
	}
	request := func(ctx context.Context) error {
		results, err := c.admin.AlterBrokerReplicaLogDirs(ctx, n.ID, req)
		results.Each(func(r kadm.AlterReplicaLogDirsResponse) { err = errors.Join(err, r.Err) })
		return err
	}
	c.await("the moves to be accepted", request)
	c.perhapsCrash(n)
	c.await("the moves to be accepted again", request) // a broker forgets those that it had not begun
	c.await("the moves", func(ctx context.Context) error {
		dirs, err := c.admin.DescribeBrokerLogDirs(ctx, n.ID, nil)
		for id, dir := range targets {
			if p, found := dirs.Lookup(dir, id.topic, id.index); !found || p.IsFuture {
				err = errors.Join(err, fmt.Errorf("%s is not in %s", id, dir))
			}
		}
		return err
	})
}
