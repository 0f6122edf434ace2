package registry

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/schema/memory"
	"github.com/kbroker/kbroker/internal/schema/state"
	"github.com/kbroker/kbroker/protocol/private"
)

// Freshness says when a read may be answered from the state that this broker has. A read that fails is never answered so
// (registry.R3).
type Freshness int8

const (
	// Current is for answers that any change can outdate, such as lists. They always wait for the leader.
	Current Freshness = iota
	// Stable is for answers that only a deletion outdates. They wait briefly for the leader, so that running clients outlast its absence.
	Stable
	// Immutable is for the schema of an id or a GUID. It asks the leader only just after an election, as Stable does.
	Immutable
)

// stableTimeout is how long a Stable read waits for the leader.
const stableTimeout = time.Second

// Loaded returns the state that this broker has, however old, or nil.
func (r *Registry) Loaded() *state.State {
	if s := r.current.Load(); s != nil {
		return s.state
	}
	return nil
}

// Read calls fn once or more with the state as a caller may see it, and returns the error of the last call. The values of that
// call count. Its own errors are state.Unavailable and state.TooLarge.
func (r *Registry) Read(ctx context.Context, who identity.Caller, need Freshness, fn func(state.View) error) error {
	return r.read(ctx, r.accessOf(who), need, fn)
}

func (r *Registry) read(ctx context.Context, access state.Access, need Freshness, fn func(state.View) error) error {
	if need == Immutable && r.awaitsNewLeader() {
		need = Stable
	}
	var err error
	tried, timeout := r.Loaded(), readTimeout
	if need == Current {
		tried = nil
	}
	if tried != nil {
		err = r.view(ctx, tried, access, fn)
		if err == nil && need == Immutable {
			return nil
		}
		if err == nil {
			timeout = stableTimeout
		}
	}
	fresh, stale := r.sync(ctx, timeout)
	switch {
	case stale != nil && (tried == nil || err != nil):
		return stale
	case stale != nil || fresh == tried:
		return err
	}
	return r.view(ctx, fresh, access, fn)
}

// awaitsNewLeader reports whether the state is about to be compared with the log of a new leader, which may have other schemas.
// That ends after a while, so that a leader that cannot be reached does not slow down every read.
func (r *Registry) awaitsNewLeader() bool {
	if r.newestLeader() != r.tenure.Load().Leader {
		r.ImageChanged() // the notification may still be on its way
	}
	s, t := r.current.Load(), r.tenure.Load()
	return s != nil && s.epoch != t.Epoch && t.ID != model.NoLeader && time.Since(t.began) < readTimeout
}

// view calls fn with a state and this broker's settings, and again if it had to wait for memory.
func (r *Registry) view(ctx context.Context, s *state.State, access state.Access, fn func(state.View) error) error {
	own := &r.o.Config().SchemaRegistry
	v := state.View{State: s, Access: access, OpenIDs: !own.AuthorizeIDs, Level: own.Level, HighestDeleted: r.o.Image().HighestDeletedSchemaID}
	err := r.o.Memory.Do(ctx, func(account *memory.Account) error {
		v.Memory = account
		return fn(v)
	})
	switch {
	case errors.Is(err, memory.ErrExceeded):
		return state.Errorf(state.TooLarge, "The schema, with its references and the versions that it is compared with, is too large: %v.", err)
	case errors.Is(err, memory.ErrBusy):
		return unavailable(err)
	}
	return err
}

// Compute calls fn, which parses schemas. It leaves half of the CPUs to the broker.
func (r *Registry) Compute(ctx context.Context, fn func() error) error {
	err := r.computing.hold(ctx, fn)
	if _, refused := errors.AsType[*state.Error](err); err != nil && !refused {
		return unavailable(err)
	}
	return err
}

// sync returns a state that includes every change that was answered before the call.
func (r *Registry) sync(ctx context.Context, timeout time.Duration) (s *state.State, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err = r.retry(ctx, func(t *tenure) error {
		ctx, release := t.bound(ctx)
		defer release()
		at, err := r.positions.get(ctx, func() (position, error) { return r.askPosition(ctx, t) })
		if err != nil {
			return err
		}
		if at.topicID.IsZero() {
			s = r.empty
			return nil
		}
		reached, err := r.await(ctx, at)
		if err == nil {
			s = reached.state
		}
		return err
	})
	return s, err
}

// sharedPosition lets the reads that wait at the same time share one question to the leader.
type sharedPosition struct {
	turn  slots
	asked atomic.Uint64
	// answer belongs to the question with the number answered. Both need the turn.
	answered uint64
	answer   position
}

// get returns the answer to a question that began after the call did.
func (p *sharedPosition) get(ctx context.Context, ask func() (position, error)) (at position, err error) {
	earlier := p.asked.Load()
	err = p.turn.hold(ctx, func() error {
		if p.answered <= earlier {
			number := p.asked.Add(1)
			answer, err := ask()
			if err != nil {
				return err
			}
			p.answered, p.answer = number, answer
		}
		at = p.answer
		return nil
	})
	if errors.Is(err, errBusy) {
		err = fmt.Errorf("the leader of %s does not answer", model.SchemasTopic)
	}
	return at, err
}

// askPosition returns a position that includes every answered change. It is zero if the topic does not exist.
func (r *Registry) askPosition(ctx context.Context, t *tenure) (position, error) {
	switch {
	case t.TopicID.IsZero():
		return position{}, r.confirmNoTopic(ctx)
	case t.ID == model.NoLeader:
		return position{}, errNoLeader
	case !r.o.Image().Policy().PrivateMessages:
		end, err := r.o.Cluster.Offset(ctx, t.Leader, highWatermark) // the leader may know only Kafka's requests
		return position{t.TopicID, t.Epoch, end}, err
	case t.ID == r.o.NodeID:
		committed, _, err := r.leaderPositions(ctx)
		return committed, err
	}
	resp, err := r.o.Cluster.Ask(ctx, t.ID, &private.SchemaRegistryRequest{Kind: private.SchemaPosition})
	if err != nil {
		return position{}, fmt.Errorf("broker %d, the leader of %s: %w", t.ID, model.SchemasTopic, err)
	}
	return position{resp.TopicID, resp.LeaderEpoch, resp.Offset}, errorOf(resp.ErrorCode, resp.ErrorMessage)
}

// topicLost says what to do when the metadata know of schemas and their topic is missing, as during a restore.
const topicLost = "the cluster has given out schema ids, but topic _schemas does not exist. Restore it, or give its schemas up " +
	"with 'kbroker topic create _schemas --partitions 1 --config cleanup.policy=compact'"

// confirmNoTopic returns nil if the registry is really empty. Another broker may have created the topic a moment ago.
func (r *Registry) confirmNoTopic(ctx context.Context) error {
	if r.o.Image().Policy().PrivateMessages {
		resp, err := r.askController(ctx, &private.SchemaIDsRequest{})
		if err != nil {
			return err
		}
		if resp.HasTopic {
			return fmt.Errorf("this broker has not learned of %s", model.SchemasTopic)
		}
	}
	switch img := r.o.Image(); {
	case img.Topic(model.SchemasTopic) != nil:
		return errNewLeader
	case img.SchemaContexts() > 0:
		return state.Errorf(state.Unavailable, "The schema registry cannot answer: %s.", topicLost)
	}
	return nil
}
