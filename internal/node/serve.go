package node

import (
	"context"
	"errors"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node/recovery"
	"github.com/kbroker/kbroker/internal/server/hostname"
)

// ChooseHostName is hostname.Choose on the real disks and network.
func ChooseHostName(ctx context.Context, cfg *config.Config, log *zap.Logger) *hostname.Choice {
	return hostname.Choose(ctx, hostname.Options{
		Config: cfg, FS: vfs.OS{}, Logger: log,
		Former: func() []metadata.Listener { return recovery.FormerListeners(vfs.OS{}, &cfg.Node) },
	})
}

// Serve starts a node for a caller that only waits for its end. wait stops the node when ctx ends or a component fails.
func Serve(ctx context.Context, o Options) (wait func() error, err error) {
	n, err := Start(ctx, o)
	if errors.Is(err, hostname.ErrChanged) {
		o.Logger.Info("starting again with the host name under which this node is registered")
		n, err = Start(ctx, o)
	}
	if err != nil {
		return nil, err
	}
	return func() error {
		var failure error
		select {
		case <-ctx.Done():
		case failure = <-n.Failed():
			n.o.Logger.Error("a component failed; stopping", zap.Error(failure))
		}
		return errors.Join(failure, n.Stop())
	}, nil
}
