package permit

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

const (
	// linger lets the partitions whose tombstones become due together share one request.
	linger = 100 * time.Millisecond
	// maxPartitions bounds one request, and so the size of an entry in the metadata log.
	maxPartitions  = 2000
	requestTimeout = 10 * time.Second
)

// coordinatorTopics hold the offsets of groups and of share groups.
var coordinatorTopics = []string{model.GroupMetadataTopic, model.ShareGroupStateTopic}

// Controller takes a request to the active controller.
type Controller interface {
	Forward(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
}

// Options are the dependencies of an Issuer.
type Options struct {
	NodeID      int32
	BrokerEpoch func() int64
	// Applied returns the newest image whose roles and configs all logs have.
	Applied    func() *metadata.Image
	Controller Controller
	// AskGroups sends a request to the coordinators on a broker, which may be this one, and returns the offsets of the response.
	AskGroups func(ctx context.Context, broker int32, req *private.GroupHoldsRequest) ([]int64, error)
	Loops     *loop.Group
}

// Issuer asks the coordinators and the controller on behalf of all leaders of a broker. It is safe for concurrent use.
type Issuer struct {
	o    Options
	hint loop.Hint

	mu    sync.Mutex
	queue []*Leader
}

// attempt is one partition's way through the Issuer.
type attempt struct {
	leader *Leader
	facts  *Facts
	// below is the offset to permit. inquiry, if it is not nil, may raise it. groups are the patterns of the groups that it is about.
	below   int64
	inquiry *coord.Inquiry
	groups  []string
	written bool
	err     error
}

// NewIssuer returns an Issuer, which does nothing before Run.
func NewIssuer(o Options) *Issuer { return &Issuer{o: o, hint: loop.NewHint()} }

// NewLeader returns the state for a replica that leads in the given epoch.
func (s *Issuer) NewLeader(r Replica, leaderEpoch int32) *Leader {
	return &Leader{issuer: s, replica: r, epoch: leaderEpoch}
}

func (s *Issuer) add(l *Leader) {
	s.mu.Lock()
	s.queue = append(s.queue, l)
	s.mu.Unlock()
	s.hint.Wake()
}

// Run issues permits until ctx ends.
func (s *Issuer) Run(ctx context.Context) {
	for s.o.Loops.Sleep(ctx, loop.Forever, s.hint) && s.o.Loops.Sleep(ctx, linger, nil) {
		s.mu.Lock()
		queue := s.queue
		s.queue = nil
		s.mu.Unlock()
		lists.SortStableFunc(queue, func(a, b *Leader) int { return a.replica.ID().Compare(b.replica.ID()) })
		for batch := range slices.Chunk(queue, maxPartitions) {
			s.issue(ctx, batch)
		}
	}
}

// issue serves the partitions that need no coordinator first, so that one that is down does not delay them.
func (s *Issuer) issue(ctx context.Context, batch []*Leader) {
	img := s.o.Applied()
	isNewest := func() bool { return s.o.Applied() == img }
	requests := coordinatorRequests(img)
	var free, asking []*attempt
	for _, l := range batch {
		if !l.replica.Has(l) {
			continue
		}
		a := &attempt{leader: l, facts: l.replica.Facts(img, time.Now())}
		a.below, a.inquiry, a.groups = l.begin(a.facts, len(requests), isNewest)
		if a.inquiry == nil {
			free = append(free, a)
		} else {
			asking = append(asking, a)
		}
	}
	s.write(ctx, img, free)
	if len(asking) == 0 {
		return
	}
	err := s.askGroups(ctx, requests, asking)
	for _, a := range asking {
		a.below = max(a.below, a.leader.conclude(a.facts, a.inquiry))
		a.err = err
	}
	s.write(ctx, img, asking)
}

// coordinatorRequests returns a request without questions for each broker that leads a partition of the coordinators' topics. All are
// asked, because a pattern such as "search-*" may match a group on any of them. Partitions without a leader are under model.NoLeader.
func coordinatorRequests(img *metadata.Image) map[int32]*private.GroupHoldsRequest {
	requests := map[int32]*private.GroupHoldsRequest{}
	for _, name := range coordinatorTopics {
		topic := img.Topic(name)
		if topic == nil {
			continue
		}
		for i := range topic.Partitions {
			leader := topic.Partitions[i].Leader
			if requests[leader] == nil {
				requests[leader] = &private.GroupHoldsRequest{}
			}
			req := requests[leader]
			if name == model.GroupMetadataTopic {
				req.OffsetsPartitions = append(req.OffsetsPartitions, int32(i))
			} else {
				req.SharePartitions = append(req.SharePartitions, int32(i))
			}
		}
	}
	return requests
}

// questionsOf returns the inquiries of a batch, which is sorted by topic, in the same order.
func questionsOf(batch []*attempt) (questions []private.HoldQuestion) {
	for _, a := range batch {
		id := a.leader.replica.ID()
		if n := len(questions); n == 0 || questions[n-1].TopicID != id.Topic || !slices.Equal(questions[n-1].Groups, a.groups) {
			questions = append(questions, private.HoldQuestion{TopicID: id.Topic, Groups: a.groups})
		}
		q := &questions[len(questions)-1]
		q.Partitions = append(q.Partitions, private.HoldOffset{Partition: id.Partition, LeaderEpoch: a.leader.epoch, Offset: a.inquiry.Question()})
	}
	return questions
}

// askGroups passes the coordinators' answers to the inquiries. It stops at the first failure, because a permit needs all answers.
func (s *Issuer) askGroups(ctx context.Context, requests map[int32]*private.GroupHoldsRequest, batch []*attempt) error {
	if requests[model.NoLeader] != nil {
		return fmt.Errorf("a partition of %s or %s has no leader", model.GroupMetadataTopic, model.ShareGroupStateTopic)
	}
	questions := questionsOf(batch)
	for _, broker := range lists.SortedKeys(requests) {
		requests[broker].Questions = questions
		offsets, err := s.o.AskGroups(ctx, broker, requests[broker])
		if err == nil && len(offsets) != len(batch) {
			err = fmt.Errorf("the answer is not about the %d partitions that were asked about", len(batch))
		}
		if err != nil {
			return fmt.Errorf("the coordinators on broker %d cannot be asked: %w", broker, err)
		}
		for i, a := range batch {
			a.inquiry.Answer(offsets[i])
		}
	}
	return nil
}

// write sends the records that are worth writing to the controller, and ends the attempts.
func (s *Issuer) write(ctx context.Context, img *metadata.Image, batch []*attempt) {
	req := &private.ReleaseTombstonesRequest{BrokerID: s.o.NodeID, BrokerEpoch: s.o.BrokerEpoch()}
	var sent []*attempt
	for _, a := range batch {
		next, worthWriting := a.leader.record(a.facts, a.below)
		if !worthWriting {
			continue
		}
		sent = append(sent, a)
		id, topic := a.leader.replica.ID(), a.leader.replica.Name().Topic
		req.Partitions = append(req.Partitions, private.TombstoneRelease{
			TopicID: id.Topic, Partition: id.Partition, LeaderEpoch: next.LeaderEpoch, Basis: img.ReleaseBasis(topic, s.o.NodeID),
			Below: next.Below, ReleasedMs: next.ReleasedMs, ExposedMs: next.ExposedMs, Upcoming: next.Upcoming,
			RemoveBelow: next.RemoveBelow, ErasedBelow: next.ErasedBelow,
		})
	}
	codes, failure := s.forward(ctx, req)
	for i, a := range sent {
		err := failure
		if err == nil {
			err = kerr.ErrorForCode(codes[i])
		}
		a.written = err == nil
		if err != nil {
			a.err = fmt.Errorf("the controller has not recorded the removal: %w", err)
		}
	}
	for _, a := range batch {
		a.leader.end(a, time.Now())
	}
}

// forward returns an error code for each partition.
func (s *Issuer) forward(ctx context.Context, req *private.ReleaseTombstonesRequest) ([]int16, error) {
	if len(req.Partitions) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	answer, err := s.o.Controller.Forward(ctx, req)
	if err != nil {
		return nil, err
	}
	resp, ok := answer.(*private.ReleaseTombstonesResponse)
	if !ok || (resp.ErrorCode == 0 && len(resp.ErrorCodes) != len(req.Partitions)) {
		return nil, fmt.Errorf("the answer, a %T, does not fit the request", answer)
	}
	return resp.ErrorCodes, kerr.ErrorForCode(resp.ErrorCode)
}
