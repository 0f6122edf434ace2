package api

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/protocol/record"
)

// legacyState belongs to the requests of legacy versions. No other request touches it (A7).
type legacyState struct {
	clients legacyClients
	// slots has an element for each running conversion. That bounds their memory and their share of the processors.
	slots chan struct{}
	// unsent counts the bytes of the buffers of converted responses that are not sent yet.
	unsent atomic.Int64

	produced, fetched conversionStats
}

type conversionStats struct{ records, nanoseconds atomic.Int64 }

func newLegacyState() *legacyState {
	return &legacyState{slots: make(chan struct{}, max(2, runtime.GOMAXPROCS(0)/2))}
}

// convert runs a conversion once a slot is free, and charges its time to the request quota. It fails only if ctx ends first.
func (l *legacyState) convert(ctx context.Context, m *meter, stats *conversionStats, run func() (records int)) error {
	select {
	case l.slots <- struct{}{}: // a free slot wins over an ended context, so that a stopping broker still answers
	default:
		select {
		case l.slots <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	defer func() { <-l.slots }()
	began := time.Now()
	m.charge(func() { stats.records.Add(int64(run())) })
	stats.nanoseconds.Add(int64(time.Since(began)))
	return nil
}

func (s *Service) servesLegacy() bool { return s.Cluster.Config().Sockets.LegacyClients }

// admitLegacy counts a request of a legacy version and reports whether its handler may run. Produce always reaches its handler,
// because its legacy versions are always advertised.
func (s *Service) admitLegacy(a *API, r *Request) bool {
	client := newLegacyClient(a, r)
	first, served := s.legacy.clients.count(client, time.Now()), s.servesLegacy()
	if !served {
		s.limitedLog.Warn("a legacy request version was refused: update the client, or set legacy.clients.enable=true", client.fields(r)...)
	} else if first && s.Logger != nil {
		s.Logger.Info("a client uses a legacy request version", client.fields(r)...)
	}
	return served || a.Key == int16(kmsg.Produce)
}

// upConverter returns the broker.ProduceRequest.Convert of a legacy request.
func (s *Service) upConverter(ctx context.Context, r *Request) func([]byte, *config.Topic) ([]byte, error) {
	return func(set []byte, topic *config.Topic) ([]byte, error) {
		if !record.IsMessageSet(set) {
			return set, nil // Kafka takes a batch in any version
		}
		var batch record.Batch
		var refused error
		if err := s.legacy.convert(ctx, r.meter, &s.legacy.produced, func() int {
			if batch, refused = record.UpConvert(set, int(topic.MaxMessageBytes), record.MaxBatchContent); refused != nil {
				return 0
			}
			return int(batch.Count())
		}); err != nil {
			return nil, err
		}
		if refused != nil { // these versions have no field for the reason
			s.limitedLog.Info("messages of a legacy producer were refused", zap.String("host", r.Peer.Host), zap.Error(refused))
		}
		return batch, refused
	}
}
