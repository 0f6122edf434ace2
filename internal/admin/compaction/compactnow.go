package compaction

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/protocol/private"
)

// compactTimeout bounds the answer of one broker, so that a silent one does not hide the others.
const compactTimeout = 5 * time.Second

const needsAlter = "compacting it needs the permission ALTER"

// Run is a forced compaction. It is all that Compact needs to go on.
type Run struct {
	Topic   string `json:"topic"`
	TopicID string `json:"topicId"`
	// UpTo has, by partition, the offset below which the replicas are to be compacted.
	UpTo map[int32]int64 `json:"upTo"`
	// Done is set once all Replicas are Compacted. Obstacles name the others.
	Done      bool              `json:"done"`
	Replicas  int               `json:"replicas"`
	Compacted int               `json:"compacted"`
	Obstacles []ErasureObstacle `json:"obstacles"`

	// KeepTombstones is set if only the overwritten and deleted values are to go.
	KeepTombstones bool `json:"-"`
	// removedBy has what the leaders have answered to CompactErased, by partition.
	removedBy map[int32]int64
}

// Plan returns a run up to the present ends of a topic, and the log starts. It changes nothing.
func Plan(ctx context.Context, c *admin.Client, topic string) (run *Run, starts kadm.ListedOffsets, err error) {
	run = &Run{Topic: topic, UpTo: map[int32]int64{}}
	meta, err := metadataOf(ctx, c, run)
	if err != nil {
		return nil, nil, err
	}
	starts, ends, err := admin.OffsetRanges(ctx, c.Kadm, []string{topic})
	failed := admin.PartitionErrors{}
	for _, p := range meta.Topics[0].Partitions {
		id := p.Partition
		if run.UpTo[id] = admin.OffsetOf(ends, topic, id); run.UpTo[id] < 0 || admin.OffsetOf(starts, topic, id) < 0 {
			failed.Add(topic, id, cmp.Or(ends[topic][id].Err, starts[topic][id].Err, admin.ErrNoLeader))
		}
	}
	return run, starts, cmp.Or(err, failed.AsError())
}

// CheckTopic fails if the topic is no longer the one for which the run was planned.
func (run *Run) CheckTopic(ctx context.Context, c *admin.Client) error {
	_, err := metadataOf(ctx, c, run)
	return err
}

// metadataOf bypasses the client's cache, which may lack a new replica. It ties the run to the topic's id.
func metadataOf(ctx context.Context, c *admin.Client, run *Run) (*kmsg.MetadataResponse, error) {
	meta, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &run.Topic}}}).RequestWith(ctx, c.Kgo)
	if err != nil || len(meta.Topics) != 1 {
		return nil, cmp.Or(err, admin.ErrNoLeader)
	}
	if denied := kerr.TopicAuthorizationFailed; meta.Topics[0].ErrorCode == denied.Code {
		return nil, admin.Refused("topic "+run.Topic, denied, needsAlter)
	}
	if err := admin.RefusedCode("topic "+run.Topic, meta.Topics[0].ErrorCode, nil); err != nil {
		return nil, err
	}
	id := model.UUID(meta.Topics[0].TopicID).String()
	if run.TopicID = cmp.Or(run.TopicID, id); run.TopicID != id {
		return nil, &admin.Refusal{Err: kerr.UnknownTopicOrPartition, Advice: fmt.Sprintf("topic %s was deleted and created again", run.Topic)}
	}
	return meta, nil
}

// Compact asks every replica to compact as far as the run says, and updates its progress. It does not wait. Repeat it until the run
// is done, since a broker that restarts forgets the request. A run without offsets only checks that the brokers would accept it.
func Compact(ctx context.Context, c *admin.Client, run *Run) error {
	return compact(ctx, c, run, nil, nil)
}

