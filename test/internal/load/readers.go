package load

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	idleGroup  = "load-idle"
	shareGroup = "load-share"
	// toleratedRepeats is how many records a share group may accept twice. Single ones occur on Apache Kafka alone when leaders
	// change. A lost state repeats far more.
	toleratedRepeats = 10
)

func (l *Load) startReaders(admin *kgo.Client) error {
	pause := 4 * l.options.Interval
	groups := map[string][]kgo.Opt{"load": nil}
	if l.options.ConsumerGroup {
		groups["load-consumer"] = []kgo.Opt{kgo.ServerSideBalancer()}
	}
	for name, opts := range groups {
		r := &groupReader{name: name}
		opts = append(opts, kgo.OnPartitionsLost(r.lose), kgo.OnPartitionsRevoked(r.lose))
		cl, err := l.client(append(opts, kgo.ConsumerGroup(name), kgo.ConsumeTopics(plainTopic), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll())...)
		if err != nil {
			return err
		}
		r.client = cl
		l.readers = append(l.readers, l.repeat("group "+name, &r.done, pause, r.round))
	}
	if !l.options.ShareGroup {
		return nil
	}
	err := l.shareFromStart(admin)
	if err != nil {
		return err
	}
	r := &shareReader{accepted: map[position]bool{}, mayRepeat: &l.shareMayRepeat}
	r.client, err = l.client(kgo.ShareGroup(shareGroup), kgo.ConsumeTopics(plainTopic),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) { r.refused.CompareAndSwap(false, !results.Ok()) }))
	if err == nil {
		l.readers = append(l.readers, l.repeat("group "+shareGroup, &r.done, pause, r.round))
	}
	return err
}

// poll returns the next records. The client recovers from every error by itself, but a truncated log is a failure.
func poll(ctx context.Context, cl *kgo.Client) (records []*kgo.Record, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	fetches := cl.PollFetches(ctx)
	for _, f := range fetches.Errors() {
		if errors.As(f.Err, new(*kgo.ErrDataLoss)) {
			return nil, f.Err
		}
	}
	for r := range fetches.RecordsAll() {
		if err := checkOffset(r); err != nil {
			return nil, err
		}
	}
	return fetches.Records(), nil
}

// groupReader is the only member of a group that commits offsets. done is the sum of the committed offsets.
type groupReader struct {
	client          *kgo.Client
	name            string
	done            atomic.Int64
	next, committed [partitions]int64
	// lost is set from the loss of a partition until its next record. A commit in between could follow the new assignment's
	// OffsetFetch, and the records that are rightly repeated would look like a rewind.
	lost [partitions]atomic.Bool
}

func (g *groupReader) lose(_ context.Context, _ *kgo.Client, lost map[string][]int32) {
	for _, p := range lost[plainTopic] {
		g.lost[p].Store(true)
	}
}

func (g *groupReader) round(ctx context.Context) error {
	defer g.client.AllowRebalance()
	records, err := poll(ctx, g.client)
	if err != nil {
		return err
	}
	for _, r := range records {
		if err := g.receive(r.Partition, r.Offset); err != nil {
			return err
		}
	}
	// Consumers ask for stable offsets. Without that, a new coordinator of Kafka answers from its high watermark, which may lag.
	stored, _ := kadm.NewClient(g.client).FetchOffsets(kadm.RequireStable(ctx), g.name) // the next round asks again
	for p, want := range g.committed {
		if o, _ := stored.Lookup(plainTopic, int32(p)); stored != nil && o.Err == nil && max(0, o.At) < want {
			return fmt.Errorf("the offset of partition %d went back from %d to %d", p, want, o.At)
		}
	}
	var last []*kgo.Record
	for p, next := range g.next {
		if next > g.committed[p] && !g.lost[p].Load() {
			last = append(last, &kgo.Record{Topic: plainTopic, Partition: int32(p), Offset: next - 1, LeaderEpoch: -1})
		}
	}
	if len(last) > 0 && g.client.CommitRecords(ctx, last...) == nil { // a member that has to join again is refused
		for _, r := range last {
			g.done.Add(r.Offset + 1 - g.committed[r.Partition])
			g.committed[r.Partition] = r.Offset + 1
		}
	}
	return nil
}

