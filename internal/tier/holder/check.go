package holder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/metadata"
)

// The pause before a check that follows a failure.
const firstPause, longestPause = time.Second, 15 * time.Second

// GuardPrefix begins the keys on which nodes test the store. An object of a few bytes stays there if a node dies meanwhile.
const GuardPrefix = "guard/"

// checker is what only the loop knows.
type checker struct {
	holder *Holder
	// store has deadlines, metrics and retries, and is nil until it is opened. closer may stay nil.
	store    *gate
	closer   io.Closer
	guardKey string
	// lost are this broker's marks that the controller did not take, and that are still to be deleted.
	lost []string
}

// situation is the part of the metadata whose change calls for a check at once.
type situation struct {
	store   metadata.TierStore
	allowed bool
}

func situationOf(img *metadata.Image) situation {
	return situation{img.TierStore(), img.Policy().OwnRecords}
}

// Run checks the store until ctx ends: at first, when the metadata name another one, and while requests fail. A store
// that works gets no request from it.
func (h *Holder) Run(ctx context.Context) {
	c := &checker{holder: h, guardKey: GuardPrefix + model.NewUUID().String()}
	defer c.close()
	var seen *situation
	var last time.Time
	var pause time.Duration
	for wait := time.Duration(0); h.loops.Sleep(ctx, wait, h.wake); {
		img := h.o.Image()
		now, before := situationOf(img), h.state.Load()
		wait = time.Until(last.Add(pause))
		switch {
		case seen == nil || *seen != now:
		case before.err == nil && !h.suspect.Load():
			wait = loop.Forever
			continue
		case wait > 0:
			continue
		}
		h.suspect.Store(false)
		next := c.check(ctx, img, *before)
		if ctx.Err() != nil {
			return
		}
		seen, last, wait = &now, time.Now(), 0
		if before.err == nil {
			pause = 0
		}
		pause = loop.Backoff(pause, firstPause, longestPause)
		c.logChange(before, &next)
		h.state.Store(&next)
		h.changed.Notify()
	}
}

func (c *checker) close() {
	if c.closer != nil {
		_ = c.closer.Close()
	}
}

func (c *checker) logChange(before, next *state) {
	switch {
	case next.err != nil && (before.err == nil || remedy(before.err) != remedy(next.err)):
		c.holder.o.Logger.Error(c.holder.describe(next.err))
	case next.err == nil && next.store != nil && (before.err != nil || before.store == nil):
		c.holder.o.Logger.Info("tiered storage is ready", zap.String("store", c.holder.location), zap.Stringer("owner", next.owner))
	}
}

// check returns the state that follows s.
func (c *checker) check(ctx context.Context, img *metadata.Image, s state) state {
	cluster := img.TierStore()
	if s.owner != cluster.Owner {
		s.store, s.owner = nil, model.UUID{}
	}
	if p := s.proposal; !p.owner.IsZero() && p.replaces != cluster.Owner {
		if p.owner != cluster.Owner {
			c.lost = append(c.lost, MarkKey(p.owner))
		}
		s.proposal = proposal{}
	}
	if s.err = c.open(ctx, img); s.err == nil {
		s.err = c.identify(ctx, img, &s)
	}
	if len(c.lost) > 0 && c.store.Delete(ctx, c.lost) == nil {
		c.lost = nil
	}
	return s
}

func (c *checker) open(ctx context.Context, img *metadata.Image) (err error) {
	if !img.Policy().OwnRecords {
		return fmt.Errorf("%w: the controllers are still those of Apache Kafka", errTooEarly)
	}
	if c.store != nil {
		return nil
	}
	raw := c.holder.o.Store
	if raw == nil {
		if raw, err = OpenConfigured(ctx, c.holder.o.Config, c.holder.o.FS); err != nil {
			return err
		}
	}
	watched := objectstore.WatchSilence(raw, c.holder.o.Config.Tier.Timeout, c.holder.metrics.observe, &c.holder.unanswered)
	c.store = &gate{store: objectstore.Retry(watched, &c.holder.loops), image: c.holder.o.Image}
	c.store.fresh, _ = raw.(objectstore.Initializer)
	c.closer, _ = raw.(io.Closer)
	return nil
}

// identify looks for the cluster's mark, and proposes one where holder.H3 allows that.
func (c *checker) identify(ctx context.Context, img *metadata.Image, s *state) error {
	cluster := img.TierStore()
	if cluster.Owner.IsZero() {
		return c.propose(ctx, cluster.Owner, s)
	}
	witness, err := c.findMark(ctx, img, s)
	if err == nil {
		s.store, s.owner, s.witness = c.store, cluster.Owner, witness
		if cluster.ReadOnly() {
			return nil
		}
		return c.guard(ctx, s)
	}
	if !errors.Is(err, objectstore.ErrNotFound) && !errors.Is(err, objectstore.ErrNoBucket) {
		return err
	}
	s.store, s.owner, s.guarded = nil, model.UUID{}, false
	if cluster.Location != c.holder.location && !img.HasTieredTopics() {
		if err := c.propose(ctx, cluster.Owner, s); err != nil {
			return err
		}
	}
	return &wrongStoreError{cluster: cluster, cause: err}
}

// guard tests the store. The key is the process's own, because two clusters may share a store and their node ids.
func (c *checker) guard(ctx context.Context, s *state) error {
	err := objectstore.Guard(ctx, c.store, c.guardKey, model.NewUUID().String())
	s.guarded = err == nil || s.guarded && !errors.Is(err, objectstore.ErrUnsafe)
	return err
}

// propose marks the store with a new owner id, unless this broker has done so already.
func (c *checker) propose(ctx context.Context, replaces model.UUID, s *state) error {
	if !s.proposal.owner.IsZero() {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, c.holder.o.Config.Tier.Timeout)
	defer cancel()
	if err := c.store.Initialize(limited); err != nil {
		return err
	}
	if err := c.guard(ctx, s); err != nil {
		return err
	}
	owner := model.NewUUID()
	if _, err := c.store.Put(ctx, MarkKey(owner), markContent(), objectstore.IfAbsent()); err != nil {
		c.lost = append(c.lost, MarkKey(owner))
		return fmt.Errorf("writing the cluster's mark: %w", err)
	}
	s.proposal = proposal{owner, replaces}
	return nil
}