// CompactErased is Compact for an erasure, which removes values but hurries no tombstone. erasedBelow has, by partition, the offset after
// the last tombstone of an erased key. removedBy is when those tombstones will be gone. It is zero unless all their leaders have said so.
func CompactErased(ctx context.Context, c *admin.Client, run *Run, erasedBelow map[int32]int64) (removedBy time.Time, _ error) {
	err := compact(ctx, c, run, nil, func(t *private.CompactTarget) { t.ForErasure, t.ErasedBelow = true, erasedBelow[t.Partition] })
	var lastMs int64
	for p := range erasedBelow {
		if run.removedBy[p] == 0 {
			return time.Time{}, err
		}
		lastMs = max(lastMs, run.removedBy[p])
	}
	if err != nil || lastMs == 0 {
		return time.Time{}, err
	}
	return time.UnixMilli(lastMs).UTC().Truncate(time.Second), nil
}

// AnnounceErasure has the brokers of a topic write an erasure to their audit logs. Call it before the first tombstone, so that an
// erasure that is interrupted has a line too. It fails if no broker has accepted the request.
func AnnounceErasure(ctx context.Context, c *admin.Client, topic string, note private.ErasureNote) error {
	run := &Run{Topic: topic}
	if err := compact(ctx, c, run, &note, nil); err != nil || run.Compacted > 0 {
		return err
	}
	return fmt.Errorf("no broker of topic %s could write the erasure to its audit log: %v", topic, run.Obstacles)
}

// compact sends one round of requests. note and adapt may be nil.
func compact(ctx context.Context, c *admin.Client, run *Run, note *private.ErasureNote, adapt func(*private.CompactTarget)) error {
	meta, err := metadataOf(ctx, c, run)
	if err != nil {
		return err
	}
	targets := map[int32][]private.CompactTarget{}
	for _, p := range meta.Topics[0].Partitions {
		target := private.CompactTarget{Partition: p.Partition, UpTo: run.UpTo[p.Partition], ForErasure: run.KeepTombstones}
		if adapt != nil {
			adapt(&target)
		}
		for _, id := range p.Replicas {
			targets[id] = append(targets[id], target)
		}
	}
	links, ids := c.LookupBrokers(), lists.SortedKeys(targets)
	defer links.Close()
	answers, errs := make([][]private.CompactProgress, len(ids)), make([]error, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		wg.Go(func() { answers[i], errs[i] = askToCompact(ctx, links, meta, id, targets[id], note) })
	}
	wg.Wait()
	if err := ctx.Err(); err != nil {
		return err
	}
	run.Done, run.Replicas, run.Compacted, run.Obstacles = false, 0, 0, []ErasureObstacle{}
	run.removedBy = map[int32]int64{}
	for i, id := range ids {
		if err := run.add(id, targets[id], answers[i], errs[i]); err != nil {
			return err
		}
	}
	run.Done = len(run.Obstacles) == 0
	return nil
}

func askToCompact(
	ctx context.Context, links *admin.LookupBrokers, meta *kmsg.MetadataResponse, broker int32, targets []private.CompactTarget,
	note *private.ErasureNote,
) (all []private.CompactProgress, err error) {
	i := slices.IndexFunc(meta.Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == broker })
	if i < 0 {
		return nil, errors.New("it is down")
	}
	b := kadm.BrokerDetail{NodeID: broker, Host: meta.Brokers[i].Host, Port: meta.Brokers[i].Port}
	for part := range slices.Chunk(targets, private.MaxCompactPartitions) {
		limited, cancel := context.WithTimeout(ctx, compactTimeout)
		resp, err := links.Ask(limited, b, &private.CompactRequest{TopicID: meta.Topics[0].TopicID, Partitions: part, Erasure: note})
		if cancel(); err != nil {
			return nil, err
		}
		answer := resp.(*private.CompactResponse)
		if err := kerr.ErrorForCode(answer.ErrorCode); err != nil || len(answer.Replicas) != len(part) {
			return nil, cmp.Or(err, errors.New("its answer is incomplete"))
		}
		all = append(all, answer.Replicas...)
		note = nil // one audit line is enough
	}
	return all, nil
}

