package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/broker"
	"github.com/kbroker/kbroker/internal/server/fetchsession"
)

func (s *Service) servesLegacy() bool { return s.Cluster.Config().Sockets.LegacyClients }

// admitLegacy counts a request of a legacy version and reports whether its handler may run. Produce always reaches its handler,
// because its legacy versions are always advertised.
func (s *Service) admitLegacy(a *API, r *Request) bool {
	client, first := s.legacy.Count(a.Key, r.Version, r.Peer.Principal.Name, r.Caller().ClientID)
	client = append(client, zap.String("host", r.Peer.Host), zap.String("listener", r.Peer.Listener))
	served := s.servesLegacy()
	if !served {
		s.limitedLog.Warn("a legacy request version was refused: update the client, or set legacy.clients.enable=true", client...)
	} else if first && s.Logger != nil {
		s.Logger.Info("a client uses a legacy request version", client...)
	}
	return served || a.Key == int16(kmsg.Produce)
}

// fetchMin is the first version of Fetch in which records travel as batches.
const fetchMin = 4

func (s *Service) fetchLegacy(ctx context.Context, r *Request, fc *fetchsession.Context, req broker.FetchRequest) Reply {
	results, sets, buffer := s.legacy.Fetch(ctx, s.Data, r.meter.charge, r.Version, req)
	throttle, admitted := r.meter.admitFetch(buffer.Len())
	if !admitted {
		buffer.Release()
		clear(sets)
	}
	a := s.fetchAnswer(fc, r.Version, r.Peer.Listener, false, results, sets)
	a.converted = buffer
	return Reply{Throttle: throttle, Fetch: a}
}
