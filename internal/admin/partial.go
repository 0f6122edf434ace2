package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/loop"
)

// The helpers in this file make do with the brokers that are up (invariant 1).

// LookupRetries bounds the repeats of a lookup that went to a broker that is down.
const LookupRetries = 3

// retryCoordinatorLookup repeats a group request that failed because its coordinator was looked up at a broker that is
// down. The client does not retry that lookup, but it asks the next broker on each call.
func retryCoordinatorLookup[T any](
	ctx context.Context, request func(context.Context, ...string) (T, error), groups ...string,
) (T, error) {
	for attempt := 0; ; attempt++ {
		result, err := request(ctx, groups...)
		shards, ok := errors.AsType[*kadm.ShardErrors](err)
		if !ok || !shards.AllFailed || shards.Errs[0].Broker.Host != "" ||
			!errors.As(shards.Errs[0].Err, new(*net.OpError)) || attempt == LookupRetries {
			return result, err
		}
	}
}

// HalfOfDeadline bounds a request to several brokers, so that a silent one leaves time for the rest of the command.
func HalfOfDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		return context.WithTimeout(ctx, time.Until(deadline)/2)
	}
	return context.WithCancel(ctx)
}

// FailedShards splits the error of a request to several brokers. It returns the parts that failed, or else an error that
// concerns the whole request.
func FailedShards(err error) ([]kadm.ShardError, error) {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok {
		return shards.Errs, nil
	}
	return nil, err
}

// OffsetRanges returns the start and end offsets of topics. A partition whose leader does not answer has Err set.
func OffsetRanges(ctx context.Context, adm *kadm.Client, topics []string) (starts, ends kadm.ListedOffsets, err error) {
	ctx, cancel := HalfOfDeadline(ctx)
	defer cancel()
	var wg sync.WaitGroup
	var startErr error
	wg.Go(func() { starts, startErr = listWithRetries(ctx, adm.ListStartOffsets, topics) })
	ends, err = listWithRetries(ctx, adm.ListEndOffsets, topics)
	wg.Wait()
	return starts, ends, cmp.Or(err, startErr)
}

// newLeaderPause is the time between two listings while a new leader waits for the first fetch of its followers.
const newLeaderPause = 500 * time.Millisecond

// listWithRetries repeats a listing that came right after an election, or whose request for metadata went to a broker that is down. The
// client tries only one other broker, and while a second request is under way its turn may come to the same one again.
func listWithRetries(
	ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error), topics []string,
) (kadm.ListedOffsets, error) {
	for attempt := 0; ; attempt++ {
		listed, err := perPartition(list(ctx, topics...))
		early := false
		listed.Each(func(o kadm.ListedOffset) { early = early || errors.Is(o.Err, kerr.OffsetNotAvailable) })
		if !early && !errors.As(err, new(*net.OpError)) || attempt == LookupRetries || early && !loop.Sleep(ctx, newLeaderPause, nil) {
			return listed, err
		}
	}
}

// OffsetsAfter is OffsetRanges for the first offsets at or after a time.
func OffsetsAfter(ctx context.Context, adm *kadm.Client, at time.Time, topics []string) (kadm.ListedOffsets, error) {
	ctx, cancel := HalfOfDeadline(ctx)
	defer cancel()
	return listWithRetries(ctx, func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
		return adm.ListOffsetsAfterMilli(ctx, max(0, at.UnixMilli()), topics...) // negative times are special values
	}, topics)
}

// perPartition moves the failures of single brokers into the entries of the partitions that they lead.
func perPartition(listed kadm.ListedOffsets, err error) (kadm.ListedOffsets, error) {
	failed, err := FailedShards(err)
	for _, shard := range failed {
		req, ok := shard.Req.(*kmsg.ListOffsetsRequest)
		if !ok || errors.Is(shard.Err, context.Canceled) {
			return nil, shard.Err
		}
		reason := NoAnswer(shard.Broker, shard.Err)
		for _, t := range req.Topics {
			if listed[t.Topic] == nil {
				listed[t.Topic] = map[int32]kadm.ListedOffset{}
			}
			for _, p := range t.Partitions {
				listed[t.Topic][p.Partition] = kadm.ListedOffset{Topic: t.Topic, Partition: p.Partition, Offset: -1, Err: reason}
			}
		}
	}
	return listed, err
}

