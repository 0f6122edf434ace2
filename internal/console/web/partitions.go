package web

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/admin/placement"
)

// partitionChoice is the part of a request that says where its records go (web.W10).
type partitionChoice struct {
	// Partition takes all records, wherever their keys are.
	Partition *int32
	// IfUnclear applies to a key whose partition is in doubt. It is ask, origin, or a partitioner. If it is empty, as from a
	// script that cannot be asked, the console guesses and warns.
	IfUnclear string
}

// place sets the Partition of each record. Before, that is the partition of t in which the record has been, or placement.Unknown.
// It stays unknown for a record without a key, which may go anywhere. The caller holds a slot for reads.
func (c *call) place(ctx context.Context, t *kadm.TopicDetail, records []*kgo.Record, choice partitionChoice) error {
	if placement.Partitioners[choice.IfUnclear] == nil && !slices.Contains([]string{"", "ask", "origin"}, choice.IfUnclear) {
		return fmt.Errorf("ifUnclear is %q: want ask, origin, java, librdkafka or sarama", choice.IfUnclear)
	}
	if choice.Partition != nil && *choice.Partition < 0 {
		return fmt.Errorf("topic %s has no partition %d", t.Topic, *choice.Partition)
	}
	var keyed []*kgo.Record
	for _, r := range records {
		if _, exists := t.Partitions[r.Partition]; !exists {
			r.Partition = placement.Unknown
		}
		switch {
		case choice.Partition != nil:
			r.Partition = *choice.Partition
		case len(t.Partitions) <= 1:
			r.Partition = 0
		case r.Key != nil:
			keyed = append(keyed, r)
		}
	}
	if len(keyed) == 0 {
		return nil
	}
	gathered, isNewTopic := c.gatherEvidence(ctx, t, keyed)
	for i, evidence := range gathered {
		partition, doubt := evidence.Decide()
		switch {
		case doubt == "":
		case placement.Partitioners[choice.IfUnclear] != nil:
			partition = placement.Partitioners[choice.IfUnclear](keyed[i].Key, len(t.Partitions))
		case choice.IfUnclear == "origin" && evidence.Origin != placement.Unknown:
			partition = evidence.Origin
		case isNewTopic && evidence.Origin == placement.Unknown: // Somebody has to write the first keys.
			partition = placement.Java(keyed[i].Key, len(t.Partitions))
		case choice.IfUnclear == "":
			partition = evidence.Guess(placement.Java(keyed[i].Key, len(t.Partitions)))
			c.client.Warnf("partition %d is a guess: %s", partition, doubt)
		default:
			return failf(http.StatusConflict, "nothing was sent, because it is unclear where a key belongs in %s: %s. "+
				"Choose the client that writes to this topic, or a partition", t.Topic, doubt)
		}
		keyed[i].Partition = partition
	}
	return nil
}

// gatherEvidence looks the keys of records up, and compares the topic's newest keys with the known partitioners.
func (c *call) gatherEvidence(ctx context.Context, t *kadm.TopicDetail, records []*kgo.Record) (evidence []placement.Evidence, isNewTopic bool) {
	evidence = make([]placement.Evidence, len(records))
	unsearched := keys.ErrMayNotLookUp
	if slices.Contains(t.AuthorizedOperations, kadm.OpRead) {
		wanted := make([][]byte, len(records))
		for i, r := range records {
			wanted[i] = r.Key
		}
		sampling, cancel := context.WithTimeout(ctx, sideTimeout)
		defer cancel()
		sample, sampleErr := c.keyedTopic().Sample(sampling, t)
		looking, cancel := context.WithTimeout(ctx, sideTimeout)
		defer cancel()
		evidence, unsearched = c.keyedTopic().Evidence(looking, sample, wanted)
		unsearched = cmp.Or(unsearched, sampleErr)
		isNewTopic = unsearched == nil && sample.IsNewTopic()
	}
	for i, r := range records {
		evidence[i].Origin = r.Partition
		if unsearched != nil {
			evidence[i].Unsearched = explain(unsearched)
		}
	}
	return evidence, isNewTopic
}

// formerPartition returns the partition of the target in which a record of the source has been, or placement.Unknown.
func formerPartition(r *kgo.Record, source, target string) int32 {
	if source == target {
		return r.Partition
	}
	var origin placement.Origin
	for _, h := range r.Headers {
		origin.AddHeader([]byte(h.Key), h.Value)
	}
	return origin.PartitionIn(target)
}

// anyPartition returns one for records without a key. It has a leader if any has. The order of a map varies, so it is not always the same.
func anyPartition(t *kadm.TopicDetail) int32 {
	for _, p := range t.Partitions {
		if p.Leader >= 0 {
			return p.Partition
		}
	}
	return 0
}
