package handover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/protocol/private"
)

const (
	// pollInterval spaces the requests to a controller that answers. redialInterval spaces those that need a new connection.
	pollInterval   = 25 * time.Millisecond
	redialInterval = 200 * time.Millisecond
)

// sighting is the result of one request to an address.
type sighting struct {
	address string
	offer   *offer
	err     error
}

// Run returns nil once the directory holds kbroker's metadata log. It waits for the other controllers until ctx ends. The caller
// holds the directory's lock and serves Answer on the controller's listener.
func (s *Successor) Run(ctx context.Context, o peer.Options) error {
	pool := NewPool(o)
	defer pool.Close()
	var watchers sync.WaitGroup
	defer watchers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sightings, seen := make(chan sighting), map[string]sighting{}
	for _, address := range s.addresses {
		watchers.Go(func() { s.watch(ctx, pool, address, sightings) })
	}
	s.log.Info("waiting until a majority of the controllers runs kbroker", zap.Int32s("voters", s.Status().Voters))
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case v := <-sightings:
			// This node asks itself too, so the first controller finds missing rights while Kafka's still have a majority.
			if errors.Is(v.err, kerr.ClusterAuthorizationFailed) && len(s.Status().Voters) > 1 {
				return fmt.Errorf("the controller at %s refuses this one: %w", v.address, v.err)
			}
			seen[v.address] = v
		}
		if done, err := s.advance(ctx, pool, seen); done || err != nil {
			return err
		}
	}
}

// watch polls one address, so that a silent host does not delay the others.
func (s *Successor) watch(ctx context.Context, pool *peer.Pool, address string, sightings chan<- sighting) {
	for logged := ""; ; {
		o, err := ask(ctx, pool, address, private.HandoverRequest{ClusterID: s.meta.ClusterID, FromVoter: true})
		if err == nil && o.Stage != Serving {
			if err = checkRelease(ctx, pool, address); err != nil {
				o = nil
			}
		}
		select {
		case sightings <- sighting{address, o, err}:
		case <-ctx.Done():
			return
		}
		if state := stateOf(o, err); state == private.ControllerDown {
			s.limitedLog.Warn("a controller cannot be reached", zap.String("address", address), zap.Error(err))
		} else if state != logged {
			logged = state
			s.log.Info("state of a controller", zap.String("address", address), zap.String("state", state))
		}
		pause := pollInterval
		if err != nil {
			pause = redialInterval
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// advance carries out every step that is possible now, and reports whether the last one was install.
func (s *Successor) advance(ctx context.Context, pool *peer.Pool, seen map[string]sighting) (done bool, err error) {
	var others []Status
	addressOf := map[int32]string{}
	for _, address := range s.addresses { // two addresses may lead to one controller
		if o := seen[address].offer; o != nil && o.ID != s.node.ID && addressOf[o.ID] == "" {
			others, addressOf[o.ID] = append(others, o.Status), address
		}
	}
	for !done && err == nil {
		own := s.offer.Load()
		st, seed := rules{}.next(own.Status, others), own.seed
		if st.action == wait || st.action == refuse && len(seen) < len(s.addresses) {
			break // a controller that was not asked yet may have a newer log
		}
		if address := addressOf[st.from.ID]; address != "" && slices.Contains([]action{accept, install}, st.action) {
			if seed = s.fetchSeed(ctx, pool, address, st.from); seed == nil {
				delete(seen, address)
				break
			}
		}
		done, err = st.action == install, s.carryOut(st, seed)
	}
	return done, err
}

// fetchSeed returns the seed that belongs to a status. It returns nil if the controller is gone or has another seed by now.
func (s *Successor) fetchSeed(ctx context.Context, pool *peer.Pool, address string, of Status) []byte {
	o, err := ask(ctx, pool, address, private.HandoverRequest{ClusterID: s.meta.ClusterID, FromVoter: true, WantSeed: true})
	if err == nil {
		_, err = quorum.DecodeImage(o.seed)
	}
	if err != nil {
		s.limitedLog.Warn("the metadata of another controller could not be copied; trying again", zap.String("address", address), zap.Error(err))
		return nil
	}
	if !o.hasSeedOf(of) {
		return nil
	}
	return o.seed
}
