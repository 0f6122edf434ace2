package moves

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/balancer"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/private"
)

// Move returns the reassignment as a move from the replicas that a cancel would restore.
func (r *Reassignment) Move() balancer.Move {
	return balancer.Move{Topic: r.Topic, Partition: r.Partition, Queued: r.Queued, Bytes: r.Bytes / int64(max(1, len(r.Adding))),
		From: slices.Concat(lists.Without(r.Target, r.Adding), r.Removing), To: r.Target}
}

// Start throttles moves to a rate (see Throttle) and hands them to the controller. They go on without this client, but the
// throttle stays until Mover.Await or ClearThrottle. It returns the moves that were accepted, and an error that names the others.
func Start(ctx context.Context, c *admin.Client, moves []balancer.Move, rate int64) (started []balancer.Move, err error) {
	if err = Throttle(ctx, c, moves, rate); err == nil {
		started, err = reassign(ctx, c, moves, startOrQueue)
	}
	if err != nil && rate > 0 {
		if clearFreshThrottle(ctx, c, moves) != nil {
			c.Warnf("a throttle may be left; kbroker reassign wait removes it")
		}
	}
	return started, err
}

// clearFreshThrottle is ClearThrottle for a throttle that may not have reached every broker yet.
func clearFreshThrottle(ctx context.Context, c *admin.Client, moves []balancer.Move) error {
	if err := admin.Sleep(ctx, pollInterval); err != nil {
		return err
	}
	return ClearThrottle(ctx, c, moves)
}

// Cancel returns moving partitions to their former replicas and lifts their throttle. It returns the moves that it
// cancelled, and an error that names those that the controller refused.
func Cancel(ctx context.Context, c *admin.Client, moves []balancer.Move) ([]balancer.Move, error) {
	cancelled, err := reassign(ctx, c, moves, cancelMove)
	if len(moves) == 0 {
		return cancelled, err
	}
	return cancelled, errors.Join(err, ClearThrottle(ctx, c, moves))
}

// An action returns what to ask of the controller for a move.
type action func(*balancer.Move) (target []int32, step private.MoveStep)

func startOrQueue(m *balancer.Move) ([]int32, private.MoveStep) {
	if m.Queued {
		return m.To, private.QueueMove
	}
	return m.To, private.StartMove
}

func startQueued(m *balancer.Move) ([]int32, private.MoveStep) { return m.To, private.StartQueuedMove }

func cancelMove(*balancer.Move) ([]int32, private.MoveStep) { return nil, private.StartMove }

// reassign sends one request for all moves, and returns those that the controller accepted.
func reassign(ctx context.Context, c *admin.Client, moves []balancer.Move, act action) ([]balancer.Move, error) {
	targets := map[model.TopicPartition][]int32{}
	steps := map[model.TopicPartition]private.MoveStep{}
	for _, m := range moves {
		targets[m.Key()], steps[m.Key()] = act(&m)
	}
	accepted, failed := []balancer.Move{}, admin.PartitionErrors{}
	refused, err := alterReassignments(ctx, c, targets, steps, false)
	if err != nil {
		return accepted, err
	}
	for _, m := range moves {
		switch err := refused[m.Key()]; {
		case err == nil:
			accepted = append(accepted, m)
		case !errors.Is(err, kerr.NoReassignmentInProgress): // it has ended or left the queue meanwhile
			failed.Add(m.Topic, m.Partition, err)
		}
	}
	if len(failed) > 0 {
		return accepted, refusalError{failed.AsError()}
	}
	return accepted, nil
}

// refusalError is the controller's answer for some partitions, as opposed to a request that has failed.
type refusalError struct{ error }

var errReplaced = errors.New("the move was cancelled or replaced")

const (
	// Polls begin at pollInterval and slow down to maxPollInterval, because each one lists every log of the cluster.
	pollInterval    = time.Second
	maxPollInterval = 10 * time.Second
	// maxOutage is how long Await goes on while its requests fail. A failover of the controller must not end it.
	maxOutage = 5 * time.Minute
)

// finishMoves checks the outcome and moves the leaderships.
func finishMoves(ctx context.Context, c *admin.Client, moves []balancer.Move) error {
	elect, missed, err := checkOutcome(ctx, c, moves)
	if err != nil {
		return err
	}
	_, err = ElectLeaders(ctx, c, kadm.ElectPreferredReplica, elect)
	return errors.Join(missed.AsError(), err)
}

// checkOutcome returns the ended moves that need an election, and those that have missed their target. It looks more than once, because
// brokers lag behind the controller.
func checkOutcome(ctx context.Context, c *admin.Client, moves []balancer.Move) (kadm.TopicsSet, admin.PartitionErrors, error) {
	for attempt := 0; ; attempt++ {
		placements, err := c.Placements(ctx)
		if err != nil {
			return nil, nil, err
		}
		elect, missed := kadm.TopicsSet{}, admin.PartitionErrors{}
		for _, m := range moves {
			switch p := findPlacement(placements, m.Key()); {
			case p == nil: // the topic was deleted
			case !slices.Equal(p.Replicas, m.To):
				missed.Add(m.Topic, m.Partition, errReplaced)
			case p.Leader != m.To[0]:
				elect.Add(m.Topic, m.Partition)
			}
		}
		if len(missed) == 0 || attempt == admin.LookupRetries {
			return elect, missed, nil
		}
		if err := admin.Sleep(ctx, pollInterval); err != nil {
			return nil, nil, err
		}
	}
}

// ElectLeaders holds elections in a set of partitions, and returns the names of those that got another leader. A preferred
// leader that is not in sync is a warning.
func ElectLeaders(ctx context.Context, c *admin.Client, how kadm.ElectLeadersHow, in kadm.TopicsSet) ([]string, error) {
	elected := []string{}
	if len(in) == 0 { // the request would mean all partitions
		return elected, nil
	}
	results, err := Elect(ctx, c, how, in)
	if err != nil {
		return nil, err
	}
	var absent []string
	failed := admin.PartitionErrors{}
	for _, t := range in.Sorted() {
		for _, p := range t.Partitions {
			switch err, ok := results[model.TopicPartition{Topic: t.Topic, Partition: p}]; {
			case !ok:
				failed.Add(t.Topic, p, admin.ErrNoController)
			case err == nil:
				elected = append(elected, admin.PartitionName(t.Topic, p))
			case errors.Is(err, kerr.PreferredLeaderNotAvailable):
				absent = append(absent, admin.PartitionName(t.Topic, p))
			case !errors.Is(err, kerr.ElectionNotNeeded):
				failed.Add(t.Topic, p, err)
			}
		}
	}
	if len(absent) > 0 {
		c.Warnf("the preferred leader of %s is down or not in sync, or it is demoted", admin.AbridgePartitions(absent))
	}
	return elected, failed.AsError()
}

// Elect returns the controller's answer for each partition, which is nil for a new leader. An empty set means every partition
// that needs an election.
func Elect(ctx context.Context, c *admin.Client, how kadm.ElectLeadersHow, in kadm.TopicsSet) (map[model.TopicPartition]error, error) {
	if len(in) == 0 {
		in = nil
	}
	results, err := c.Kadm.ElectLeaders(ctx, how, in)
	answers := map[model.TopicPartition]error{}
	for topic, partitions := range results {
		for n, r := range partitions {
			answers[model.TopicPartition{Topic: topic, Partition: n}] = admin.Refused("partition", r.Err, r.ErrMessage)
		}
	}
	return answers, err
}
