package controlnet

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/netcause"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/protocol/private"
)

// sender is the origin of a request on its way to the controller.
type sender struct {
	identity.Caller
	// own marks this node's own requests, which travel without an envelope.
	own bool
}

// Local is the controller in this process. It refuses with kerr.NotController when it is not the active one.
type Local interface {
	Handle(ctx context.Context, who identity.Caller, req kmsg.Request) (kmsg.Response, error)
}

// RouterOptions is what a Router is made of.
type RouterOptions struct {
	NodeID    int32
	Directory *Directory
	// Local is nil on a node that is no controller.
	Local Local
	// Peers carries clients' requests and Own the broker's own, so that slow client requests cannot delay heartbeats.
	Peers, Own *peer.Pool
	// Timeout bounds a request that has no timeout of its own.
	Timeout func() time.Duration
	// Visible returns once this node knows the metadata up to an offset, or ctx ends.
	Visible func(ctx context.Context, offset int64) error
	// VisibleInKRaft is Visible for the log of Apache Kafka's controllers, below an end offset.
	VisibleInKRaft func(ctx context.Context, end int64) error
}

// Router carries requests to the active controller, wherever it is. It is safe for concurrent use.
type Router struct{ o RouterOptions }

// NewRouter returns a Router.
func NewRouter(o RouterOptions) *Router { return &Router{o} }

const (
	// firstPause and longestPause space attempts while there is no active controller or it does not answer.
	firstPause   = 5 * time.Millisecond
	longestPause = 200 * time.Millisecond
	// kafkaPause follows a refusal by a controller of Apache Kafka, which logs each as an error. A new leader ends it early.
	kafkaPause = 500 * time.Millisecond
	// visibleTimeout bounds the wait until this node has applied a change. The change is committed either way.
	visibleTimeout = 5 * time.Second
)

// Forward hands a client's request to the active controller and returns its answer. It tries again as long as the request may take:
// its own timeout, or Options.Timeout. Then the error wraps kerr.RequestTimedOut; errors of the controller come as they are.
func (r *Router) Forward(ctx context.Context, who identity.Caller, req kmsg.Request) (kmsg.Response, error) {
	who.Broker = r.o.NodeID
	return r.route(ctx, sender{Caller: who}, req)
}

// Send is Forward for this node's own requests. A remote controller authorizes them by the principal of the connection.
func (r *Router) Send(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return r.route(ctx, r.ownSender(), req)
}

func (r *Router) ownSender() sender {
	return sender{Caller: identity.Caller{Principal: identity.Anonymous(), Broker: r.o.NodeID}, own: true}
}

func (r *Router) route(ctx context.Context, who sender, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, r.timeoutOf(req), kerr.RequestTimedOut)
	defer cancel()
	pause := firstPause
	for {
		active, tenure := r.o.Directory.Active()
		resp, err := r.attempt(ctx, tenure, active, who, req)
		if err == nil || !retriable(err) {
			return resp, err
		}
		if errors.Is(err, peer.ErrOtherController) {
			r.tryOwnAddress(ctx, active)
		}
		if errors.Is(err, kerr.NotController) && r.o.Directory.KafkaAPIs() != nil {
			pause = kafkaPause
		}
		if !loop.Sleep(ctx, pause, tenure.Done()) {
			return nil, &unansweredError{ended: context.Cause(ctx), last: err, controller: active.ID}
		}
		pause = loop.Backoff(pause, firstPause, longestPause)
	}
}

// ownAddressTimeout is short, because the address may not be reachable. A slow connection is still opened, and a later attempt gets it.
const ownAddressTimeout = 100 * time.Millisecond

// tryOwnAddress follows an attempt that has reached another controller, as happens if several share a name. The controller's own address
// replaces that name if it works. Behind address translation it does not, and the next connection to the name may fare better.
func (r *Router) tryOwnAddress(ctx context.Context, active Active) {
	own := r.o.Directory.ownAddress(active.ID)
	if own == "" || own == active.Address {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, ownAddressTimeout)
	defer cancel()
	if _, err := r.o.Own.DoAt(ctx, active.ID, own, &kmsg.ApiVersionsRequest{}); err == nil {
		r.o.Directory.readdress(active, own)
	}
}

// unansweredError ends the attempts of a request. Health findings quote it, so its text gives only the cause.
type unansweredError struct {
	// ended is why there is no further attempt, and last is the error of the attempt at controller.
	ended, last error
	controller  int32
}

func (e *unansweredError) Error() string {
	cause := netcause.Of(e.last)
	if errors.Is(e.last, kerr.NotController) { // Kafka's general description of the code adds nothing to the reason before it.
		cause = strings.Replace(cause, ": "+kerr.NotController.Error(), " (NOT_CONTROLLER)", 1)
	} else {
		cause += fmt.Sprintf(" (controller %d was asked last)", e.controller)
	}
	return "no active controller has answered in time: " + cause
}

func (e *unansweredError) Unwrap() []error { return []error{e.ended, e.last} }

// timeoutOf returns how long a request may take. It leaves time for the answer to arrive before the client gives up.
func (r *Router) timeoutOf(req kmsg.Request) time.Duration {
	d := r.o.Timeout()
	if t, ok := req.(kmsg.TimeoutRequest); ok && t.Timeout() > 0 {
		d = min(d, time.Duration(t.Timeout())*time.Millisecond)
	}
	return d - min(d/10, 500*time.Millisecond)
}

