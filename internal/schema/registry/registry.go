package registry

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/schema/state"
	"github.com/kbroker/kbroker/internal/security/authorizer"
	"github.com/kbroker/kbroker/protocol/private"
)

const (
	// readTimeout and changeTimeout outlast the election of a leader, and end before clients give up.
	readTimeout   = 10 * time.Second
	changeTimeout = 20 * time.Second
	// firstPause and longestPause space the attempts of a request.
	firstPause   = 5 * time.Millisecond
	longestPause = 500 * time.Millisecond
	// maxForwarded bounds the changes that a broker has under way. The leader makes one at a time.
	maxForwarded = 8
)

var schemasPartition = model.TopicPartition{Topic: model.SchemasTopic}

// Registry is the schema registry of one broker. It is safe for concurrent use.
type Registry struct {
	o     Options
	loops loop.Group
	rt    *coordinator.Runtime[*shard]

	tenure atomic.Pointer[tenure]
	// current is nil until the topic has been read to its end. published is notified when it changes.
	current   atomic.Pointer[snapshot]
	published loop.Broadcast
	failure   atomic.Pointer[failure]
	// stalled is notified when the follower has waited in vain for records below the high watermark.
	stalled loop.Broadcast
	// unparsable is what the last survey has found, or nil.
	unparsable atomic.Pointer[state.Problem]
	positions  sharedPosition
	empty      *state.State

	forwarding, writing, computing slots
	// spare is an id that the controller has given out and that no record has used. It needs the slot of writing.
	spare contextID

	mu struct {
		sync.Mutex
		// elected is what the runtime was told last, or nil. Each election has its own pointer.
		elected *Leader
	}
}

// tenure is a leader as the newest metadata have it. Its TopicID is zero without the topic.
type tenure struct {
	Leader
	began time.Time
	// over ends when the next tenure begins.
	over context.Context
	end  context.CancelFunc
}

// bound returns a context that also ends with the tenure. A leader that has vanished does not close its connections.
func (t *tenure) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(t.over, func() { cancel(errNewLeader) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

var (
	errNewLeader = fmt.Errorf("the leader of %s has changed", model.SchemasTopic)
	errNoLeader  = fmt.Errorf("%s has no leader", model.SchemasTopic)
)

// New returns a registry that answers once Run has been called.
func New(o Options) (*Registry, error) {
	r := &Registry{
		o: o, empty: state.NewBuilder().State(), positions: sharedPosition{turn: make(slots, 1)},
		forwarding: make(slots, maxForwarded), writing: make(slots, 1), computing: make(slots, max(2, runtime.GOMAXPROCS(0)/2)),
	}
	r.ImageChanged()
	var err error
	r.rt, err = coordinator.New(coordinator.Options[*shard]{
		Topic: model.SchemasTopic, Log: tailOfLog{o.Log}, Logger: o.Logger, Workers: 1,
		NewShard: func(int32, *coordinator.Timers) *shard { return &shard{log: o.Log} },
	})
	return r, err
}

// Run follows the topic and serves changes until ctx ends. It may be called once.
func (r *Registry) Run(ctx context.Context) error {
	r.loops.Go("schema follower", func() { r.follow(ctx) })
	r.loops.Go("schema repairs", func() { r.maintain(ctx) })
	r.loops.Go("schema stalls", func() { r.reportStalls(ctx) })
	r.loops.Go("schema survey", func() { r.survey(ctx) })
	defer r.loops.Wait()
	return r.rt.Run(ctx)
}

// ImageChanged must be called when the metadata of _schemas may have changed. It does not block.
func (r *Registry) ImageChanged() {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := &tenure{Leader: r.newestLeader(), began: time.Now()}
	previous := r.tenure.Load()
	if previous != nil && previous.Leader == next.Leader {
		return
	}
	next.over, next.end = context.WithCancel(context.Background())
	r.tenure.Store(next)
	if previous != nil {
		previous.end()
	}
}

func (r *Registry) newestLeader() Leader {
	if t := r.o.Image().Topic(model.SchemasTopic); t != nil && len(t.Partitions) > 0 {
		return Leader{TopicID: t.ID, ID: t.Partitions[0].Leader, Epoch: t.Partitions[0].LeaderEpoch}
	}
	return Leader{ID: model.NoLeader}
}

var operations = map[state.Permission]kmsg.ACLOperation{
	state.Describe: kmsg.ACLOperationDescribe, state.Write: kmsg.ACLOperationWrite, state.Delete: kmsg.ACLOperationDelete,
	state.AlterConfigs: kmsg.ACLOperationAlterConfigs, state.Alter: kmsg.ACLOperationAlter,
}

func (r *Registry) accessOf(who identity.Caller) state.Access {
	return func(p state.Permission, topic string, quiet bool) bool {
		action := authorizer.Action{
			Operation: operations[p], ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topic,
			API: private.KeySchemaRegistry, Quiet: quiet,
		}
		if topic == "" {
			action.ResourceType, action.ResourceName = kmsg.ACLResourceTypeCluster, authorizer.ClusterName
		}
		return r.o.Allowed(who, action)
	}
}

// slots is a counting lock whose wait ends with a context.
type slots chan struct{}

// hold calls fn while it has a slot.
func (s slots) hold(ctx context.Context, fn func() error) error {
	select {
	case s <- struct{}{}:
	case <-ctx.Done():
		return errBusy
	}
	defer func() { <-s }()
	return fn()
}

var errBusy = errors.New("too many requests are waiting")

// retry calls attempt until it succeeds, refuses with a *state.Error, or ctx ends. Then the error is state.Unavailable.
func (r *Registry) retry(ctx context.Context, attempt func(*tenure) error) error {
	var cause error
	for pause := firstPause; ; pause = loop.Backoff(pause, firstPause, longestPause) {
		t := r.tenure.Load()
		err := attempt(t)
		if _, refused := errors.AsType[*state.Error](err); err == nil || refused {
			return err
		}
		if cause == nil || ctx.Err() == nil {
			cause = err // the last attempt may have met only the deadline
		}
		if !r.loops.Sleep(ctx, pause, t.over.Done()) {
			return unavailable(cause)
		}
	}
}

func unavailable(cause error) error {
	reason := strings.TrimSuffix(fmt.Sprint(cause), ".")
	if reason == context.DeadlineExceeded.Error() { // a wrapped one names what it waited for
		reason = "the request timed out while it waited for " + model.SchemasTopic
	}
	return state.Errorf(state.Unavailable, "The schema registry cannot answer yet: %s. Try again, or run 'kbroker health'.", reason)
}

// errorOf returns the error in a response, or nil.
func errorOf(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err == nil || message == nil {
		return err
	}
	return &remoteError{*message, err}
}

// remoteError is an error code with the words of the node that has sent it.
type remoteError struct {
	message string
	code    error
}

func (e *remoteError) Error() string { return e.message }
func (e *remoteError) Unwrap() error { return e.code }
