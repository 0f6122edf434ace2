package handover

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

const (
	// statusTimeout bounds a request for a status, and seedTimeout one for a seed.
	statusTimeout = 3 * time.Second
	seedTimeout   = time.Minute
)

// offer is a status together with the seed that belongs to it. It is immutable.
type offer struct {
	Status
	seed []byte
}

func (o *offer) answer(req *private.HandoverRequest) *private.HandoverResponse {
	resp := &private.HandoverResponse{
		NodeID: o.ID, Stage: int8(o.Stage), Voters: o.Voters, LogEpoch: o.Log.Epoch, LogEndOffset: o.Log.EndOffset, Objection: o.Objection,
		Promised: o.Promised, Accepted: o.Accepted,
	}
	if req.WantSeed {
		resp.Seed = o.seed
	}
	return resp
}

// AnswerServing answers for a member of kbroker's quorum. Its committed image is the seed of a controller that comes late (handover.H3).
func AnswerServing(nodeID int32, img *metadata.Image, req *private.HandoverRequest) (resp *private.HandoverResponse, err error) {
	if !img.FromKafka() {
		return nil, fmt.Errorf("controller %d runs kbroker without the metadata of Apache Kafka: %w", nodeID, kerr.NotController)
	}
	o := offer{Status: Status{ID: nodeID, Stage: Serving}}
	if req.WantSeed {
		o.seed, err = quorum.EncodeImage(img)
	}
	return o.answer(req), err
}

// NewPool returns a pool whose connections a waiting controller accepts.
func NewPool(o peer.Options) *peer.Pool {
	o.ClientID, o.Negotiate, o.MaxAnswerBytes = private.HandoverClientID, true, math.MaxInt32
	return peer.NewPool(o)
}

// ask reads the offer of a controller. The error wraps peer.ErrUnsupported if that is Apache Kafka's.
func ask(ctx context.Context, pool *peer.Pool, address string, req private.HandoverRequest) (*offer, error) {
	timeout := statusTimeout
	if req.WantSeed {
		timeout = seedTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answer, err := pool.Do(ctx, address, &req)
	if err != nil {
		return nil, err
	}
	r := answer.(*private.HandoverResponse)
	if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
		if r.ErrorMessage != nil {
			err = fmt.Errorf("%s: %w", *r.ErrorMessage, err)
		}
		return nil, err
	}
	o := &offer{Status{ID: r.NodeID, Stage: Stage(r.Stage), Voters: r.Voters, Objection: r.Objection, Promised: r.Promised, Accepted: r.Accepted}, r.Seed}
	if o.Stage < Waiting || o.Stage > Serving || o.Accepted < 0 || o.Promised < o.Accepted || o.Promised > math.MaxInt32 {
		return nil, fmt.Errorf("controller %d has sent an impossible status: %+v", o.ID, o.Status)
	}
	o.Log.Epoch, o.Log.EndOffset = r.LogEpoch, r.LogEndOffset
	return o, nil
}

// checkRelease keeps a waiting controller of an earlier release out of the handover. Its seed would be below metadata.OldestServedLevel,
// where the running brokers cannot serve.
func checkRelease(ctx context.Context, pool *peer.Pool, address string) error {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	err := pool.CheckSupport(ctx, peer.AnyNode, address, metadata.FeatureKbrokerVersion, metadata.LatestLevel)
	if errors.Is(err, peer.ErrUnsupported) {
		return errors.New("it runs an earlier release of kbroker, and does not count for the majority until it is upgraded")
	}
	return err
}

// stateOf names the result of ask.
func stateOf(o *offer, err error) string {
	switch {
	case errors.Is(err, peer.ErrUnsupported):
		return private.ControllerKafka
	case err != nil:
		return private.ControllerDown
	}
	return [...]string{Waiting: private.ControllerWaiting, Sealed: private.ControllerSealed, Serving: private.ControllerKbroker}[o.Stage]
}

// Survey asks the voters at the same time and fills in their states. It takes three seconds at most. pool comes from NewPool.
func Survey(ctx context.Context, pool *peer.Pool, clusterID string, voters []private.HandoverController) {
	var wg sync.WaitGroup
	for i := range voters {
		wg.Go(func() {
			voters[i].State = stateOf(ask(ctx, pool, voters[i].Address, private.HandoverRequest{ClusterID: clusterID}))
		})
	}
	wg.Wait()
}
