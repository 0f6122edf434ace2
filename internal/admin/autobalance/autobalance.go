package autobalance

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/balancer"
	"github.com/kbroker/kbroker/internal/admin/moves"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/metadata"
)

const (
	// balancerTimeout bounds the requests of one step.
	balancerTimeout = time.Minute
	// balancerSample is the longest time over which write rates are measured.
	balancerSample = time.Minute
)

// Balancer is the balancer of one broker. All fields are required.
type Balancer struct {
	NodeID int32
	// Config returns the effective configuration.
	Config func() *config.Config
	Image  func() *metadata.Image
	// Peer and Address lead to the inter-broker listener of a broker.
	Peer    peer.Options
	Address func(id int32) (string, error)
	Logger  *zap.Logger
}

// Run balances until ctx ends. changed must be woken when the configuration may have changed.
func (b *Balancer) Run(ctx context.Context, changed loop.Hint) {
	loop.RepeatWhile(ctx, changed, func() time.Duration {
		if cfg := b.Config().Balancer; cfg.Enable {
			return cfg.Interval
		}
		return 0
	}, func() {
		if err := b.balanceOnce(ctx); err != nil && ctx.Err() == nil {
			b.Logger.Warn("a round of balancing failed; the next one tries again", zap.Error(err))
		}
	})
}

func (b *Balancer) runsHere() bool { return b.isFirstBroker() && b.Config().Balancer.Enable }

func (b *Balancer) isFirstBroker() bool {
	for broker := range b.Image().Brokers() { // by id
		if !broker.Fenced {
			return broker.ID == b.NodeID
		}
	}
	return false
}

func (b *Balancer) balanceOnce(ctx context.Context) error {
	if !b.runsHere() {
		return nil
	}
	return b.withClient(ctx, b.balance)
}

func (b *Balancer) withClient(ctx context.Context, work func(context.Context, *admin.Client) error) error {
	address, err := b.Address(b.NodeID)
	if err != nil {
		return err
	}
	cl, err := kgo.NewClient(append(admin.NodeOptions(b.Peer), kgo.SeedBrokers(address), kgo.ClientID("kbroker-balancer"))...)
	if err != nil {
		return err
	}
	defer cl.Close()
	a := admin.New(cl)
	a.Warn = func(message string) { b.Logger.Info(message) }
	return work(ctx, a)
}

func (b *Balancer) balance(ctx context.Context, a *admin.Client) (err error) {
	mover, refused := b.startBalancing(ctx, a)
	if mover == nil || len(mover.Moves) == 0 {
		return refused
	}
	if err = mover.Await(ctx, a, balancerTimeout, func([]moves.Reassignment) {}); err == nil {
		b.Logger.Info("the balancer has moved its partitions", zap.Int("partitions", len(mover.Moves)))
	}
	return errors.Join(refused, err)
}

// startBalancing plans one round and starts its first moves. It returns nil if there is nothing to do.
func (b *Balancer) startBalancing(ctx context.Context, a *admin.Client) (*moves.Mover, error) {
	cfg := b.Config().Balancer
	ctx, cancel := context.WithTimeout(ctx, balancerTimeout+balancerSample)
	defer cancel()
	if err := moves.ClearThrottle(ctx, a, nil); err != nil { // a predecessor may have stopped in the middle of a round
		return nil, err
	}
	p, err := moves.Propose(ctx, a, moves.Goal{
		Sample:  min(cfg.Interval, balancerSample),
		Options: balancer.Options{TolerancePercent: int(cfg.TolerancePercent), MaxMoves: int(cfg.MaxMoves)},
	})
	switch {
	case err != nil, len(p.Moves) == 0, !b.runsHere():
		return nil, err
	case p.Unsettled:
		b.Logger.Info("the balancer waits because a broker is down or partitions are moving")
		return nil, nil
	}
	cost, ample := balancer.Estimate(p.Moves, cfg.Rate, p.CanQueue)
	if cost.Seconds < 0 {
		return nil, fmt.Errorf("producers write faster than balancer.throttled.rate allows; raise it to %d", ample)
	}
	b.Logger.Info("the balancer moves partitions", zap.Int("partitions", len(p.Moves)), zap.Int64("bytes", cost.Bytes),
		zap.Int64("seconds", cost.Seconds))
	mover := &moves.Mover{Rate: cfg.Rate, Moves: p.Moves}
	return mover, mover.Start(ctx, a)
}