// add counts the answer of one broker. It returns an error if that refuses the run.
func (run *Run) add(broker int32, targets []private.CompactTarget, answers []private.CompactProgress, err error) error {
	switch run.Replicas += len(targets); {
	case errors.Is(err, peer.ErrUnsupported):
		return &admin.Refusal{Err: err, Advice: fmt.Sprintf("broker %d cannot compact on request, because it runs Apache Kafka or an earlier kbroker; "+
			"upgrade it, or lower the topic's max.compaction.lag.ms and segment.ms and then write a record to each partition", broker)}
	case errors.Is(err, kerr.PolicyViolation):
		return &admin.Refusal{Err: err, Advice: fmt.Sprintf("topic %s is not compacted, so a tombstone or a newer value removes nothing from it; "+
			"its records stay until retention deletes them (see kbroker config describe topic %[1]s retention.ms segment.ms), "+
			"or until kbroker record erase removes them. "+
			"Do not turn compaction on to erase a key: that also deletes all but the newest record of every other key", run.Topic)}
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return admin.Refused("topic "+run.Topic, err, needsAlter)
	case err != nil:
		run.Obstacles = append(run.Obstacles, ErasureObstacle{Kind: copies.KindBroker, Broker: broker, Partition: copies.None,
			What: "it cannot be asked to compact: " + err.Error(), Remedy: "bring it back, or move its replicas away"})
	}
	for i, a := range answers {
		if a.RemovedByMs > 0 {
			run.removedBy[targets[i].Partition] = a.RemovedByMs
		}
		if a.WaitsFor == "" {
			run.Compacted++
			continue
		}
		run.Obstacles = append(run.Obstacles, ErasureObstacle{Kind: copies.KindCompaction, Broker: broker, Partition: targets[i].Partition,
			What:   fmt.Sprintf("it is compacted up to offset %d of %d", a.CleanUpTo, targets[i].UpTo),
			Remedy: "it waits for " + a.WaitsFor, NeedsOperator: a.NeedsOperator})
	}
	return nil
}

// ErrNeedsOperator ends a wait that cannot succeed.
var ErrNeedsOperator = errors.New("the rest needs an operator")

// AwaitCopies repeats a step of a compaction or an erasure until it names no obstacle. It outlasts errors of the network and of
// elections, which it shows as obstacles, and ends when the cluster refuses or only an operator can help.
func AwaitCopies(ctx context.Context, step func(context.Context) ([]ErasureObstacle, error), show func([]ErasureObstacle)) error {
	for began := time.Now(); ; {
		obstacles, err := step(ctx)
		switch {
		case err == nil && len(obstacles) == 0, isFinal(err):
			return err
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			obstacles = []ErasureObstacle{{Kind: copies.KindBroker, Broker: copies.None, Partition: copies.None, What: err.Error(), Remedy: "trying again"}}
		case !slices.ContainsFunc(obstacles, func(o ErasureObstacle) bool { return !o.NeedsOperator }):
			return ErrNeedsOperator
		}
		show(obstacles)
		if err := admin.Sleep(ctx, min(max(time.Since(began)/5, 100*time.Millisecond), 5*time.Second)); err != nil {
			return err
		}
	}
}

func isFinal(err error) bool {
	final := []error{ErrNoErasure, ErrNoRecordErasure, peer.ErrUnsupported, kerr.PolicyViolation, kerr.UnknownTopicOrPartition,
		kerr.InvalidRequest, kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.SaslAuthenticationFailed}
	return slices.ContainsFunc(final, func(e error) bool { return errors.Is(err, e) })
}

// Await repeats Compact with AwaitCopies.
func Await(ctx context.Context, c *admin.Client, run *Run, show func([]ErasureObstacle)) error {
	return AwaitCopies(ctx, func(ctx context.Context) ([]ErasureObstacle, error) {
		err := Compact(ctx, c, run)
		return run.Obstacles, err
	}, show)
}
