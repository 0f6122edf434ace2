package registry

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/schema/state"
	"github.com/kbroker/kbroker/internal/security/auditlog"
	"github.com/kbroker/kbroker/protocol/private"
)

// outcome is the answer to a forwarded change.
type outcome struct {
	Result  state.Result `json:"result"`
	Refusal *state.Error `json:"refusal,omitempty"`
}

// Change makes a change through the leader and records it in the audit log. The error is a *state.Error. A schema that its subject
// has already is no change: it needs neither the leader nor the permission to write.
func (r *Registry) Change(ctx context.Context, who identity.Caller, c *state.Change) (state.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	if c.Action == state.RegisterSchema {
		found, err := r.registered(ctx, who, c)
		if err == nil {
			return found.Result(), nil
		}
		if state.CodeOf(err) == state.Unavailable {
			return state.Result{}, err
		}
	}
	result, err := r.change(ctx, who, c)
	r.audit(who, c, result, err)
	return result, err
}

// registered returns the version that answers a registration without a change.
func (r *Registry) registered(ctx context.Context, who identity.Caller, c *state.Change) (found *state.Version, err error) {
	access := r.accessOf(who)
	quietly := func(p state.Permission, topic string, _ bool) bool { return access(p, topic, true) } // the leader decides
	err = r.read(ctx, quietly, Stable, func(v state.View) error {
		return r.Compute(ctx, func() error {
			found, err = v.Lookup(ctx, c.Scope, c.Schema, c.Normalize, state.Live)
			if err == nil && (c.Schema.ID > 0 && c.Schema.ID != found.ID || c.Schema.Version > 0 && c.Schema.Version != found.Number) {
				return state.Errorf(state.SchemaNotFound, "The schema has another id or version.")
			}
			return err
		})
	})
	return found, err
}

func (r *Registry) change(ctx context.Context, who identity.Caller, c *state.Change) (result state.Result, err error) {
	if err := checkControllers(r.o.Image()); err != nil {
		return result, err
	}
	// A leader that has failed must be noticed before the change is sent, or its outcome would be unknown.
	known, err := r.sync(ctx, readTimeout)
	if err != nil {
		return result, err
	}
	var at position
	var unknown error
	err = r.retry(ctx, func(t *tenure) (err error) {
		if known == r.empty && t.TopicID.IsZero() {
			if result, err = r.prepareFirst(ctx, who, c); !errors.Is(err, errCreated) {
				return err
			}
			t = r.tenure.Load()
		}
		err = r.forwarding.hold(ctx, func() (err error) {
			result, at, err = r.send(ctx, t, who, c)
			return err
		})
		if state.CodeOf(err) == state.OutcomeUnknown && c.Repeatable() { // registry.R6
			unknown = err
			return errors.New(err.Error())
		}
		return err
	})
	if state.CodeOf(err) == state.Unavailable {
		err = cmp.Or(unknown, err)
	}
	if err == nil && !at.topicID.IsZero() {
		// Reads by id do not ask the leader, and the caller's next one may come to this broker.
		waiting, cancel := context.WithTimeout(ctx, stableTimeout)
		defer cancel()
		_, _ = r.await(waiting, at) // the change is committed either way
	}
	return result, err
}

var errCreated = errors.New("the topic is created")

// prepareFirst creates the topic and returns errCreated, unless an empty registry would refuse the change or write nothing.
func (r *Registry) prepareFirst(ctx context.Context, who identity.Caller, c *state.Change) (result state.Result, err error) {
	plan, err := r.plan(ctx, r.empty, r.accessOf(who), c)
	if err != nil {
		return result, err
	}
	if !plan.Writes() {
		_, result = plan.Finish(0)
		return result, nil
	}
	return result, cmp.Or(r.createTopic(ctx), errCreated)
}

