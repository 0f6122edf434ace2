package history

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/peer"
)

const (
	// sampleTimeout ends a sample before the next one is due.
	sampleTimeout = Step * 3 / 4
	// idleTimeout keeps the connections open between samples, so that they do not authenticate again each time.
	idleTimeout = 2 * maxSpan * Step
)

// Recorder fills a store with samples of the cluster.
type Recorder struct {
	// Seed is the address of this broker at the listener between brokers. Peer connects to that listener as the node.
	Seed string
	Peer peer.Options
	// Serving reports whether the broker accepts clients.
	Serving func() bool
	Logger  *zap.Logger
}

// Run samples until ctx ends. A sample that fails leaves a gap.
func (r *Recorder) Run(ctx context.Context, store *Store) {
	client, err := r.newClient()
	if err != nil {
		r.Logger.Warn("the console has no charts", zap.Error(err))
		return
	}
	defer client.Close()
	// The first sample waits for a step, because the broker is still starting.
	timer := time.NewTimer(Step)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		began := time.Now()
		next := store.Add(began, r.sample(ctx, client))
		timer.Reset(min(time.Until(next), maxSpan*Step))
	}
}

func (r *Recorder) sample(ctx context.Context, client *kgo.Client) *admin.Progress {
	if !r.Serving() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	progress, err := admin.New(client).Progress(ctx)
	if err != nil {
		r.Logger.Debug("a sample for the charts has failed", zap.Error(err))
		return nil
	}
	return progress
}

// newClient returns a client that gives up quickly, so that a broker that is down does not delay the figures of the others.
func (r *Recorder) newClient() (*kgo.Client, error) {
	opts := []kgo.Opt{
		kgo.SeedBrokers(r.Seed), kgo.Dialer(r.Peer.Dial), kgo.ClientID("kbroker-console-history"), kgo.DisableClientMetrics(),
		kgo.ConnIdleTimeout(idleTimeout), kgo.RequestRetries(3),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
	}
	if r.Peer.Login != nil {
		opts = append(opts, kgo.SASL(r.Peer.Login))
	}
	return kgo.NewClient(opts...)
}
