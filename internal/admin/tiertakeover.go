package admin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"golang.org/x/sync/errgroup"

	"github.com/kbroker/kbroker/internal/tier/tierapi"
)

// takeoverStepTime bounds a step that watches another cluster, or compares and uploads a part of a log.
const takeoverStepTime = time.Hour

// TierTakeoverOptions say what TakeOverTier does.
type TierTakeoverOptions struct {
	// Topics is empty for all tiered topics.
	Topics        []string
	Keep          tierapi.Keep
	Force, DryRun bool
	// Timeout bounds the requests that do not use the store.
	Timeout time.Duration
}

// TakenPartition is a partition whose tier was not its leader's, or could not be looked at.
type TakenPartition struct {
	tierapi.Partition
	tierapi.Standing
	// Error says why it is not taken over.
	Error string `json:"error,omitempty"`
}

// TakeOverTier gives the cluster the tiers of its topics. It can be repeated.
func (c *Client) TakeOverTier(ctx context.Context, o TierTakeoverOptions) ([]TakenPartition, error) {
	k := &tierCheck{TierCheckOptions: TierCheckOptions{Topics: o.Topics, Timeout: o.Timeout}}
	partitions, err := k.prepare(ctx, c)
	if err != nil {
		return nil, err
	}
	defer k.brokers.close()
	k.Timeout += takeoverStepTime
	taken := make([]TakenPartition, len(partitions))
	k.atLeaders(partitions, taken, func(leader kadm.BrokerDetail, p *TakenPartition) (err error) {
		p.Standing, err = tierStep(ctx, k, leader, tierapi.InspectStanding, p.Partition)
		return cmp.Or(err, p.Refusal(o.Keep))
	})
	takeover := tierapi.Takeover{Force: o.Force, DryRun: o.DryRun}
	for _, p := range taken {
		if p.Owner != "" && !slices.Contains(takeover.Owners, p.Owner) {
			takeover.Owners = append(takeover.Owners, p.Owner)
		}
	}
	if _, err := tierStep(ctx, k, k.spare, tierapi.BeginTakeover, takeover); err != nil {
		return nil, err
	}
	if !o.DryRun {
		k.atLeaders(partitions, taken, func(leader kadm.BrokerDetail, p *TakenPartition) (err error) {
			if p.Needed && p.Error == "" {
				p.Standing, err = tierStep(ctx, k, leader, tierapi.TakePartition, tierapi.TakeArguments{Partition: p.Partition, Keep: o.Keep})
			}
			return err
		})
		_, err = tierStep(ctx, k, k.spare, tierapi.EndTakeover, takeover)
	}
	return slices.DeleteFunc(taken, func(p TakenPartition) bool { return !p.Needed && p.Error == "" }), err
}

// atLeaders takes a step for each partition, and notes its error in the result with the same index.
func (k *tierCheck) atLeaders(partitions []TierPartition, results []TakenPartition, step func(kadm.BrokerDetail, *TakenPartition) error) {
	var group errgroup.Group
	group.SetLimit(tierChecksPerBroker * len(k.brokers.up))
	for i := range partitions {
		group.Go(func() error {
			result := &results[i]
			result.Partition = partitions[i].Partition
			if leader, up := k.brokers.find(partitions[i].Leader); !up {
				result.Error = "it has no leader; see kbroker health"
			} else if err := step(leader, result); err != nil {
				result.Error = err.Error()
			}
			return nil
		})
	}
	_ = group.Wait() // Each result keeps its own error.
}
