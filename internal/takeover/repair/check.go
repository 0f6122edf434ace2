package repair

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/audit"
	"github.com/kbroker/kbroker/internal/base/model"
)

// Repairer plans and makes repairs in one cluster. It is for one goroutine, and only one Repairer should make repairs at a time.
type Repairer struct {
	Client *admin.Client
	Choices
	// Throttle bounds a copy, in bytes per second. 0 is no limit.
	Throttle int64
	// Timeout bounds each wait for a broker to notice a change. It does not bound a copy.
	Timeout time.Duration
	// Read is as in audit.Auditor. Step receives a sentence before each step of a repair. Both may be nil.
	Read func(offsets int64)
	Step func(sentence string)
	// ReadThrottle bounds the reading of all audits, in bytes per second. 0 is no limit.
	ReadThrottle int64
	// Save durably stores the values that a repair is about to remove from a replica (repair.N5). read hands them to its argument.
	// Execute needs it.
	Save func(tp model.TopicPartition, broker int32, read func(add func(*kgo.Record) error) error) error
}

func (rp *Repairer) auditor() *audit.Auditor {
	return &audit.Auditor{Client: rp.Client.Kgo, Throttle: audit.NewThrottle(rp.ReadThrottle)}
}

// Plan audits partitions and changes nothing. The plan begins with all interrupted repairs, also those of other partitions.
func (rp *Repairer) Plan(ctx context.Context, partitions []audit.Partition) (*Plan, error) {
	if err := rp.checkSources(partitions); err != nil {
		return nil, err
	}
	unfinished, err := rp.readJournal(ctx)
	if err != nil {
		return nil, err
	}
	plan, auditor := &Plan{Repairs: unfinished, Undecided: []Undecided{}}, rp.auditor()
	auditor.Read = rp.Read
	for i := range partitions {
		p := &partitions[i]
		if len(p.Replicas) < 2 || slices.ContainsFunc(unfinished, func(r Repair) bool { return r.Topic == p.Topic && r.Partition == p.ID }) {
			continue
		}
		rep, err := auditor.Audit(ctx, *p)
		if err != nil {
			return nil, err
		}
		plan.add(p, rep, rp.Choices)
	}
	return plan, rp.pickSpares(ctx, plan.Repairs[len(unfinished):])
}

func findPartition(partitions []audit.Partition, tp model.TopicPartition) *audit.Partition {
	if i := slices.IndexFunc(partitions, func(p audit.Partition) bool { return p.Topic == tp.Topic && p.ID == tp.Partition }); i >= 0 {
		return &partitions[i]
	}
	return nil
}

func (rp *Repairer) checkSources(partitions []audit.Partition) error {
	for tp, id := range rp.Sources {
		switch p := findPartition(partitions, tp); {
		case p == nil:
			return fmt.Errorf("--from %s=%d: that partition is not among those to compare", tp, id)
		case !slices.Contains(p.Replicas, id):
			return fmt.Errorf("--from %s=%d: its replicas are on brokers %v", tp, id, p.Replicas)
		}
	}
	return nil
}

func (rp *Repairer) pickSpares(ctx context.Context, repairs []Repair) error {
	if len(repairs) == 0 {
		return nil
	}
	topics := kadm.TopicsSet{}
	for i := range repairs {
		topics.Add(repairs[i].Topic, repairs[i].Partition)
	}
	brokers, err := rp.Client.Kadm.ListBrokers(ctx)
	if err != nil {
		return err
	}
	configs, err := rp.Client.Kadm.DescribeTopicConfigs(ctx, topics.Topics()...)
	if err != nil {
		return err
	}
	minInSync := map[string]int{}
	for _, c := range configs {
		i := slices.IndexFunc(c.Configs, func(kv kadm.Config) bool { return kv.Key == "min.insync.replicas" })
		if i < 0 {
			err = c.Err
		} else {
			minInSync[c.Name], err = strconv.Atoi(c.Configs[i].MaybeValue())
		}
		if err != nil {
			return fmt.Errorf("min.insync.replicas of topic %s: %w", c.Name, err)
		}
	}
	for i := range repairs {
		repairs[i].pickSpare(brokers.NodeIDs(), minInSync[repairs[i].Topic])
	}
	return nil
}
