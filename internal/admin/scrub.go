package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// ScrubOptions selects what Scrub verifies and how long it waits.
type ScrubOptions struct {
	// Topics and Brokers select all if they are empty.
	Topics  []string
	Brokers []int32
	// AcceptLoss gives up the damaged offsets that no replica has. It needs Topics.
	AcceptLoss bool
	// Timeout bounds each request, and the time for which a broker may stop answering.
	Timeout time.Duration
	// Wait bounds the wait for repairs whose first attempt has failed.
	Wait time.Duration
	// Progress gets the bytes of all brokers together. Its calls do not overlap. It may be nil.
	Progress func(checked, total int64)
}

// ScrubReport is the result of Scrub.
type ScrubReport struct {
	// Intact is set if every broker has finished and no damage is left.
	Intact   bool           `json:"intact"`
	Brokers  []BrokerScrub  `json:"brokers"`
	Findings []ScrubFinding `json:"findings"`
}

// BrokerScrub is the work of one broker.
type BrokerScrub struct {
	Broker int32 `json:"broker"`
	Logs   int32 `json:"logs"`
	Bytes  int64 `json:"bytes"`
	// Omitted counts the findings that the broker has left out. It lists unrepaired damage first.
	Omitted int32 `json:"omittedFindings,omitempty"`
	// Error says why the broker has not finished.
	Error string `json:"error,omitempty"`
}

