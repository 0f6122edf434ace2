package node

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/balancer"
	"github.com/kbroker/kbroker/internal/metadata"
)

// The continuous balancer does what kbroker balance --execute does, as a client of the inter-broker listener. It runs on the
// unfenced broker with the lowest id. It keeps no state, so another broker can take over at any time.

const (
	// balancerTimeout bounds the requests of one step.
	balancerTimeout = time.Minute
	// balancerSample is the longest time over which write rates are measured.
	balancerSample = time.Minute
)

// startBalancer must follow startBroker, whose subscriber applies dynamic configs.
func (n *Node) startBalancer(ctx context.Context) {
	log := n.log.Named("balancer")
	n.repeatWhile(ctx, "balancer", func(*metadata.Image) time.Duration {
		if cfg := n.cfg.Load().Balancer; cfg.Enable {
			return cfg.Interval
		}
		return 0
	}, func() {
		if err := n.balanceOnce(ctx, log); err != nil && ctx.Err() == nil {
			log.Warn("a round of balancing failed; the next one tries again", zap.Error(err))
		}
	})
}

func (n *Node) runsBalancer() bool {
	for b := range n.metadata.Image().Brokers() { // by id
		if !b.Fenced {
			return b.ID == n.o.Config.Node.ID && n.cfg.Load().Balancer.Enable
		}
	}
	return false
}

func (n *Node) balanceOnce(ctx context.Context, log *zap.Logger) error {
	if !n.runsBalancer() {
		return nil
	}
	address, err := n.brokerAddress(n.o.Config.Node.ID)
	if err != nil {
		return err
	}
	link := n.brokerPeerOptions()
	opts := []kgo.Opt{kgo.SeedBrokers(address), kgo.Dialer(link.Dial), kgo.ClientID("kbroker-balancer"), kgo.DisableClientMetrics()}
	if link.Login != nil {
		opts = append(opts, kgo.SASL(struct{ sasl.Mechanism }{link.Login})) // hides Close: the login belongs to the node
	}
	cl, err := kgo.NewClient(opts...)
	if err != nil {
		return err
	}
	defer cl.Close()
	a := admin.New(cl)
	a.Warn = func(message string) { log.Info(message) }
	moves, refused := n.startBalancing(ctx, a, log)
	if len(moves) == 0 {
		return refused
	}
	if err = a.AwaitMoves(ctx, moves, balancerTimeout, func([]admin.Reassignment) {}); err == nil {
		log.Info("the balancer has moved its partitions", zap.Int("partitions", len(moves)))
	}
	return errors.Join(refused, err)
}

// startBalancing plans one round and returns the moves that began.
func (n *Node) startBalancing(ctx context.Context, a *admin.Client, log *zap.Logger) ([]balancer.Move, error) {
	cfg := n.cfg.Load().Balancer
	ctx, cancel := context.WithTimeout(ctx, balancerTimeout+balancerSample)
	defer cancel()
	if err := a.ClearThrottle(ctx, nil); err != nil { // a predecessor may have stopped in the middle of a round
		return nil, err
	}
	p, err := a.Propose(ctx, admin.Goal{
		Sample:  min(cfg.Interval, balancerSample),
		Options: balancer.Options{TolerancePercent: int(cfg.TolerancePercent), MaxMoves: int(cfg.MaxMoves)},
	})
	switch {
	case err != nil, len(p.Moves) == 0, !n.runsBalancer():
		return nil, err
	case p.Unsettled:
		log.Info("the balancer waits because a broker is down or partitions are moving")
		return nil, nil
	}
	cost := balancer.CostOf(p.Moves, cfg.Rate)
	if cost.Seconds < 0 {
		return nil, errors.New("producers write faster than balancer.throttled.rate allows; raise it, or lower balancer.max.moves")
	}
	log.Info("the balancer moves partitions", zap.Int("partitions", len(p.Moves)), zap.Int64("bytes", cost.Bytes), zap.Int64("seconds", cost.Seconds))
	return a.StartMoves(ctx, p.Moves, cfg.Rate)
}
