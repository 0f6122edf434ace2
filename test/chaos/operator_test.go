package chaos

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/rig"
)

// mistake is a setting that an operator soon takes back.
type mistake struct {
	setting string
	// allows is what the brokers may remove while it is in force, beyond what the topic allows.
	allows *rig.Policy
}

// topicMistakes has the choices for each topic.
var topicMistakes = map[string][]mistake{
	"plain":            {{setting: strings.TrimSpace(rig.Unsynced)}, {setting: "min.insync.replicas=3"}, {setting: "segment.ms=200"}},
	"archive":          {{"cleanup.policy=compact", &rig.Policy{Compact: true}}},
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
	if c.Rand.IntN(4) > 0 {
		c.Alter("", slowCleaner, slowCleaner)
	}
	made := map[*rig.Topic]mistake{}
	for _, t := range c.Topics {
		if choices := topicMistakes[t.Name]; len(choices) > 0 {
			made[t] = oneOf(c, choices)
			c.Alter(t.Name, made[t].setting, made[t].setting)
		}
	}
	c.Progress()
	c.linger()
	for t, m := range made {
		c.Alter(t.Name, m.setting, t.Configs)
	}
	c.AwaitMetadata()
	c.Paused(func() {
		for t, m := range made {
			if m.allows != nil {
				t.AcceptRemovals(*m.allows)
			}
		}
	})
	c.Alter("", slowCleaner, "")
}

// brokerMistakes are properties that one node gets and the others do not. DISK is its first log directory.
var brokerMistakes = []mistake{
	{"log.retention.hours=168", &rig.Policy{MaxAge: 168 * time.Hour}},
	{"log.retention.bytes=1", &rig.Policy{MinRecords: 1}},
	{"log.cleanup.policy=compact", &rig.Policy{Compact: true}},
	{setting: "log.cleaner.enable=false"},
	{setting: onlyFirstDisk},
}

const onlyFirstDisk = "log.dirs=DISK"

// misconfigureBroker runs a node with another config for a while, as a follower. A leader's defaults are the topic's, so what it
// removes is no fault. On a busy machine, an election may make the node one.
func (c *chaos) misconfigureBroker(n *kafka.Node) {
	m := oneOf(c, brokerMistakes)
	original, err := os.ReadFile(n.ConfigFile())
	c.Must(err)
	c.Assign(c.Placement(c.Except(n), []*kafka.Node{n}))
	c.Stop(n)
	c.Progress()
	if m.setting == onlyFirstDisk {
		// A broker cannot see a directory that is not in log.dirs, so the erasure time does not cover it. The search includes that
		// directory again once the node has it back.
		defer c.SuspendErasureChecks()()
	}
	c.Notef("  start it with %s", m.setting)
	c.Must(n.Configure(strings.ReplaceAll(m.setting, "DISK", rig.Disks(n)[0])))
	printed := len(n.Output())
	c.Start(n)
	c.Progress()
	time.Sleep(rig.Session) // its retention and its cleaner get a turn
	c.linger()
	c.StopOrKill(n)
	led := strings.Contains(n.Output()[printed:], "became the leader of partitions")
	c.Must(os.WriteFile(n.ConfigFile(), original, 0o600))
	c.Start(n)
	c.AwaitInSync()
	if led && m.allows != nil {
		c.T.Logf("action %d: node %d was elected while it ran with %s, so that setting has applied", c.step, n.ID, m.setting)
		c.Paused(func() {
			for _, t := range c.Topics {
				t.AcceptRemovals(*m.allows)
			}
		})
	}
}

// perhapsWithout takes a node down during every other change, so that it has to learn of the change afterwards.
func (c *chaos) perhapsWithout(n *kafka.Node, change func()) {
	if c.Coin() {
		c.StopOrKill(n)
	}
	c.Paused(change)
	c.Progress()
	c.Start(n)
}

// perhapsCrash interrupts every other copy.
func (c *chaos) perhapsCrash(n *kafka.Node) {
	if c.Coin() {
		time.Sleep(time.Duration(c.Rand.IntN(200)) * time.Millisecond)
		c.Notef("  kill node %d", n.ID)
		c.crash(n)()
	}
}

// recreateTopic deletes a topic while its background jobs run, and at once creates one of the same name.
func (c *chaos) recreateTopic(n *kafka.Node) {
	t := oneOf(c, slices.DeleteFunc(slices.Clone(c.Topics), func(t *rig.Topic) bool { return t.Consumed }))
	c.perhapsWithout(n, func() {
		c.WhileProtected(t.Name, c.AwaitMetadata)
		c.Notef("  delete and create %s", t.Name)
		t.Delete()
		t.Create()
	})
}

func (c *chaos) deleteRecords(n *kafka.Node) {
	c.perhapsWithout(n, func() { c.deleteOldRecords(20 + c.Rand.Int64N(200)) })
}

// deleteOldRecords keeps that many offsets of each partition that nothing else shortens.
func (c *chaos) deleteOldRecords(keep int64) {
	var below kadm.Offsets
	for _, t := range c.Topics {
		for p, l := range t.Ledgers {
			if t.Policy == (rig.Policy{}) {
				l.DeletedBelow = max(l.DeletedBelow, l.End-keep)
				below.AddOffset(t.Name, int32(p), l.DeletedBelow, -1)
				c.Notef("  delete %s-%d below %d", t.Name, p, l.DeletedBelow)
			}
		}
	}
	c.Await("the deletion of records", func(ctx context.Context) error {
		deleted, err := c.Admin.DeleteRecords(ctx, below)
		return errors.Join(err, deleted.Error())
	})
}

// reassign takes all replicas from a node, and gives them back.
func (c *chaos) reassign(n *kafka.Node) {
	without := c.Placement(c.Except(n))
	c.StartReassignment(without)
	maps.DeleteFunc(without, func(id rig.PartitionID, _ []int32) bool { return id.Internal() }) // the controller gives these a third replica at once
	c.Assign(without)
	if c.Coin() {
		c.Progress()
	}
	c.StartReassignment(c.Placement(c.Nodes))
	c.perhapsCrash(n)
}

// moveBetweenDisks gives each replica of a node a random directory.
func (c *chaos) moveBetweenDisks(n *kafka.Node) {
	var req kadm.AlterReplicaLogDirsReq
	targets := map[rig.PartitionID]string{}
	for _, id := range c.PartitionIDs() {
		targets[id] = oneOf(c, rig.Disks(n))
		req.Add(targets[id], kadm.TopicsSet{id.Topic: {id.Index: {}}})
	}
	request := func(ctx context.Context) error {
		results, err := c.Admin.AlterBrokerReplicaLogDirs(ctx, n.ID, req)
		results.Each(func(r kadm.AlterReplicaLogDirsResponse) { err = errors.Join(err, r.Err) })
		return err
	}
	c.Await("the moves to be accepted", request)
	c.perhapsCrash(n)
	c.Await("the moves to be accepted again", request) // a broker forgets those that it had not begun
	c.Await("the moves", func(ctx context.Context) error {
		dirs, err := c.Admin.DescribeBrokerLogDirs(ctx, n.ID, nil)
		for id, dir := range targets {
			if p, found := dirs.Lookup(dir, id.Topic, id.Index); !found || p.IsFuture {
				err = errors.Join(err, fmt.Errorf("%s is not in %s", id, dir))
			}
		}
		return err
	})
}
