package node

import (
	"context"
	"errors"

	"go.uber.org/zap"
)

// Serve starts a node for a caller that only waits for its end. wait stops the node when ctx ends or a component fails.
func Serve(ctx context.Context, o Options) (wait func() error, err error) {
	n, err := Start(ctx, o)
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
