package server

import (
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/logging"
)

func newRequestLog(log *zap.Logger) *zap.Logger {
	log, _ = logging.WithLevels(log)
	return log.Named("requests")
}

// logRequest stands in for Kafka's request logger. It leaves out the bodies, which may hold secrets.
func (c *conn) logRequest(p *pending, now time.Time) {
	line := c.s.requestLog.Check(zap.DebugLevel, "Completed request")
	if line == nil || p.api == nil || p.request.Peer == nil {
		return
	}
	caller := p.request.Caller()
	line.Write(zap.String("api", p.api.Name()), zap.Int16("version", p.request.Version), zap.Int32("correlation", p.corr),
		zap.Stringer("principal", caller.Principal), zap.Stringer("peer", c.socket.RemoteAddr()),
		zap.String("listener", caller.Listener), zap.String("client", caller.ClientID), zap.Int("bytes", p.size),
		zap.Duration("took", now.Sub(p.received)))
}
