package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/operation"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
	"github.com/kbroker/kbroker/protocol/private"
)

// ErrNoMirrors is in the chain of the error about a broker that does not serve the Mirror request.
var ErrNoMirrors = errors.New("it runs Apache Kafka, or a release of kbroker before 0.8.0")

// MirrorCarrier selects the Mirror request for Client.OperationBrokers.
var MirrorCarrier = carrier{
	unsupported: ErrNoMirrors,
	wrap: func(body private.OperationRequest) kmsg.Request {
		return &private.MirrorRequest{OperationRequest: body}
	},
}

// AskMirrorOnce runs an operation on the broker that syncs the mirrors.
func AskMirrorOnce[A, R any](ctx context.Context, c *Client, op operation.Name[A, R], arguments A) (result R, err error) {
	brokers, err := c.OperationBrokers(ctx, MirrorCarrier)
	if err != nil {
		return result, err
	}
	defer brokers.Close()
	err = c.whileServing(ctx, brokers.Up[0].NodeID, func(ctx context.Context) error {
		return brokers.call(ctx, brokers.Up[0], string(op), arguments, &result)
	})
	if r, refused := errors.AsType[*Refusal](err); refused && errors.Is(err, kerr.InvalidRequest) {
		r.Advice = r.Message // It is complete, and may have several lines.
	}
	return result, err
}

// whileServing cancels a long call when its broker has left the cluster. A host without power does not close its connections.
func (c *Client) whileServing(ctx context.Context, broker int32, call func(context.Context) error) error {
	const interval = 2 * time.Second
	gone := fmt.Errorf("broker %d has stopped before it answered", broker)
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel(nil)
	watching.Go(func() {
		for loop.Sleep(ctx, interval, nil) {
			limited, stop := context.WithTimeout(ctx, interval)
			up, err := c.Kadm.ListBrokers(limited)
			if stop(); err == nil && !slices.Contains(up.NodeIDs(), broker) {
				cancel(gone)
			}
		}
	})
	err := call(ctx)
	if err != nil && errors.Is(context.Cause(ctx), gone) {
		return gone
	}
	return err
}

// MirroredTopics returns the mirror of each mirrored topic, or nil if the cluster does not tell that soon. It only serves to explain
// a refusal, because the brokers protect those topics themselves.
func (c *Client) MirroredTopics(ctx context.Context) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	mirrors, _ := AskMirrorOnce(ctx, c, mirrorapi.Mirrored, struct{}{})
	return mirrors
}

// RefuseIfMirrored returns an error that names the mirror and the remedy if a topic is among the MirroredTopics.
func (c *Client) RefuseIfMirrored(ctx context.Context, topic string) error {
	if mirror := c.MirroredTopics(ctx)[topic]; mirror != "" {
		return errors.New(metadata.MirrorRefusal(mirror, topic, "takes no writes"))
	}
	return nil
}
