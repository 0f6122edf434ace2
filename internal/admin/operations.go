package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/kbroker/kbroker/internal/base/operation"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// ErrNoTierRequest is the error about a broker that does not serve the Tier request.
var ErrNoTierRequest = errors.New("it runs Apache Kafka, or a release of kbroker before 0.8.0")

var errNoBrokerUp = errors.New("the cluster has no broker that serves clients")

// carrier is a private request that carries operations.
type carrier struct {
	// unsupported is the error about a broker that does not serve the request.
	unsupported error
	wrap        func(private.OperationRequest) kmsg.Request
}

var tierCarrier = carrier{
	unsupported: ErrNoTierRequest,
	wrap:        func(body private.OperationRequest) kmsg.Request { return &body },
}

// OperationBrokers sends operations to the brokers of a cluster. It is safe for concurrent use.
type OperationBrokers struct {
	carrier
	pool *peer.Pool
	// Up lists the brokers that clients can see, by id. It is not empty.
	Up kadm.BrokerDetails
}

// TierBrokers is OperationBrokers for the operations of tiered storage.
func (c *Client) TierBrokers(ctx context.Context) (*OperationBrokers, error) {
	return c.OperationBrokers(ctx, tierCarrier)
}

// OperationBrokers finds the brokers. The caller closes the result.
func (c *Client) OperationBrokers(ctx context.Context, by carrier) (*OperationBrokers, error) {
	up, err := c.Kadm.ListBrokers(ctx)
	if err != nil {
		return nil, err
	}
	if len(up) == 0 {
		return nil, errNoBrokerUp
	}
	return &OperationBrokers{carrier: by, pool: peer.NewPool(PeerOptions(c.Kgo)), Up: up}, nil
}

// Close closes the connections.
func (t *OperationBrokers) Close() { t.pool.Close() }

// Find returns a broker if it is up.
func (t *OperationBrokers) Find(id int32) (kadm.BrokerDetail, bool) {
	for _, b := range t.Up {
		if b.NodeID == id {
			return b, true
		}
	}
	return kadm.BrokerDetail{}, false
}

// AskOperation runs an operation on one broker. An error that the broker has answered with is a *Refusal.
func AskOperation[A, R any](
	ctx context.Context, t *OperationBrokers, b kadm.BrokerDetail, op operation.Name[A, R], arguments A,
) (result R, err error) {
	err = t.call(ctx, b, string(op), arguments, &result)
	return result, err
}

func (t *OperationBrokers) call(ctx context.Context, b kadm.BrokerDetail, op string, arguments, result any) (err error) {
	req := private.OperationRequest{Operation: op}
	if req.Arguments, err = json.Marshal(arguments); err != nil {
		return err
	}
	resp, err := t.pool.DoIfSupported(ctx, BrokerAddress(b), metadata.FeatureKbrokerVersion, metadata.OldestServedLevel, t.wrap(req))
	switch {
	case errors.Is(err, peer.ErrUnsupported):
		return fmt.Errorf("broker %d cannot be asked: %w", b.NodeID, t.unsupported)
	case errors.Is(ctx.Err(), context.Canceled):
		return ctx.Err()
	case err != nil:
		return NoAnswer(b, err)
	}
	answer := resp.(interface {
		Outcome() *private.OperationResponse
	}).Outcome()
	if err := RefusedCode(fmt.Sprintf("broker %d", b.NodeID), answer.ErrorCode, answer.ErrorMessage); err != nil {
		return err
	}
	if err := json.Unmarshal(answer.Result, result); err != nil {
		return fmt.Errorf("the answer of broker %d is malformed: %w", b.NodeID, err)
	}
	return nil
}

// PeerOptions connects and logs in as a client does. Private requests need it, because kgo sends only Kafka's.
func PeerOptions(cl *kgo.Client) peer.Options {
	o := peer.Options{Dial: cl.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error)),
		ClientID: cl.OptValue(kgo.ClientID).(string)}
	if logins := cl.OptValue(kgo.SASL).([]sasl.Mechanism); len(logins) > 0 {
		o.Login = logins[0]
	}
	return o
}
