package registration

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/replication/isr"
)

// Leader is a replica that proposes changes to its ISR. Its dynamic type must be comparable.
type Leader interface {
	PartitionID() model.PartitionID
	// ProposalAnswered applies the outcome of a proposal and reports whether it must be sent again.
	ProposalAnswered(*isr.Proposal, isr.Answer) (resend bool)
}

type proposal struct {
	leader Leader
	*isr.Proposal
}

// proposalQueue holds the newest unsent proposal of each leader.
type proposalQueue struct {
	hint loop.Hint
	mu   struct {
		sync.Mutex
		order  []Leader
		newest map[Leader]*isr.Proposal
	}
}

// add queues a proposal unless a newer one waits. Proposals may arrive in any order. The leader makes no other while its newest is
// unanswered, so losing that one would freeze the ISR.
func (q *proposalQueue) add(p proposal) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if queued := q.mu.newest[p.leader]; queued == nil {
		q.mu.order = append(q.mu.order, p.leader)
	} else if !p.NewerThan(queued) {
		return
	}
	q.mu.newest[p.leader] = p.Proposal
}

// maxProposals bounds a request. A broker that returns changes every ISR, and the controller decides nothing else during a request.
const maxProposals = 5000

// take removes the oldest proposals. It wakes the loop again if more are left.
func (q *proposalQueue) take() (batch []proposal) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, l := range q.mu.order[:min(len(q.mu.order), maxProposals)] {
		batch = append(batch, proposal{l, q.mu.newest[l]})
		delete(q.mu.newest, l)
	}
	if q.mu.order = q.mu.order[len(batch):]; len(q.mu.order) > 0 {
		q.hint.Wake()
	} else {
		q.mu.order, q.mu.newest = nil, map[Leader]*isr.Proposal{} // a map never shrinks
	}
	return batch
}

// ProposeISR queues a proposal for the controller, and ignores nil. It does not block.
func (c *Client) ProposeISR(l Leader, p *isr.Proposal) {
	if p != nil {
		c.proposals.add(proposal{l, p})
		c.proposals.hint.Wake()
	}
}

const (
	// alterPartitionVersion is the first that carries the broker epochs of the members.
	alterPartitionVersion = 3
	alterPartitionRetry   = 50 * time.Millisecond
)

func (c *Client) alterPartitionLoop(ctx context.Context) {
	for c.o.Loops.Sleep(ctx, loop.Forever, c.proposals.hint) {
		for c.sendProposals(ctx) && c.o.Loops.Sleep(ctx, alterPartitionRetry, nil) {
		}
	}
}

// sendProposals sends the queued proposals and reports whether any of them needs a retry.
func (c *Client) sendProposals(ctx context.Context) (retry bool) {
	batch := c.proposals.take()
	if len(batch) == 0 {
		return false
	}
	answers, err := c.alterPartition(ctx, batch)
	if err != nil {
		c.o.Logger.Debug("changes of in-sync replicas did not reach the controller", zap.Int("partitions", len(batch)), zap.Error(err))
	}
	for _, p := range batch {
		a, ok := answers[p.leader]
		if !ok {
			a.Err = cmp.Or(err, errNoAnswer)
		}
		if p.leader.ProposalAnswered(p.Proposal, a) {
			c.proposals.add(p)
			retry = true
		}
	}
	return retry
}

var errNoAnswer = errors.New("the controller's response does not mention the partition")

func (c *Client) alterPartition(ctx context.Context, batch []proposal) (map[Leader]isr.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, leaders := c.alterPartitionRequest(batch)
	resp, err := ask[*kmsg.AlterPartitionResponse](ctx, c, req)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, err
	}
	answers := map[Leader]isr.Answer{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if l := leaders[model.PartitionID{Topic: t.TopidID, Partition: p.Partition}]; l != nil {
				answers[l] = isr.Answer{Err: kerr.ErrorForCode(p.ErrorCode), LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, ISR: p.ISR}
			}
		}
	}
	return answers, nil
}

func (c *Client) alterPartitionRequest(batch []proposal) (*kmsg.AlterPartitionRequest, map[model.PartitionID]Leader) {
	req := kmsg.NewPtrAlterPartitionRequest()
	req.Version, req.BrokerID, req.BrokerEpoch = alterPartitionVersion, c.o.NodeID, c.Epoch()
	topics, leaders := map[model.UUID]int{}, map[model.PartitionID]Leader{}
	for _, p := range batch {
		id := p.leader.PartitionID()
		leaders[id] = p.leader
		rp := kmsg.NewAlterPartitionRequestTopicPartition()
		rp.Partition, rp.LeaderEpoch, rp.PartitionEpoch = id.Partition, p.LeaderEpoch, p.PartitionEpoch
		for _, m := range p.ISR {
			rp.NewEpochISR = append(rp.NewEpochISR, kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: m.Broker, BrokerEpoch: m.Epoch})
		}
		t := group(&req.Topics, topics, id.Topic)
		t.TopicID, t.Partitions = id.Topic, append(t.Partitions, rp)
	}
	return req, leaders
}

// group returns the element of a request's list that collects the entries with a key, and appends it on first use.
func group[K comparable, E any](list *[]E, index map[K]int, key K) *E {
	i, ok := index[key]
	if !ok {
		i = len(*list)
		index[key], *list = i, append(*list, *new(E))
	}
	return &(*list)[i]
}