// ErrNoLeader is what NoAnswer returns for a partition without a leader.
var ErrNoLeader = errors.New("there is no leader")

// NoAnswer explains why a broker did not answer. The result does not wrap err, so that callers add no advice of their own.
func NoAnswer(b kadm.BrokerDetail, err error) error {
	switch {
	case errors.Is(err, kerr.LeaderNotAvailable):
		return ErrNoLeader
	case b.Host == "":
		return errors.New(err.Error())
	}
	return fmt.Errorf("broker %d at %s does not answer (%s)", b.NodeID, BrokerAddress(b), err.Error())
}

// BrokerAddress returns host:port.
func BrokerAddress(b kadm.BrokerDetail) string {
	return net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
}

// PartitionErrors collects the partitions that a result lacks, by reason.
type PartitionErrors map[string][]string

// Add files a partition under its reason. It ignores a nil reason.
func (g PartitionErrors) Add(topic string, partition int32, reason error) {
	if reason != nil {
		g[reason.Error()] = append(g[reason.Error()], PartitionName(topic, partition))
	}
}

// FailedOffsets returns the partitions whose offsets could not be listed.
func FailedOffsets(listed kadm.ListedOffsets) PartitionErrors {
	g := PartitionErrors{}
	for _, topic := range lists.SortedKeys(listed) {
		for _, p := range lists.SortedKeys(listed[topic]) {
			if p >= 0 { // kadm files an unknown topic under partition -1
				g.Add(topic, p, listed[topic][p].Err)
			}
		}
	}
	return g
}

// Abridge joins the first few names, so that a message stays one line when it concerns thousands of partitions.
func Abridge(names []string) string {
	if len(names) <= maxListed {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxListed], ", "), len(names)-maxListed)
}

// maxListed is how many names a message lists.
const maxListed = 10

// WarnMissing gives one warning for each reason. what is a plural noun.
func (c *Client) WarnMissing(what string, g PartitionErrors) {
	for _, reason := range lists.SortedKeys(g) {
		Lackf(c, "%s of %s are missing: %s", what, AbridgePartitions(g[reason]), reason)
	}
}

// WarnLeaderless warns that what, a plural noun, is missing for the partitions without a leader. If only is not empty, it
// selects the partition numbers.
func (c *Client) WarnLeaderless(what string, topics []kadm.TopicDetail, only ...int32) {
	g := PartitionErrors{}
	for _, t := range topics {
		for _, p := range t.Partitions.Sorted() {
			if p.Leader < 0 && (len(only) == 0 || slices.Contains(only, p.Partition)) {
				g.Add(t.Topic, p.Partition, ErrNoLeader)
			}
		}
	}
	c.WarnMissing(what, g)
}

// warnLeaderlessTopic is WarnLeaderless for a coordinator's topic, if the user may see that.
func (c *Client) warnLeaderlessTopic(ctx context.Context, what, topic string) {
	if !c.Rights.OnTopic(ctx, kadm.OpDescribe, topic) {
		return
	}
	if found, err := c.Kadm.ListTopicsWithInternal(ctx, topic); err == nil {
		c.WarnLeaderless(what, found.Sorted())
	}
}

// tolerateShards turns the failures of single brokers into warnings. It returns err if no broker answered.
func (c *Client) tolerateShards(what string, err error) error {
	shards, ok := errors.AsType[*kadm.ShardErrors](err)
	if !ok || shards.AllFailed {
		return err
	}
	for _, shard := range shards.Errs {
		Lackf(c, "%s may be missing: %v", what, NoAnswer(shard.Broker, shard.Err))
	}
	return nil
}

// AsError has one line for each reason. It is nil if there is none.
func (g PartitionErrors) AsError() error {
	var errs []error
	for _, reason := range lists.SortedKeys(g) {
		errs = append(errs, fmt.Errorf("%s: %s", AbridgePartitions(g[reason]), strings.TrimPrefix(reason, "partition: ")))
	}
	return errors.Join(errs...)
}
