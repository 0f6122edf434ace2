package kafkatools

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
)

// groupOptions returns nothing if no option or property asks for a group. Kafka's tool would join a group of its own, which
// gives the same records seconds later.
func (c *consumer) groupOptions() ([]kgo.Opt, error) {
	p := c.properties
	group := p.take("group.id", c.value("group"))
	commits := p.takeBool("enable.auto.commit", group != "")
	switch {
	case c.has("group") && group != c.value("group"):
		return nil, usagef("--group '%s' and the property group.id '%s' do not match.", c.value("group"), group)
	case c.has("group") && group == "":
		return nil, usagef("The group must not be empty.")
	case group != "" && c.has("partition"):
		return nil, usagef("Options group and partition cannot be specified together.")
	case c.has("partition"), group == "" && !commits && !c.mustHaveOffset && p["group.protocol"] == "":
		return nil, nil
	}
	session, heartbeat, rebalance, interval := 45000, 3000, 300000, 5000
	badNumber := p.takeNumbers(map[string]*int{
		"session.timeout.ms": &session, "heartbeat.interval.ms": &heartbeat, "max.poll.interval.ms": &rebalance,
		"auto.commit.interval.ms": &interval,
	})
	if commits {
		c.progress = &progress{session: c.session, interval: max(millis(interval), pollInterval),
			positions: map[topicPartition]kgo.EpochOffset{}}
	}
	opts, err := assignorOptions(p)
	if id := p.take("group.instance.id", ""); id != "" {
		opts = append(opts, kgo.InstanceID(id))
	}
	return append(opts,
		kgo.ConsumerGroup(cmp.Or(group, fmt.Sprint("console-consumer-", rand.IntN(100000)))),
		kgo.SessionTimeout(millis(session)), kgo.HeartbeatInterval(millis(heartbeat)), kgo.RebalanceTimeout(millis(rebalance)),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.AdjustFetchOffsetsFn(c.resolveStarts),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, lost map[string][]int32) { c.progress.forget(lost) }),
		kgo.OnPartitionsRevoked(func(_ context.Context, cl *kgo.Client, revoked map[string][]int32) {
			c.progress.commit(cl)
			c.progress.forget(revoked)
		}),
	), cmp.Or(badNumber, err)
}

func assignorOptions(p settings) ([]kgo.Opt, error) {
	serverSide, err := takeChoice(p, "group.protocol", "classic", map[string]bool{"classic": false, "consumer": true})
	if serverSide {
		balancer, err := takeChoice(p, "group.remote.assignor", "uniform",
			map[string]kgo.GroupBalancer{"uniform": kgo.CooperativeStickyBalancer(), "range": kgo.RangeBalancer()})
		return []kgo.Opt{kgo.ServerSideBalancer(), kgo.Balancers(balancer)}, err
	}
	byClass := map[string]kgo.GroupBalancer{
		"RangeAssignor": kgo.RangeBalancer(), "RoundRobinAssignor": kgo.RoundRobinBalancer(),
		"StickyAssignor": kgo.StickyBalancer(), "CooperativeStickyAssignor": kgo.CooperativeStickyBalancer(),
	}
	const key = "partition.assignment.strategy"
	classes := p.take(key, "RangeAssignor,CooperativeStickyAssignor")
	balancers := mapped(splitList(classes, ","), func(class string) kgo.GroupBalancer { return byClass[kafkaClass(class)] })
	if len(balancers) == 0 || slices.Contains(balancers, nil) {
		return nil, invalidSetting(key, classes, "want Kafka's "+strings.Join(lists.SortedKeys(byClass), ", "))
	}
	return []kgo.Opt{kgo.Balancers(balancers...)}, err
}

// resolveStarts finds the first offset of each assigned partition that has no commit. That offset is committed even if no
// record comes, because the group's next run would otherwise skip what is written in between.
func (c *consumer) resolveStarts(
	_ context.Context, assigned map[string]map[int32]kgo.Offset,
) (map[string]map[int32]kgo.Offset, error) {
	var fresh []topicPartition
	for topic, partitions := range assigned {
		for n, offset := range partitions {
			if offset.EpochOffset().Offset < 0 || offset == kgo.NewOffset().AfterMilli(c.start) {
				fresh = append(fresh, partitionOf(topic, n))
			}
		}
	}
	if c.mustHaveOffset && len(fresh) > 0 {
		return nil, throw("org.apache.kafka.clients.consumer.NoOffsetForPartitionException",
			"Undefined offset with no reset policy for partitions: [%s]", joined(fresh, ", "))
	}
	starts, _ := c.listOffsets(fresh, c.start, c.committedOnly) // the client keeps trying the others
	positions := map[topicPartition]kgo.EpochOffset{}
	for tp, offset := range starts {
		if offset >= 0 {
			assigned[tp.Topic][tp.Partition] = kgo.NewOffset().At(offset)
			positions[tp] = kgo.EpochOffset{Epoch: -1, Offset: offset}
		}
	}
	c.progress.advance(positions)
	return assigned, nil
}

// progress holds the positions that a member has yet to commit. Its methods do nothing on nil. All but commitIfDue are safe
// for concurrent use.
type progress struct {
	session  *session
	interval time.Duration
	due      time.Time

	mu        sync.Mutex
	positions map[topicPartition]kgo.EpochOffset
}

func (p *progress) locked(f func()) {
	if p != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		f()
	}
}

func (p *progress) advance(positions map[topicPartition]kgo.EpochOffset) {
	p.locked(func() { maps.Copy(p.positions, positions) })
}

func (p *progress) forget(partitions map[string][]int32) {
	p.locked(func() {
		for _, tp := range flatten(partitions) {
			delete(p.positions, tp)
		}
	})
}

// commitIfDue returns the time until it wants to be called again.
func (p *progress) commitIfDue(cl *kgo.Client) time.Duration {
	if p == nil {
		return time.Hour
	}
	if !time.Now().Before(p.due) {
		p.commit(cl)
		p.due = time.Now().Add(p.interval)
	}
	return time.Until(p.due)
}

// clearMetadata removes the member id that kgo stores with each offset. Kafka Streams would try to parse it.
func clearMetadata(req *kmsg.OffsetCommitRequest) error {
	for _, t := range req.Topics {
		for i := range t.Partitions {
			t.Partitions[i].Metadata = new("")
		}
	}
	return nil
}

// commit also works after a signal. The positions of a failed commit are kept for the next one.
func (p *progress) commit(cl *kgo.Client) {
	p.locked(func() {
		if len(p.positions) == 0 {
			return
		}
		var last []*kgo.Record
		for tp, next := range p.positions {
			last = append(last, &kgo.Record{Topic: tp.Topic, Partition: tp.Partition, LeaderEpoch: next.Epoch, Offset: next.Offset - 1})
		}
		ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		if err := cl.CommitRecords(kgo.PreCommitFnContext(ctx, clearMetadata), last...); err != nil {
			p.session.logf("WARN", "The offsets were not committed: %v", asException(err))
			return
		}
		clear(p.positions)
	})
}
