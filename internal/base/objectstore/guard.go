package objectstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrUnsafe means that a store does not keep the promises of Store, so that two writers could overwrite each other.
var ErrUnsafe = errors.New("the bucket is not safe for tiered storage")

// Guard tries every kind of request on a key that nobody else uses, and leaves nothing behind if it succeeds. The key
// must have a prefix, and nonce must never repeat. An error names the step. It wraps ErrUnsafe if the store ignores a
// condition or does not show a write, and otherwise the store's error.
func Guard(ctx context.Context, s Store, key, nonce string) error {
	g := guard{ctx: ctx, store: s, key: key, nonce: nonce}
	steps := []struct {
		name string
		run  func() error
	}{
		{"deleting an object", g.remove},
		{"reading a missing object", g.readMissing},
		{"writing an object", g.create},
		{"replacing an object", g.swap},
		{"reading an object", g.readBack},
		{"listing objects", g.list},
		{"deleting an object", g.remove},
	}
	for _, step := range steps {
		if err := step.run(); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
	}
	return nil
}

type guard struct {
	ctx        context.Context
	store      Store
	key, nonce string
	first      Version
}

func (g *guard) put(content string, cond Condition) (Version, error) {
	return g.store.Put(g.ctx, g.key, strings.NewReader(content+" "+g.nonce), cond)
}

func (g *guard) remove() error { return g.store.Delete(g.ctx, []string{g.key}) }

func (g *guard) readMissing() error {
	_, err := g.store.Head(g.ctx, g.key)
	switch {
	case err == nil:
		return fmt.Errorf("%w: it still has an object that was deleted", ErrUnsafe)
	case errors.Is(err, ErrNotFound):
		return nil
	}
	return err
}

// refused returns nil if a Put with a false condition has failed as it must.
func refused(err error, what string) error {
	switch {
	case err == nil:
		return fmt.Errorf("%w: it ignores conditional writes, for it %s", ErrUnsafe, what)
	case errors.Is(err, ErrPrecondition):
		return nil
	}
	return err
}

func (g *guard) create() (err error) {
	if g.first, err = g.put("first", IfAbsent()); err != nil {
		return err
	}
	if g.first == "" {
		return fmt.Errorf("%w: it does not give objects a version (ETag)", ErrUnsafe)
	}
	_, err = g.put("again", IfAbsent())
	return refused(err, "created the same object twice (If-None-Match)")
}

func (g *guard) swap() error {
	if _, err := g.put("second", IfVersion(g.first)); err != nil {
		return err
	}
	_, err := g.put("stale", IfVersion(g.first))
	return refused(err, "replaced an object whose version did not match (If-Match)")
}

func (g *guard) readBack() error {
	content, _, err := ReadAll(g.ctx, g.store, g.key, 1<<10)
	if err == nil && string(content) != "second "+g.nonce {
		return fmt.Errorf("%w: it does not return what was written last", ErrUnsafe)
	}
	return err
}

func (g *guard) list() error {
	found := false
	err := Walk(g.ctx, g.store, Query{Prefix: g.key[:strings.LastIndex(g.key, "/")+1]}, func(p Page) error {
		found = found || slices.ContainsFunc(p.Objects, func(i Info) bool { return i.Key == g.key })
		return nil
	})
	if err == nil && !found {
		return fmt.Errorf("%w: it does not list an object that was written", ErrUnsafe)
	}
	return err
}
