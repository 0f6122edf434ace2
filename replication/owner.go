package replication

import "context"

// LogOwner is a Follower whose log has other jobs too. Each method runs fn as a job of that kind, and returns its error.
type LogOwner interface {
	// RunTruncation and RunTrim are called inside WhileFollowing, and must not wait.
	RunTruncation(fn func() error) error
	RunTrim(fn func() error) error
	// RunVerification takes the place of Verifiable.BeginRewrite and EndRewrite. It may end the context of fn.
	RunVerification(ctx context.Context, fn func(context.Context) error) error
}

func (f *fetcher) owner(p *followed) LogOwner {
	if o, ok := p.Replica.(LogOwner); ok {
		return o
	}
	return soleUser{f.m, p.Verifiable}
}

// soleUser is the LogOwner for a Follower that is none.
type soleUser struct {
	m *Fetchers
	Verifiable
}

func (soleUser) RunTruncation(fn func() error) error { return fn() }
func (soleUser) RunTrim(fn func() error) error       { return fn() }

func (s soleUser) RunVerification(ctx context.Context, fn func(context.Context) error) error {
	for !s.BeginRewrite() {
		if !s.m.loops.Sleep(ctx, reservePoll, nil) {
			return ctx.Err()
		}
	}
	defer s.EndRewrite()
	return fn(ctx)
}