// errNoLeader is why a request waits while the quorum has no leader.
var errNoLeader = fmt.Errorf("the metadata quorum has no leader: %w", kerr.NotController)

// errUnreachable is in the chain of errors of requests that brought no answer.
var errUnreachable = errors.New("the active controller does not answer")

// errDeposed is in the chain of errors of requests that another controller has to answer now.
var errDeposed = errors.New("it is no longer the active one")

// retriable reports whether another attempt can do better.
func retriable(err error) bool {
	return errors.Is(err, kerr.NotController) || errors.Is(err, errUnreachable) || errors.Is(err, errDeposed)
}

// attempt makes one attempt. It gives up when the controller is deposed, because a frozen controller does not close its connections.
func (r *Router) attempt(ctx, tenure context.Context, to Active, who sender, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(tenure, func() { cancel(errDeposed) })()
	resp, err := r.ask(ctx, to, who, req)
	if err != nil && errors.Is(context.Cause(ctx), errDeposed) {
		err = fmt.Errorf("controller %d: %w: %w", to.ID, errDeposed, err)
	}
	return resp, err
}

func (r *Router) ask(ctx context.Context, to Active, who sender, req kmsg.Request) (kmsg.Response, error) {
	switch {
	case to.ID == r.o.NodeID && r.o.Local != nil:
		return r.o.Local.Handle(ctx, who.Caller, req)
	case to.Address == "":
		return nil, errNoLeader
	case who.own:
		return r.sendOwn(ctx, to, req)
	}
	if apis := r.o.Directory.KafkaAPIs(); apis != nil {
		return r.forwardToKafka(ctx, apis, to, who, req)
	}
	return r.sendInEnvelope(ctx, to, who, req)
}

func send(ctx context.Context, by *peer.Pool, to Active, req kmsg.Request) (kmsg.Response, error) {
	resp, err := by.DoAt(ctx, to.ID, to.Address, req)
	if err != nil {
		return nil, fmt.Errorf("controller %d: %w: %w", to.ID, errUnreachable, err)
	}
	return resp, nil
}

func (r *Router) sendOwn(ctx context.Context, to Active, req kmsg.Request) (kmsg.Response, error) {
	resp, err := send(ctx, r.o.Own, to, req)
	if err == nil && codeOf(resp) == kerr.NotController.Code {
		return nil, fmt.Errorf("controller %d: %w", to.ID, kerr.NotController)
	}
	return resp, err
}

// ErrorOf returns the error in an answer to one of this node's own requests, nil when there is none.
func ErrorOf(resp kmsg.Response) error { return kerr.ErrorForCode(codeOf(resp)) }

// codeOf returns the error code of an answer to a broker's own request.
func codeOf(resp kmsg.Response) int16 {
	switch r := resp.(type) {
	case *kmsg.BrokerRegistrationResponse:
		return r.ErrorCode
	case *kmsg.BrokerHeartbeatResponse:
		return r.ErrorCode
	case *kmsg.AlterPartitionResponse:
		return r.ErrorCode
	case *kmsg.AllocateProducerIDsResponse:
		return r.ErrorCode
	case *private.ReleaseTombstonesResponse:
		return r.ErrorCode
	case *kmsg.UpdateRaftVoterResponse:
		return r.ErrorCode
	case *kmsg.AddRaftVoterResponse:
		return r.ErrorCode
	case *private.AlterMirrorResponse:
		return r.ErrorCode
	case *private.AlterErasedResponse:
		return r.ErrorCode
	case *private.RestoreMetadataResponse:
		return r.ErrorCode
	case *kmsg.RemoveRaftVoterResponse:
		return r.ErrorCode
	default:
		return 0
	}
}

// sendInEnvelope sends a client's request in an envelope, and waits until the change that it may have made is visible here.
func (r *Router) sendInEnvelope(ctx context.Context, to Active, who sender, req kmsg.Request) (kmsg.Response, error) {
	encoded := peer.AppendRequest(nil, req, 0, who.ClientID)
	if encoded == nil {
		return nil, peer.ErrOverlong
	}
	answer, err := send(ctx, r.o.Peers, to, private.Seal(encoded, who.Caller))
	if err != nil {
		return nil, err
	}
	e, ok := answer.(*kmsg.EnvelopeResponse)
	if !ok {
		return nil, fmt.Errorf("controller %d answered %T to an Envelope: %w", to.ID, answer, kerr.UnknownServerError)
	}
	if err := kerr.ErrorForCode(e.ErrorCode); err != nil {
		return nil, fmt.Errorf("controller %d: %w", to.ID, err)
	}
	resp := req.ResponseKind()
	resp.SetVersion(req.GetVersion())
	if err := peer.DecodeResponse(resp, e.ResponseData, req.IsFlexible()); err != nil {
		return nil, fmt.Errorf("controller %d: %w: %w", to.ID, kerr.UnknownServerError, err)
	}
	if offset := private.Offset(e); offset >= 0 {
		ctx, cancel := context.WithTimeout(ctx, visibleTimeout)
		defer cancel()
		_ = r.o.Visible(ctx, offset) // the change is committed; a client that does not see it yet retries
	}
	return resp, nil
}