// send makes one attempt at a change, as write does.
func (r *Registry) send(ctx context.Context, t *tenure, who identity.Caller, c *state.Change) (state.Result, position, error) {
	var out outcome
	switch t.ID {
	case model.NoLeader:
		return out.Result, position{}, errNoLeader
	case r.o.NodeID:
		return r.write(ctx, r.accessOf(who), c)
	}
	if c.Repeatable() {
		bound, release := t.bound(ctx)
		defer release()
		ctx = bound
	}
	encoded, err := state.Marshal(c)
	if err != nil {
		return out.Result, position{}, state.Errorf(state.BadRequest, "The request cannot be forwarded: %v.", err)
	}
	resp, err := r.o.Cluster.Ask(ctx, t.ID, &private.SchemaRegistryRequest{
		Kind: private.SchemaChange, PrincipalType: who.Principal.Type, PrincipalName: who.Principal.Name, Host: who.Host, Change: encoded,
		PrincipalGroups: who.Groups.Names(),
	})
	if err == nil {
		if err := errorOf(resp.ErrorCode, resp.ErrorMessage); err != nil {
			return out.Result, position{}, err
		}
		err = json.Unmarshal(resp.Outcome, &out)
	}
	switch {
	case err != nil:
		return out.Result, position{}, errUnknown(fmt.Errorf("broker %d, the leader of %s: %w", t.ID, model.SchemasTopic, err))
	case out.Refusal != nil:
		return out.Result, position{}, out.Refusal
	}
	return out.Result, position{resp.TopicID, resp.LeaderEpoch, resp.Offset}, nil
}

// forwardedTimeout ends before the broker that has forwarded a change gives up, so that it learns the outcome.
const forwardedTimeout = changeTimeout / 2

// Serve answers another broker that asks for a position or forwards a change. A change is authorized here, for its client.
func (r *Registry) Serve(ctx context.Context, req *private.SchemaRegistryRequest) *private.SchemaRegistryResponse {
	ctx, cancel := context.WithTimeout(ctx, forwardedTimeout)
	defer cancel()
	resp := &private.SchemaRegistryResponse{}
	var at position
	var err error
	switch req.Kind {
	case private.SchemaPosition:
		at, _, err = r.leaderPositions(ctx)
	case private.SchemaChange:
		resp.Outcome, at, err = r.serveChange(ctx, req)
	default:
		err = fmt.Errorf("broker %d does not know requests of kind %d", r.o.NodeID, req.Kind)
	}
	if err != nil {
		return &private.SchemaRegistryResponse{ErrorCode: kerr.CoordinatorNotAvailable.Code, ErrorMessage: new(err.Error())}
	}
	resp.TopicID, resp.LeaderEpoch, resp.Offset = at.topicID, at.epoch, at.offset
	return resp
}

func (r *Registry) serveChange(ctx context.Context, req *private.SchemaRegistryRequest) (encoded []byte, at position, err error) {
	var c state.Change
	if err := json.Unmarshal(req.Change, &c); err != nil {
		return nil, at, fmt.Errorf("the change cannot be read: %w", err)
	}
	who := identity.Caller{
		Principal: identity.Principal{Type: req.PrincipalType, Name: req.PrincipalName}, Host: req.Host,
		Listener: config.SchemaRegistryListener, Broker: -1,
	}
	if who.Groups, err = identity.NewGroups(req.PrincipalGroups); err != nil {
		return nil, at, err
	}
	var out outcome
	out.Result, at, err = r.write(ctx, r.accessOf(who), &c)
	if err != nil && !errors.As(err, &out.Refusal) {
		return nil, at, err
	}
	encoded, err = state.Marshal(out)
	return encoded, at, err
}

// audit records a change without the text of its schema, which the id leads to.
func (r *Registry) audit(who identity.Caller, c *state.Change, result state.Result, err error) {
	e := auditlog.Event{
		Kind: auditlog.Change, Action: string(c.Action), Caller: who, Outcome: auditlog.Success,
		ResourceType: "subject", Resource: cmp.Or(result.Subject, c.Scope), Details: auditlog.Details{},
	}
	if state.TopicOf(e.Resource) == "" {
		e.ResourceType, e.Resource = "context", state.ContextOf(e.Resource)
	}
	detail := func(present bool, name string, value any) {
		if present {
			e.Details[name] = value
		}
	}
	detail(result.ID != 0, "id", result.ID)
	detail(len(result.Versions) > 0, "versions", result.Versions)
	detail(len(result.Versions) == 0 && c.Version != 0, "versions", []int32{c.Version})
	detail(c.Permanent, "permanent", true)
	detail(c.Force, "force", true)
	detail(c.Mode != "", "mode", c.Mode)
	detail(c.Config != nil, "config", c.Config.WithoutContracts())
	if err != nil {
		e.Outcome, e.Reason = auditlog.Failure, err.Error()
	}
	if code := state.CodeOf(err); code == state.Forbidden {
		e.Outcome = auditlog.Denied
	} else if code == state.OutcomeUnknown {
		e.Outcome = auditlog.Unknown
	}
	r.o.AuditLog.Record(e)
}
