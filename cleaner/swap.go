package cleaner

import (
	"context"
	"errors"
	"slices"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

// maxSwapGroups bounds the open files of a swap, and the renames that appends wait for.
const maxSwapGroups = 32

// swap is the replacements of consecutive groups. They enter the log with one plan, because each plan costs several syncs.
type swap []replacement

func (s swap) segments() (old, new []*segment.Segment) {
	for _, r := range s {
		old, new = append(old, r.old...), append(new, r.new...)
	}
	return old, new
}

// replaceAll rewrites the segments and swaps them in, in offset order. An unchanged segment is not replaced.
func (p *pass) replaceAll(ctx context.Context, segs []*segment.Segment) (err error) {
	defer func() { err = errors.Join(err, p.endSwap(ctx), p.discard(p.next)) }()
	for _, group := range p.groups(segs) {
		if old, _ := p.next.segments(); len(p.next) == maxSwapGroups || size(old)+size(group) > p.SwapBytes {
			if err := p.beginSwap(ctx); err != nil {
				return err
			}
		}
		r, err := p.clean(ctx, group)
		if err != nil {
			return err
		}
		if p.result.add(&r.retained); r.changed {
			p.next = append(p.next, r)
		} else if err := errors.Join(p.discard(swap{r}), p.beginSwap(ctx)); err != nil {
			return err
		}
	}
	return p.beginSwap(ctx)
}

// clean rewrites a group, unless it is one segment that does not change.
func (p *pass) clean(ctx context.Context, group []*segment.Segment) (replacement, error) {
	if len(group) == 1 {
		switch retained, err := p.skip(ctx, group[0]); {
		case p.gone(group[0]):
			return replacement{}, nil
		case !errors.Is(err, errChanges):
			return replacement{retained: retained}, err
		}
	}
	return p.rewriteRest(ctx, group)
}

// rewriteRest rewrites the segments of a group that are still in the log. There may be none.
func (p *pass) rewriteRest(ctx context.Context, group []*segment.Segment) (r replacement, err error) {
	err = lists.UseRest(group, p.gone, func(rest []*segment.Segment) (err error) {
		r, err = p.rewrite(ctx, rest, p.sift)
		return err
	})
	return r, err
}

// beginSwap starts the next swap. A swap mostly waits for the disk, so a pass with helpers goes on rewriting meanwhile.
func (p *pass) beginSwap(ctx context.Context) error {
	if err := p.endSwap(ctx); err != nil || len(p.next) == 0 {
		return err
	}
	s, ended := p.next, make(chan error, 1)
	p.next, p.running, p.ended = nil, s, ended
	if p.Helpers > 0 {
		go func() { ended <- p.replace(ctx, s) }()
		return nil
	}
	ended <- p.replace(ctx, s)
	return p.endSwap(ctx)
}

// endSwap waits for the running swap, if there is one. If its first segments have left the log, it is repeated without them.
func (p *pass) endSwap(ctx context.Context) error {
	s := p.running
	if p.running = nil; s == nil {
		return nil
	}
	err := <-p.ended
	for errors.Is(err, seglog.ErrChanged) && p.gone(s[0].old[0]) {
		if err = p.discard(s[:1]); err != nil {
			break
		}
		s[0], err = p.rewriteRest(ctx, s[0].old)
		if s = slices.DeleteFunc(s, func(r replacement) bool { return r.old == nil }); err != nil || len(s) == 0 {
			break
		}
		err = p.replace(ctx, s)
	}
	return p.settle(s, err)
}

func (p *pass) replace(ctx context.Context, s swap) error {
	old, new := s.segments()
	if err := ctx.Err(); err != nil {
		return err
	}
	if old[0].Retired() { // Replace would sync the new segments before it finds that out
		return seglog.ErrChanged
	}
	return p.log.Replace(p.generation, old, new)
}

// settle counts a swap that has succeeded, and removes the new segments of one that has failed.
func (p *pass) settle(s swap, err error) error {
	switch old, new := s.segments(); {
	case err == nil:
		p.result.Freed += size(old) - size(new)
		for _, r := range s {
			r.summaries.publish()
		}
	case !errors.Is(err, seglog.ErrInterrupted): // after an interruption, the next start needs them
		err = errors.Join(err, p.discard(s))
	}
	return err
}

// discard removes the files of replacements that do not enter the log.
func (p *pass) discard(s swap) (err error) {
	for _, r := range s {
		r.summaries.discard()
		err = errors.Join(err, p.log.Discard(r.new))
	}
	return err
}

func size(segs []*segment.Segment) (n int64) {
	for _, s := range segs {
		n += s.Size()
	}
	return n
}
