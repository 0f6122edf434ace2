package replication

import (
	"context"
	"math"
)

// SoleUser is the Abilities of a replica whose log has no other jobs, no consumers and no syncs.
type SoleUser struct{}

func (SoleUser) RunTruncation(fn func() error) error     { return fn() }
func (SoleUser) RunTrim(fn func() error) error           { return fn() }
func (SoleUser) Abandoned() bool                         { return true }
func (SoleUser) ReplacesIfCompacted(int64) (int64, bool) { return 0, false }
func (SoleUser) Replace(int32)                           {}
func (SoleUser) HeardLogStart(int64) error               { return nil }
func (SoleUser) DoubtLogStart(int64)                     {}
func (SoleUser) SyncsAppends() bool                      { return false }
func (SoleUser) SyncDue() bool                           { return false }
func (SoleUser) RequestSync()                            {}
func (SoleUser) AwaitSync(context.Context) error         { return nil }
func (SoleUser) AdmitAppend(int) error                   { return nil }
func (SoleUser) HasConsumers() bool                      { return false }
func (SoleUser) AwaitsFirstSync() bool                   { return false }
func (SoleUser) Restarted(error)                         {}
func (SoleUser) CatchUpLimit() int64                     { return math.MaxInt64 }

func (SoleUser) RunVerification(ctx context.Context, fn func(context.Context) error) error {
	return fn(ctx)
}

// LinksOver returns an Options.Link whose connections keep no memory.
func LinksOver(peers Peers) func(int32) Link {
	return func(broker int32) Link { return plainLink{peers.Peer(broker)} }
}

type plainLink struct{ Peer }

func (plainLink) ReleaseAnswer() {}
