package txncoord

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
)

// Peers sends a request to another broker and returns its response. Safe for concurrent use.
type Peers interface {
	Do(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error)
}

// ClientOptions configures a Client. All fields but Batching are required.
type ClientOptions struct {
	NodeID int32
	// Local answers for the ids that this broker coordinates.
	Local   *Coordinator
	Leaders Leaders
	Peers   Peers
	// Timeout returns the time limit for one call of Join.
	Timeout func() time.Duration
	// Batching reports whether joins may share a request. That needs coordinators that work on the joins of a request at the same
	// time, which only kbroker's are known to do. Nil means no.
	Batching func() bool
}

// Client asks the coordinator of a transactional id, wherever it is, on behalf of the partitions and groups of this broker. Safe
// for concurrent use.
type Client struct {
	o      ClientOptions
	sender *joinSender
}

// NewClient returns a Client.
func NewClient(o ClientOptions) *Client {
	c := &Client{o: o, sender: newJoinSender(o.Peers)}
	if o.Local != nil { // New returns no coordinator with some of its errors.
		c.sender.loops.Scheduler = o.Local.o.Scheduler
	}
	return c
}

// Join is Coordinator.Join at the right broker. Errors wrap a *kerr.Error; a coordinator that is not reached is
// COORDINATOR_NOT_AVAILABLE.
func (c *Client) Join(ctx context.Context, m *Membership) []error {
	ctx, cancel := context.WithTimeout(ctx, c.o.Timeout())
	defer cancel()
	home := model.TopicPartition{Topic: model.TransactionStateTopic, Partition: c.o.Local.PartitionFor(m.TransactionalID)}
	switch broker, exists := c.o.Leaders.Leader(home); {
	case !exists || broker == model.NoLeader:
		c.logFailure(m, broker, kerr.LeaderNotAvailable)
		return sameForAll(m, fmt.Errorf("%s has no leader: %w", home, kerr.CoordinatorNotAvailable))
	case broker == c.o.NodeID:
		errs := make([]error, len(m.Partitions))
		for i, e := range c.o.Local.Join(ctx, m) {
			if e != nil {
				errs[i] = e
			}
		}
		return errs
	default:
		return c.joinRemote(ctx, broker, home.Partition, m)
	}
}

// logFailure logs why a coordinator could not be asked. The producer sees only a generic error and retries.
func (c *Client) logFailure(m *Membership, broker int32, err error) {
	c.o.Local.limitedLog.Warn("a transactional write is refused because its coordinator cannot be asked",
		zap.String("transactional_id", m.TransactionalID), zap.Int32("broker", broker), zap.Error(err))
}

func sameForAll(m *Membership, err error) []error {
	errs := make([]error, len(m.Partitions))
	for i := range errs {
		errs[i] = err
	}
	return errs
}

// joinRemote sends the membership to another broker as AddPartitionsToTxn version 4 or 5.
func (c *Client) joinRemote(ctx context.Context, broker, home int32, m *Membership) []error {
	route := joinRoute{broker: broker, home: home, version: addBatched}
	if m.EpochBump {
		route.version = addEpochBump
	}
	send := c.sender.sendAlone
	if c.o.Batching != nil && c.o.Batching() {
		send = c.sender.send
	}
	codes, err := send(ctx, route, m)
	if err != nil {
		c.logFailure(m, broker, err)
		return sameForAll(m, err)
	}
	errs := make([]error, len(m.Partitions))
	for i, tp := range m.Partitions {
		code, ok := codes[tp]
		if code == kerr.UnknownTopicOrPartition.Code || code == kerr.OperationNotAttempted.Code {
			code = kerr.CoordinatorNotAvailable.Code // the coordinator's metadata lags behind this broker's, so the producer must retry
		}
		errs[i] = kerr.ErrorForCode(code)
		if !ok {
			errs[i] = fmt.Errorf("the coordinator at broker %d said nothing about %s: %w", broker, tp, kerr.CoordinatorNotAvailable)
		}
	}
	return errs
}

func (m *Membership) transaction() kmsg.AddPartitionsToTxnRequestTransaction {
	t := kmsg.NewAddPartitionsToTxnRequestTransaction()
	t.TransactionalID, t.ProducerID, t.ProducerEpoch, t.VerifyOnly = m.TransactionalID, m.Producer.ID, m.Producer.Epoch, m.VerifyOnly
	at := map[string]int{}
	for _, tp := range m.Partitions {
		i, ok := at[tp.Topic]
		if !ok {
			i = len(t.Topics)
			at[tp.Topic] = i
			nt := kmsg.NewAddPartitionsToTxnRequestTransactionTopic()
			nt.Topic = tp.Topic
			t.Topics = append(t.Topics, nt)
		}
		t.Topics[i].Partitions = append(t.Topics[i].Partitions, tp.Partition)
	}
	return t
}
