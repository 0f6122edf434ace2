package registration

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/protocol/private"
)

const (
	// heartbeatVersion is the first that carries offline log directories, and cordonVersion the first with cordoned ones. Controllers
	// of every release accept both.
	heartbeatVersion = 1
	cordonVersion    = 2
	// heartbeatRetry is the first pause while a broker waits for permission to serve or to stop. It is short because it determines how
	// fast a node starts and stops. It doubles up to registrationRetry.
	heartbeatRetry = 2 * time.Millisecond
	// shutdownRetry caps that pause while the other brokers learn of their new leaderships.
	shutdownRetry = 8 * heartbeatRetry
)

// Unfence follows Register. It returns when the controller may elect the broker, or when ctx ends. It waits for the logs to open (registration.G1),
// which can take hours after a crash. If the broker is unregistered meanwhile, it registers again.
func (c *Client) Unfence(ctx context.Context) error {
	for retry := heartbeatRetry; !c.stopping.Load(); retry = loop.Backoff(retry, heartbeatRetry, registrationRetry) {
		resp, err := c.heartbeat(ctx)
		if err == nil && !resp.IsFenced {
			return nil
		}
		if c.mustRegisterAgain(err) {
			if err := c.Register(ctx, *c.info.Load()); err != nil {
				return err
			}
		}
		if !c.o.Loops.Sleep(ctx, retry, nil) {
			return fmt.Errorf("registered, but still fenced: %w", errors.Join(err, ctx.Err()))
		}
	}
	return ErrStopping
}

// HeartbeatLoop follows Unfence and keeps the registration alive until ctx ends. An error means that the broker must exit because its log
// directories have failed.
func (c *Client) HeartbeatLoop(ctx context.Context) error {
	for c.o.Loops.Sleep(ctx, c.heartbeatInterval(), c.heartbeatHint) {
		if c.stopping.Load() {
			continue // ControlledShutdown sends the remaining heartbeats.
		}
		failures, _ := c.dirFailures.state()
		// A connection can die silently. The timeout leaves room for another heartbeat within the session.
		attempt, cancel := context.WithTimeout(ctx, c.o.Config().Controller.SessionTimeout/4)
		c.diskFaults.beginHeartbeat(cancel)
		_, err := c.heartbeat(attempt)
		cancel()
		switch {
		case err == nil:
			c.dirFailures.reported(failures)
		case ctx.Err() != nil:
		case c.mustRegisterAgain(err):
			if err := c.RegisterAndUnfence(ctx, *c.info.Load()); err != nil && ctx.Err() == nil && !errors.Is(err, ErrStopping) {
				c.o.Logger.Error("registration failed", zap.Error(err))
			}
		default:
			c.o.Logger.Debug("heartbeat failed", zap.Error(err))
		}
		if err := c.checkDirs(); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

// HeartbeatNow makes HeartbeatLoop send the next heartbeat at once. It does not block.
func (c *Client) HeartbeatNow() { c.heartbeatHint.Wake() }

// Suspect replaces the suspicions that every heartbeat carries, and sends one at once. It keeps the slice and does not block. The policy
// must allow private messages.
func (c *Client) Suspect(suspicions []private.Suspicion) {
	c.suspicions.Store(&suspicions)
	c.HeartbeatNow()
}

// ReportTier makes every heartbeat carry what report returns. report must not block.
func (c *Client) ReportTier(report func() *private.TierReport) { c.tierReport.Store(&report) }

// ControlledShutdown asks the controller to move all leaderships away. It returns when the controller agrees to the stop or ctx ends. It
// may be called again, but it cannot be undone (registration.G2).
//
// The controller moves the leaderships at the first heartbeat, and fences the broker at a later one, once the other brokers know. In
// between, moved is called unless it is nil. For as long as that takes, the broker stays among those that clients are told of.
func (c *Client) ControlledShutdown(ctx context.Context, moved func()) error {
	c.stopping.Store(true)
	for retry := heartbeatRetry; ; retry *= 2 {
		resp, err := c.heartbeat(ctx)
		if err == nil && resp.ShouldShutdown {
			return nil
		}
		if err == nil && moved != nil {
			moved()
			moved = nil
		}
		limit := shutdownRetry
		if err != nil {
			limit = registrationRetry
		}
		retry = min(retry, limit)
		if !c.o.Loops.Sleep(ctx, retry, nil) {
			return fmt.Errorf("the controller did not agree to the stop in time: %w", errors.Join(err, ctx.Err()))
		}
	}
}

// heartbeat sends the broker's current state. The flags come from that state and not from the caller, so concurrent heartbeats agree.
func (c *Client) heartbeat(ctx context.Context) (*kmsg.BrokerHeartbeatResponse, error) {
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.Version, req.BrokerID, req.BrokerEpoch = heartbeatVersion, c.o.NodeID, c.Epoch()
	req.WantFence, req.WantShutdown = !c.dirReporter.startupReported(), c.stopping.Load()
	req.CurrentMetadataOffset = c.o.MetadataOffset()
	if suspicions := c.suspicions.Load(); suspicions != nil {
		private.SetSuspicions(req, *suspicions)
	}
	private.SetDiskFaults(req, c.diskFaults.current())
	if report := c.tierReport.Load(); report != nil {
		private.SetTierReport(req, (*report)())
	}
	if c.o.Report != nil {
		c.o.Report(req)
	}
	for _, d := range c.o.Dirs {
		if d.Err() != nil && !d.ID().IsZero() {
			req.OfflineLogDirs = append(req.OfflineLogDirs, d.ID())
		}
		if d.Err() == nil && c.o.Config().Log.IsCordoned(d.Path()) {
			req.Version, req.CordonedLogDirs = cordonVersion, append(req.CordonedLogDirs, d.ID())
		}
	}
	c.logEnds.attachAnswers(req)
	sent := time.Now()
	resp, err := ask[*kmsg.BrokerHeartbeatResponse](ctx, c, req)
	if err != nil {
		c.noteOutcome(sent, err)
		return nil, err
	}
	c.logEnds.takeQueries(resp)
	c.diskFaults.answered(resp)
	err = kerr.ErrorForCode(resp.ErrorCode)
	c.noteOutcome(sent, err)
	if err == nil && c.o.Accepted != nil {
		c.o.Accepted(sent, resp.IsCaughtUp && !resp.IsFenced)
	}
	return resp, err
}

// mustRegisterAgain reports whether a heartbeat failed because the controller does not know the registration, and logs it.
func (c *Client) mustRegisterAgain(err error) bool {
	if c.stopping.Load() || !errors.Is(err, kerr.StaleBrokerEpoch) && !errors.Is(err, kerr.BrokerIDNotRegistered) {
		return false
	}
	c.o.Logger.Warn("the controller does not know this broker's registration: registering again", zap.Error(err))
	return true
}
