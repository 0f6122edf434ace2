package registration

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Info is what a broker registers about itself.
type Info struct {
	ClusterID string
	Process   model.UUID // identifies this process
	Listeners []config.Listener
	Rack      string
	Features  []metadata.FeatureRange
}

const (
	// registrationVersion carries the log directories and the previous broker epoch.
	registrationVersion = 4
	// registrationRetry spaces attempts to reach the controller. It doubles up to duplicateRetry while another process holds the node id.
	registrationRetry = 100 * time.Millisecond
	duplicateRetry    = time.Second
)

// RegisterAndUnfence returns when the broker may serve. Call Register and Unfence separately to put a deadline on the first step only.
func (c *Client) RegisterAndUnfence(ctx context.Context, info Info) error {
	if err := c.Register(ctx, info); err != nil {
		return err
	}
	return c.Unfence(ctx)
}

// Register obtains a broker epoch. It retries until the controller accepts, refuses for good, or ctx ends. The broker is still fenced
// afterwards.
func (c *Client) Register(ctx context.Context, info Info) error {
	c.info.Store(&info)
	wait, logged := registrationRetry, ""
	for !c.stopping.Load() {
		sent := time.Now()
		epoch, err := c.register(ctx, info)
		c.noteOutcome(sent, err)
		if err == nil {
			c.epoch.Store(epoch)
			c.dirReporter.hint.Wake()
			return nil
		}
		if !retriable(err) {
			return err
		}
		if errors.As(err, new(*kerr.Error)) && logged != err.Error() {
			logged = err.Error()
			c.o.Logger.Warn("this broker is not registered yet; asking again", zap.Error(err))
		}
		if errors.Is(err, kerr.DuplicateBrokerRegistration) {
			wait = loop.Backoff(wait, registrationRetry, duplicateRetry)
		}
		if !c.o.Loops.Sleep(ctx, wait, nil) {
			return fmt.Errorf("not registered in time: %w", err)
		}
	}
	return ErrStopping
}

// ErrStopping ends a Register or Unfence that overlaps with ControlledShutdown.
var ErrStopping = errors.New("the broker is shutting down")

func (c *Client) register(ctx context.Context, info Info) (epoch int64, err error) {
	req := kmsg.NewPtrBrokerRegistrationRequest()
	req.Version = registrationVersion
	req.BrokerID, req.ClusterID, req.IncarnationID = c.o.NodeID, info.ClusterID, info.Process
	req.PreviousBrokerEpoch = c.previousEpoch()
	if info.Rack != "" {
		req.Rack = &info.Rack
	}
	for _, l := range info.Listeners {
		rl := kmsg.NewBrokerRegistrationRequestListener()
		rl.Name, rl.Host, rl.Port, rl.SecurityProtocol = l.Name, l.Host, uint16(l.Port), protocolID(l.SecurityProtocol)
		req.Listeners = append(req.Listeners, rl)
	}
	for _, f := range c.features(info) {
		rf := kmsg.NewBrokerRegistrationRequestFeature()
		rf.Name, rf.MinSupportedVersion, rf.MaxSupportedVersion = f.Name, f.Min, f.Max
		req.Features = append(req.Features, rf)
	}
	for _, d := range c.o.Dirs {
		if d.Err() == nil {
			req.LogDirs = append(req.LogDirs, d.ID())
		}
	}
	r, err := ask[*kmsg.BrokerRegistrationResponse](ctx, c, req)
	if err != nil {
		return 0, err
	}
	err = kerr.ErrorForCode(r.ErrorCode)
	switch { // The response has no field for the controller's reason.
	case errors.Is(err, kerr.DuplicateBrokerRegistration):
		err = fmt.Errorf("another process is registered with this node.id, or was within the last %s: %w", c.o.Config().Controller.SessionTimeout, err)
	case errors.Is(err, kerr.UnsupportedVersion):
		err = fmt.Errorf("%w The cluster uses a feature level that this release does not support; the active controller's log names it, "+
			"and this broker needs a release that has it", err)
	case errors.Is(err, kerr.InvalidRegistration):
		err = fmt.Errorf("%w The active controller's log says why; check that no log directory is a copy of another one", err)
	}
	if err != nil {
		return 0, fmt.Errorf("the controller refuses broker %d: %w", c.o.NodeID, err)
	}
	return r.BrokerEpoch, nil
}

// features adds what the controller must know about the log directories.
func (c *Client) features(info Info) []metadata.FeatureRange {
	if slices.ContainsFunc(c.o.Dirs, (*logdir.Dir).IgnoresCase) {
		return append(slices.Clip(info.Features), metadata.FeatureRange{Name: metadata.FeatureIgnoresCase, Max: 1})
	}
	return info.Features
}

// protocolID is Kafka's number of a security protocol.
func protocolID(name string) int16 {
	switch name {
	case config.SSL:
		return 1
	case config.SASLPlaintext:
		return 2
	case config.SASLSSL:
		return 3
	default:
		return 0
	}
}

// previousEpoch returns the broker epoch at the last clean shutdown. It returns -1 after a crash, which tells the controller that records
// may be lost. A running broker that registers again has lost nothing.
func (c *Client) previousEpoch() int64 {
	epoch := c.Epoch()
	if epoch >= 0 {
		return epoch
	}
	for i, d := range c.o.Dirs {
		last := d.CleanShutdown()
		if !last.Clean || i > 0 && last.BrokerEpoch != epoch {
			return -1
		}
		epoch = last.BrokerEpoch
	}
	return epoch
}

// retriable reports whether a registration may succeed later. After a crash the previous process stays registered until its session
// expires.
func retriable(err error) bool {
	var ke *kerr.Error
	return !errors.As(err, &ke) || ke.Retriable || errors.Is(err, kerr.DuplicateBrokerRegistration)
}
