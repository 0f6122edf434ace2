package replication

import (
	"context"
	"math"
	"time"

	"github.com/kbroker/kbroker/protocol/record"
)

// A program that was written for an earlier release leaves out Options.Link, Assignment.Abilities and Assignment.Resumable, and may implement
// optional interfaces instead. This file finds those, and fills in the rest, so that no other file has to ask what a replica or a connection
// can do. The broker passes all three, and uses nothing here.

// complete fills in what the options leave out.
func (o *Options) complete() {
	if o.Link != nil {
		return
	}
	o.Link = func(broker int32) Link {
		p := o.Peers.Peer(broker)
		return orElse[Link](p, plainLink{p})
	}
}

// complete fills in what an assignment leaves out.
func (f *Fetchers) complete(a *Assignment) {
	if a.Resumable == nil && a.Verifiable != nil {
		a.Resumable = orElse[Resumable](a.Verifiable, forgetful{a.Verifiable})
	}
	if a.Abilities != nil {
		return
	}
	_, isOwner := a.Replica.(LogOwner)
	a.noOwner = !isOwner
	none := unable{f, a.Resumable}
	a.Abilities = partial{
		orElse[LogOwner](a.Replica, none), orElse[Admitter](a.Replica, none), orElse[ReadReplica](a.Replica, none),
		orElse[NewReplica](a.Replica, none), orElse[RestartObserver](a.Replica, none), orElse[limiter](a.Replica, none),
	}
}

// orElse returns v if it implements T, and otherwise the substitute.
func orElse[T any](v any, substitute T) T {
	if able, ok := v.(T); ok {
		return able
	}
	return substitute
}

type limiter interface{ CatchUpLimit() int64 }

// partial puts Abilities together from its parts.
type partial struct {
	LogOwner
	Admitter
	ReadReplica
	NewReplica
	RestartObserver
	limiter
}

// unable is the Abilities of a Follower that has none. It is the only user of its log.
type unable struct {
	m      *Fetchers
	stored Verifiable
}

func (unable) RunTruncation(fn func() error) error     { return fn() }
func (unable) RunTrim(fn func() error) error           { return fn() }
func (unable) Abandoned() bool                         { return true }
func (unable) ReplacesIfCompacted(int64) (int64, bool) { return 0, false }
func (unable) Replace(int32)                           {}
func (unable) HeardLogStart(int64) error               { return nil }
func (unable) DoubtLogStart(int64)                     {}
func (unable) SyncsAppends() bool                      { return false }
func (unable) SyncDue() bool                           { return false }
func (unable) RequestSync()                            {}
func (unable) AwaitSync(context.Context) error         { return nil }
func (unable) AdmitAppend(int) error                   { return nil }
func (unable) HasConsumers() bool                      { return false }
func (unable) AwaitsFirstSync() bool                   { return false }
func (unable) Restarted(error)                         {}
func (unable) CatchUpLimit() int64                     { return math.MaxInt64 }

// reservePoll is how often a verification tries to reserve a log that has no LogOwner.
const reservePoll = 100 * time.Millisecond

func (u unable) RunVerification(ctx context.Context, fn func(context.Context) error) error {
	for !u.stored.BeginRewrite() {
		if !u.m.loops.Sleep(ctx, reservePoll, nil) {
			return ctx.Err()
		}
	}
	defer u.stored.EndRewrite()
	return fn(ctx)
}

// forgetful is the Resumable for a Verifiable that is none.
type forgetful struct{ Verifiable }

func (forgetful) StoreVerification([]byte) error            { return nil }
func (forgetful) LoadVerification() ([]byte, error)         { return nil, nil }
func (forgetful) SaveValues([]record.Batch) (string, error) { return "", nil }
func (forgetful) IncarnationOn(int32) int64                 { return 0 }
func (forgetful) ReportComparison(_, _ int64, _ bool)       {}

// plainLink is the Link for a Peer that is none.
type plainLink struct{ Peer }

func (plainLink) ReleaseAnswer() {}
