package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/broker/logdir"
)

// These constants bound the duration of a stop.
const (
	shutdownTimeout = 10 * time.Second
	// handOverTimeout and handOverAttempts bound the controlled shutdown within it, and leave room for redirectTime.
	handOverTimeout  = 2500 * time.Millisecond
	handOverAttempts = 2
	// kraftHandOverAttempts is higher because Kafka's brokers confirm the new leaders only with their regular heartbeats.
	kraftHandOverAttempts = 3
)

// Stop shuts the node down. It answers and disconnects the clients, flushes the logs and marks them as clean.
func (n *Node) Stop() error {
	n.health.Started.Store(false)
	n.log.Info("stopping")
	return n.stop(true)
}

func (n *Node) stop(started bool) error {
	defer n.progress.Watch()()
	n.progress.Stopping("it is handing over its partitions and answering its last requests, for " + shutdownTimeout.String() + " at most")
	if n.schemaListener != nil {
		n.schemaListener.Close()
	}
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	if started && n.broker != nil {
		n.readers.SaveStops(ctx)
		n.controlledShutdown(ctx)
	}
	var errs []error
	if n.server != nil {
		errs = append(errs, n.server.Shutdown(ctx))
	}
	if started {
		n.resign(ctx)
	}
	errs = append(errs, n.sockets.Close())
	if n.console != nil {
		errs = append(errs, n.console.Close(ctx))
	}
	n.progress.Stopping("it is syncing and closing its logs; if that lasts, check its disks. " +
		"If you kill it, its next start checks the logs as after a crash")
	n.cancel()
	n.loops.Wait()
	if n.controllerServer != nil {
		errs = append(errs, n.controllerServer.Shutdown(ctx))
	}
	if n.transport != nil {
		n.transport.Close()
	}
	n.closeAuditLog()
	errs = append(errs, n.closeLogs())
	if n.links != nil {
		n.links.Close()
		n.surveys.Close()
	}
	err := errors.Join(errs...)
	if started {
		n.log.Info("stopped", zap.Error(err))
	}
	return err
}

// controlledShutdown moves this broker's leaderships to others. If that fails the broker stops anyway, and its
// partitions fail over as after a crash.
func (n *Node) controlledShutdown(ctx context.Context) {
	if !n.o.Config.Node.ControlledShutdown || n.broker.Image().BrokerCount() < 2 {
		return
	}
	hasMoved := false
	moved := sync.OnceFunc(func() {
		hasMoved = true
		n.redirectClients(ctx)
	})
	var err error
	attempts := handOverAttempts
	if !n.broker.Image().Policy().PromptShutdown {
		attempts = kraftHandOverAttempts
	}
	for range attempts {
		attempt, cancel := context.WithTimeout(ctx, handOverTimeout)
		err = n.broker.Registration().ControlledShutdown(attempt, moved)
		cancel()
		if leader, _ := n.quorumLeader(); err == nil || leader < 0 {
			break // no leader can move without an active controller, and the whole cluster may be stopping
		}
	}
	if err == nil {
		// A broker that leads nothing is fenced at once. It may have been drained a moment ago, and its clients need the same time.
		moved()
	}
	if !hasMoved {
		n.log.Warn("stopping without having handed over the leadership of all partitions", zap.Error(err))
	}
}

func (n *Node) closeLogs() error {
	if n.broker == nil {
		return n.disks.CloseUnused()
	}
	clean, err := n.broker.Close()
	err = errors.Join(err, n.takeover.LetKafkaIn(clean))
	return errors.Join(err, n.disks.Close(func(d *logdir.Dir) bool { return clean[d] }, n.broker.Epoch()))
}
