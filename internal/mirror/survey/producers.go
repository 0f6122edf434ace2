package survey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/mirror/plan"
)

const (
	// maxProducers bounds the memory of a search. A producer counts once for each of its topics.
	maxProducers = 500_000
	// producerRequests is the number of DescribeProducers requests in flight. Each asks for a single partition, because a
	// partition that Flink writes to can have 300,000 producers, which make a response of 11 MB.
	producerRequests      = 8
	producerIDsPerRequest = 50_000
)

var errTooManyProducers = fmt.Errorf("the search ends after %d producers; name fewer topics", maxProducers)

// TransactionalProducers finds out who has written to the topics of a snapshot in transactions. A coordinator knows only the topics
// of open transactions. So this asks the partitions for their producer ids, and then the coordinators for the names of those.
func (c *Client) TransactionalProducers(ctx context.Context, s *plan.Snapshot) plan.Producers {
	search := newProducerSearch()
	half, cancel := admin.HalfOfDeadline(ctx)
	defer cancel()
	c.describeProducers(half, s, search)
	found := search.found
	if len(found.ByID) == 0 {
		return found
	}
	// ListTransactions leaves an id out without an error in each of these cases.
	found.WhyUnnamed = "the mirror's user lacks DESCRIBE on their transactional ids, the ids have expired, or their coordinator is down"
	if err := c.nameProducers(ctx, found.ByID); err != nil {
		found.WhyUnnamed = reasonOf(err)
	}
	return found
}

func (c *Client) describeProducers(ctx context.Context, s *plan.Snapshot, search *producerSearch) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	topics, err := c.admin.Kadm.ListTopicsWithInternal(ctx)
	if err = cmp.Or(err, c.requireAPI(ctx, kmsg.DescribeProducers, "2.8")); err != nil {
		stop(err)
	}
	for name, t := range s.Topics {
		if len(t.Ends) == 0 {
			search.fail(name, errors.New("the source does not show the partitions"))
		}
	}
	partitions := make(chan model.TopicPartition)
	var asking sync.WaitGroup
	for range producerRequests {
		asking.Go(func() {
			for tp := range partitions {
				producers, err := c.producersAtLeader(ctx, topics, tp)
				if err != nil {
					search.fail(tp.Topic, cmp.Or(context.Cause(ctx), err))
				} else if !search.add(tp.Topic, producers) {
					stop(errTooManyProducers)
				}
			}
		})
	}
	for _, tp := range writtenPartitions(s) {
		partitions <- tp
	}
	close(partitions)
	asking.Wait()
}

// writtenPartitions begins with partition 0 of every topic, so that a search which runs out of time has seen most jobs.
func writtenPartitions(s *plan.Snapshot) (partitions []model.TopicPartition) {
	for tp, end := range s.Ends() {
		if end != 0 {
			partitions = append(partitions, tp)
		}
	}
	lists.SortStableFunc(partitions, func(a, b model.TopicPartition) int { return cmp.Compare(a.Partition, b.Partition) })
	return partitions
}

func (c *Client) producersAtLeader(ctx context.Context, topics kadm.TopicDetails, tp model.TopicPartition) ([]admin.Producer, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	p, shown := topics[tp.Topic].Partitions[tp.Partition]
	if !shown || p.Leader < 0 {
		return nil, errors.New("a partition has no leader in the source")
	}
	return c.admin.Producers(ctx, tp, c.admin.Kgo.Broker(int(p.Leader)))
}

// nameProducers fills in the transactional ids. If a coordinator fails, it still takes the ids of the others.
func (c *Client) nameProducers(ctx context.Context, producers map[int64]*plan.Producer) (failure error) {
	if err := c.requireAPI(ctx, kmsg.ListTransactions, "3.0"); err != nil {
		return err
	}
	for ids := range slices.Chunk(lists.SortedKeys(producers), producerIDsPerRequest) {
		listed, err := c.admin.Kadm.ListTransactions(ctx, ids, nil)
		if err != nil {
			failure = cmp.Or(ctx.Err(), err)
		}
		for _, t := range listed {
			if p := producers[t.ProducerID]; p != nil {
				p.TransactionalID = fmt.Sprintf("%.250s", t.TxnID)
			}
		}
	}
	return failure
}

// requireAPI returns an error if a broker of the source says that it does not serve a request. If that broker is silent, the
// request is still worth sending to the others.
func (c *Client) requireAPI(ctx context.Context, key kmsg.Key, firstRelease string) error {
	versions, err := c.admin.APIVersions(ctx, c.admin.Kgo)
	if err == nil && !admin.Serves(versions, key) {
		return fmt.Errorf("the source does not serve %s, which came with Kafka %s", key.Name(), firstRelease)
	}
	return nil
}

// reasonOf leaves the name of the partition out, so that topics with the same trouble are reported together.
func reasonOf(err error) string {
	refusal, refused := errors.AsType[*kerr.Error](err)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return "the time ran out; raise --timeout, or name fewer topics"
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return ErrPermission.Error() + " READ"
	case refused:
		return "the source answers " + refusal.Message
	}
	return err.Error()
}

// producerSearch collects the answers of the partitions. Its methods are safe for concurrent use.
type producerSearch struct {
	mu    sync.Mutex
	found plan.Producers
	// room is what is left of maxProducers.
	room int
}

func newProducerSearch() *producerSearch {
	return &producerSearch{found: plan.Producers{ByID: map[int64]*plan.Producer{}, Unread: map[string]string{}}, room: maxProducers}
}

func (s *producerSearch) fail(topic string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.found.Unread[topic] = reasonOf(err)
}

// add takes the transactional producers of a partition, and reports whether there was room for all of them.
func (s *producerSearch) add(topic string, producers []admin.Producer) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, state := range producers {
		// A producer gets a coordinator epoch with its first transaction marker, so one that is only idempotent never has any.
		open := state.CurrentTxnStartOffset >= 0
		if !open && state.CoordinatorEpoch < 0 {
			continue
		}
		p := s.found.ByID[state.ProducerID]
		if p == nil {
			p = &plan.Producer{LastWriteMs: state.LastTimestamp}
		}
		if at, known := slices.BinarySearch(p.Topics, topic); !known {
			if s.room == 0 {
				s.found.Unread[topic] = errTooManyProducers.Error()
				return false
			}
			s.room--
			p.Topics = slices.Insert(p.Topics, at, topic)
			s.found.ByID[state.ProducerID] = p
		}
		p.LastWriteMs = max(p.LastWriteMs, state.LastTimestamp)
		p.Open = p.Open || open
	}
	return true
}
