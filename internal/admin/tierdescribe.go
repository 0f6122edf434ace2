package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/operation"
	"github.com/kbroker/kbroker/internal/tier/tierapi"
)

// maxTierTopics is how many names of any length fit into the arguments of a request.
const maxTierTopics = operation.MaxArgumentBytes / 256

// TierDescription is the state of tiered storage.
type TierDescription struct {
	// Stores has an entry for each broker that has answered.
	Stores     []tierapi.Store `json:"stores"`
	Partitions []TierPartition `json:"partitions"`
	Deletions  []TierDeletion  `json:"deletions"`
}

// TierPartition is a partition of a tiered topic.
type TierPartition struct {
	tierapi.Partition
	Leader int32 `json:"leader"`
	// Prefix begins the keys of the topic's objects.
	Prefix string `json:"prefix"`
	tierapi.Tier
	// LocalStart and LocalBytes are those of the leader, or -1.
	LocalStart int64 `json:"localStartOffset"`
	LocalBytes int64 `json:"localBytes"`
	// UploadedUpTo is when the newest record in the tier was written.
	UploadedUpTo Time           `json:"uploadedUpTo,omitzero"`
	Replicas     []tierapi.Disk `json:"replicas"`
}

// TierDeletion is a tier that no topic uses any more. KeptUntil is zero once its objects are being deleted.
type TierDeletion struct {
	Topic     string `json:"topic"`
	Prefix    string `json:"prefix"`
	KeptUntil Time   `json:"keptUntil,omitzero"`
}

// DescribeTier describes those of the named topics that are tiered, or all tiered topics. It works while the store is down.
func (c *Client) DescribeTier(ctx context.Context, names ...string) (*TierDescription, error) {
	topics, err := MustExist(ctx, c.Kadm, names...)
	if err != nil {
		return nil, err
	}
	if len(names) > maxTierTopics {
		names = nil
	}
	answers, err := c.askAllForTier(ctx, names)
	if err != nil {
		return nil, err
	}
	d := &TierDescription{Partitions: []TierPartition{}, Deletions: []TierDeletion{}}
	tiered := map[string]*tieredTopic{}
	for _, answer := range answers {
		d.Stores = append(d.Stores, answer.Store)
		for _, t := range answer.Topics {
			if tiered[t.Name] == nil {
				tiered[t.Name] = &tieredTopic{prefix: t.Prefix, replicas: map[int32]map[int32]tierapi.Replica{}}
			}
			tiered[t.Name].replicas[answer.Store.Broker] = t.Replicas
		}
	}
	for _, t := range topics {
		if found := tiered[t.Topic]; found != nil {
			for _, p := range t.Partitions.Sorted() {
				d.Partitions = append(d.Partitions, found.partition(p))
			}
		}
	}
	for _, deletion := range answers[0].Deletions {
		d.Deletions = append(d.Deletions, TierDeletion{deletion.Topic, deletion.Prefix, TimeOf(deletion.KeptUntilMillis)})
	}
	return d, nil
}

// RequireTiered returns an error for each of the topics that the description lacks.
func (d *TierDescription) RequireTiered(topics []string) error {
	tiered := map[string]bool{}
	for i := range d.Partitions {
		tiered[d.Partitions[i].Topic] = true
	}
	var errs []error
	for _, topic := range topics {
		if !tiered[topic] {
			errs = append(errs, fmt.Errorf("topic %s is not tiered; its config remote.storage.enable=true turns that on", topic))
		}
	}
	return errors.Join(errs...)
}

// HasStore reports whether any broker is configured for tiered storage.
func (d *TierDescription) HasStore() bool {
	return slices.ContainsFunc(d.Stores, func(s tierapi.Store) bool { return s.Location != "" })
}

// askAllForTier returns at least one answer, and warns about the brokers that give none.
func (c *Client) askAllForTier(ctx context.Context, topics []string) (answered []tierapi.Description, err error) {
	brokers, err := c.TierBrokers(ctx)
	if err != nil {
		return nil, err
	}
	defer brokers.Close()
	ctx, cancel := HalfOfDeadline(ctx)
	defer cancel()
	answers, errs := make([]tierapi.Description, len(brokers.Up)), make([]error, len(brokers.Up))
	var wg sync.WaitGroup
	for i, b := range brokers.Up {
		wg.Go(func() {
			answers[i], errs[i] = AskOperation(ctx, brokers, b, tierapi.Describe, tierapi.DescribeArguments{Topics: topics})
		})
	}
	wg.Wait()
	for i, err := range errs {
		switch {
		case err == nil:
			answered = append(answered, answers[i])
		case errors.Is(err, kerr.ClusterAuthorizationFailed), !slices.Contains(errs, nil):
			return nil, err
		default:
			Lackf(c, "details of tiered storage may be missing: %v", err)
		}
	}
	return answered, nil
}

// tieredTopic holds what the brokers have said about a topic.
type tieredTopic struct {
	prefix string
	// replicas is indexed by broker and then by partition.
	replicas map[int32]map[int32]tierapi.Replica
}

func (t *tieredTopic) partition(p kadm.PartitionDetail) TierPartition {
	d := TierPartition{
		Partition: tierapi.Partition{Topic: p.Topic, Partition: p.Partition}, Leader: p.Leader, Prefix: t.prefix,
		Tier: tierapi.UnknownTier("the leader has not reported"), LocalStart: -1, LocalBytes: -1,
	}
	if p.Leader < 0 {
		d.Upload = ErrNoLeader.Error()
	}
	for _, broker := range p.Replicas {
		r, reported := t.replicas[broker][p.Partition]
		if !reported {
			r.Disk = tierapi.UnknownDisk(broker, "the broker has not reported")
		}
		d.Replicas = append(d.Replicas, r.Disk)
		if broker == p.Leader && r.Tier != nil {
			d.Tier, d.LocalStart, d.LocalBytes, d.UploadedUpTo = *r.Tier, r.Disk.LocalStart, r.Disk.LocalBytes, TimeOf(r.UpToMillis)
		}
	}
	return d
}

// TierSize is how a tiered partition is divided between its leader's disk and the tier. A number is -1 if it is unknown.
type TierSize struct {
	LocalStart  int64 `json:"localStartOffset"`
	LocalBytes  int64 `json:"localBytes"`
	TieredBytes int64 `json:"tieredBytes"`
}

// TierSizes returns the sizes of tiered topics, as an addition to another answer. They are missing without a warning if
// the user may not describe the cluster, or if the cluster is Apache Kafka.
func (c *Client) TierSizes(ctx context.Context, topics []string) map[model.TopicPartition]*TierSize {
	if len(topics) == 0 {
		return nil
	}
	d, err := c.DescribeTier(ctx, topics...)
	if err != nil {
		if !errors.Is(err, kerr.ClusterAuthorizationFailed) && !errors.Is(err, ErrNoTierRequest) {
			Lackf(c, "the sizes in tiered storage are missing: %v", err)
		}
		return nil
	}
	sizes := map[model.TopicPartition]*TierSize{}
	for i := range d.Partitions {
		p := &d.Partitions[i]
		sizes[model.TopicPartition(p.Partition)] = &TierSize{p.LocalStart, p.LocalBytes, p.TieredBytes}
	}
	return sizes
}