func (g *groupReader) receive(p int32, offset int64) error {
	switch {
	case offset < g.committed[p]:
		return fmt.Errorf("partition %d was rewound to %d after a commit of %d", p, offset, g.committed[p])
	case offset > g.next[p]:
		return fmt.Errorf("partition %d skips from %d to %d", p, g.next[p], offset)
	}
	g.next[p] = offset + 1
	g.lost[p].Store(false)
	return nil
}

// advanceIdleGroup checks the offset of a group without members and commits the next. A busy group would soon overwrite an offset
// that a new coordinator has lost.
func (l *Load) advanceIdleGroup() error {
	var stored kadm.OffsetResponses
	if l.idleOffset > 0 {
		if err := l.eventually(func() error {
			cl, err := NewClient(l.options.Client...) // an older client would keep asking a coordinator that is down
			if err != nil {
				return err
			}
			defer cl.Close()
			stored, err = kadm.NewClient(cl).FetchOffsets(kadm.RequireStable(l.ctx), idleGroup)
			return errors.Join(err, stored.Error())
		}); err != nil {
			return err
		}
	}
	if o, _ := stored.Lookup(plainTopic, 0); o.At != l.idleOffset {
		return fmt.Errorf("group %s has offset %d after a commit of %d", idleGroup, o.At, l.idleOffset)
	}
	l.idleOffset++
	var next kadm.Offsets
	next.AddOffset(plainTopic, 0, l.idleOffset, -1)
	return l.eventually(func() error { return l.admin.CommitAllOffsets(l.ctx, idleGroup, next) })
}

// shareFromStart makes the share group begin at the first record, and waits until every broker knows that.
func (l *Load) shareFromStart(cl *kgo.Client) error {
	const key, value = "share.auto.offset.reset", "earliest"
	altered, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: shareGroup,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: new(value)}},
	}}}).RequestWith(l.ctx, cl)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(altered.Resources[0].ErrorCode); err != nil {
		return err
	}
	return l.eventually(func() error {
		for _, b := range cl.DiscoveredBrokers() {
			resp, err := (&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: shareGroup, ConfigNames: []string{key},
			}}}).RequestWith(l.ctx, b)
			if err != nil || len(resp.Resources[0].Configs) == 0 || *resp.Resources[0].Configs[0].Value != value {
				return errors.Join(err, errors.New("a broker does not know the setting of the share group"))
			}
		}
		return nil
	})
}

// AllowShareRepeats lets the share group accept any number of records twice from now on. That is for a cluster of Apache Kafka alone
// whose leaders change dozens of times, where the single repeats add up.
func (l *Load) AllowShareRepeats() { l.shareMayRepeat.Store(true) }

type position struct {
	partition int32
	offset    int64
}

// shareReader is the only member of a share group. done is the number of different records that it has received.
type shareReader struct {
	client  *kgo.Client
	done    atomic.Int64
	refused atomic.Bool
	// accepted has every received record. The value tells whether a broker has confirmed its acknowledgement.
	accepted map[position]bool
	repeats  int
	// mayRepeat lifts toleratedRepeats.
	mayRepeat *atomic.Bool
}

func (s *shareReader) round(ctx context.Context) error {
	records, err := poll(ctx, s.client)
	if err != nil || len(records) == 0 {
		return err
	}
	s.refused.Store(false)
	s.client.MarkAcks(kgo.AckAccept, records...)
	confirmed := s.client.FlushAcks(ctx) == nil && !s.refused.Load()
	for _, r := range records {
		// The client may hand out a copy that it fetched ahead from a former leader, but that one cannot be acknowledged.
		if confirmed && s.accepted[position{r.Partition, r.Offset}] {
			if s.repeats++; s.repeats > toleratedRepeats && !s.mayRepeat.Load() {
				return fmt.Errorf("%d records were accepted twice, the last at offset %d of partition %d", s.repeats, r.Offset, r.Partition)
			}
		}
	}
	for _, r := range records {
		at := position{r.Partition, r.Offset}
		s.accepted[at] = s.accepted[at] || confirmed
	}
	s.done.Store(int64(len(s.accepted)))
	return nil
}