// ScrubFinding is one damaged place of a replica.
type ScrubFinding struct {
	Broker    int32  `json:"broker"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// FirstOffset and LastOffset are inclusive. Both are -1 if no records are concerned.
	FirstOffset int64 `json:"firstOffset"`
	LastOffset  int64 `json:"lastOffset"`
	// State is "repaired", "waiting", "lost", "given up" or "unreadable".
	State    string `json:"state"`
	File     string `json:"file,omitempty"`
	Cause    string `json:"cause"`
	Obstacle string `json:"obstacle,omitempty"`
}

// Left reports whether the damage is still there.
func (f *ScrubFinding) Left() bool {
	return f.State != private.ScrubRepaired && f.State != private.ScrubGivenUp
}

// The pause between two questions to a broker doubles within these bounds, so that a small scrub ends quickly.
const (
	firstScrubPoll = 20 * time.Millisecond
	lastScrubPoll  = time.Second
)

// scrub is one call of Scrub.
type scrub struct {
	ScrubOptions
	request private.ScrubRequest
	pool    *peer.Pool
	// relay is the index of the broker that passes the request on to the controllers, or -1.
	relay int

	mu     sync.Mutex
	states []private.ScrubResponse // the last of each broker
}

// Scrub makes brokers verify their logs and repair what is damaged, and waits until they are done. A broker that cannot be asked is
// part of the report; only a refusal fails the call.
func (c *Client) Scrub(ctx context.Context, o ScrubOptions) (*ScrubReport, error) {
	s := &scrub{ScrubOptions: o, request: private.ScrubRequest{ID: rand.Int64(), AcceptLoss: o.AcceptLoss}}
	brokers, errs, err := s.prepare(ctx, c)
	if err != nil {
		return nil, err
	}
	s.pool, s.states = peer.NewPool(PeerOptions(c.Kgo)), make([]private.ScrubResponse, len(brokers))
	defer s.pool.Close()
	s.relay = slices.Index(errs, nil)
	if len(o.Brokers) > 0 {
		s.relay = -1
	}
	var wg sync.WaitGroup
	var asked []string
	for i, b := range brokers {
		if errs[i] == nil {
			asked = append(asked, b.Address)
			wg.Go(func() { errs[i] = s.follow(ctx, i, b.Address) })
		}
	}
	wg.Wait()
	if o.AcceptLoss {
		s.stopAcceptingLoss(ctx, asked)
	}
	for _, err := range errs {
		if errors.Is(err, kerr.ClusterAuthorizationFailed) || errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.PolicyViolation) {
			return nil, err
		}
	}
	return s.report(brokers, errs), ctx.Err()
}

// prepare resolves the topics and returns the selected brokers, each with the reason why it cannot be asked.
func (s *scrub) prepare(ctx context.Context, c *Client) (brokers []Broker, errs []error, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	if len(s.Topics) > 0 {
		topics, err := MustExist(ctx, c.Kadm, s.Topics...)
		if err != nil {
			return nil, nil, err
		}
		for _, t := range topics {
			s.request.TopicIDs = append(s.request.TopicIDs, t.ID)
		}
	}
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return nil, nil, err
	}
	if brokers, err = s.selectBrokers(cluster); err != nil {
		return nil, nil, err
	}
	errs = make([]error, len(brokers))
	for i, b := range brokers {
		if b.State != BrokerUp {
			errs[i] = fmt.Errorf("it is %s", b.State)
		}
	}
	return brokers, errs, nil
}

// selectBrokers leaves out the brokers that have no replica of the selected topics.
func (s *scrub) selectBrokers(cluster *Cluster) ([]Broker, error) {
	for _, id := range s.Brokers {
		if cluster.Broker(id) == nil {
			return nil, fmt.Errorf("the cluster has no broker %d", id)
		}
	}
	hosts := map[int32]bool{}
	for _, p := range cluster.Partitions {
		if slices.Contains(s.Topics, p.Topic) {
			for _, id := range p.Replicas {
				hosts[id] = true
			}
		}
	}
	return slices.DeleteFunc(cluster.Brokers, func(b Broker) bool {
		return len(s.Brokers) > 0 && !slices.Contains(s.Brokers, b.ID) || len(s.Topics) > 0 && !hosts[b.ID]
	}), nil
}

// follow repeats the request to one broker until it is done and its repairs have ended or Wait has passed.
func (s *scrub) follow(ctx context.Context, i int, address string) error {
	var answered, done time.Time
	for pause := firstScrubPoll; ; pause = loop.Backoff(pause, firstScrubPoll, lastScrubPoll) {
		state, err := s.ask(ctx, address, i == s.relay)
		switch {
		case errors.Is(err, peer.ErrUnsupported):
			return errors.New("it runs an earlier release, or Apache Kafka")
		case err != nil && answered.IsZero():
			return fmt.Errorf("it does not answer: %w", err)
		case err != nil && time.Since(answered) > s.Timeout:
			return fmt.Errorf("it has stopped answering: %w", err)
		case err != nil: // a broker that restarts begins again
		case state.ErrorCode != 0:
			return RefusedCode("scrub", state.ErrorCode, state.ErrorMessage)
		default:
			answered = time.Now()
			s.update(i, state)
			if state.Done && done.IsZero() {
				done = answered
			}
			waiting := slices.ContainsFunc(state.Findings, func(f private.ScrubFinding) bool { return f.State == private.ScrubWaiting })
			if state.Done && (!waiting || time.Since(done) >= s.Wait) {
				return nil
			}
		}
		if err := Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// stopAcceptingLoss keeps the brokers from giving up records that the report does not show. One that misses this stops when its scrub
// expires.
func (s *scrub) stopAcceptingLoss(ctx context.Context, addresses []string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastScrubPoll)
	defer cancel()
	s.request.AcceptLoss = false
	var wg sync.WaitGroup
	for _, address := range addresses {
		wg.Go(func() { _, _ = s.ask(ctx, address, false) })
	}
	wg.Wait()
}

func (s *scrub) ask(ctx context.Context, address string, relay bool) (*private.ScrubResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	own := s.request // sending sets the version
	own.Controllers = relay
	resp, err := s.pool.DoIfSupported(ctx, address, metadata.FeatureKbrokerVersion, metadata.OldestServedLevel, &own)
	if err != nil {
		return nil, err
	}
	return resp.(*private.ScrubResponse), nil
}

func (s *scrub) update(i int, state *private.ScrubResponse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.states[i] = *state
	var checked, total int64
	for j := range s.states {
		checked, total = checked+s.states[j].CheckedBytes, total+s.states[j].TotalBytes
	}
	if s.Progress != nil {
		s.Progress(checked, total)
	}
}

func (s *scrub) report(brokers []Broker, errs []error) *ScrubReport {
	r := &ScrubReport{Intact: true, Brokers: []BrokerScrub{}, Findings: []ScrubFinding{}}
	for i, b := range brokers {
		state := &s.states[i]
		work := BrokerScrub{Broker: b.ID, Logs: state.Logs, Bytes: state.CheckedBytes, Omitted: state.Omitted}
		if errs[i] != nil {
			work.Error, r.Intact = errs[i].Error(), false
		}
		r.Brokers = append(r.Brokers, work)
		for _, f := range state.Findings {
			found := ScrubFinding{Broker: b.ID, Topic: f.Topic, Partition: f.Partition, FirstOffset: f.From,
				LastOffset: max(f.From, f.To-1),
				State:      f.State, File: f.File, Cause: f.Cause, Obstacle: f.Obstacle}
			r.Findings, r.Intact = append(r.Findings, found), r.Intact && !found.Left()
		}
	}
	lists.SortStableFunc(r.Findings, func(a, b ScrubFinding) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.FirstOffset, b.FirstOffset))
	})
	return r
}
