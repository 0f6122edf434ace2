package legacy

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/protocol/record"
)

// Converter belongs to the requests of legacy versions. No other request touches it (api.A7). It is safe for
// concurrent use.
type Converter struct {
	config  func() *config.Config
	log     *zap.Logger
	clients legacyClients
	// slots has an element for each running conversion. That bounds their memory and their share of the CPU.
	slots chan struct{}
	// Unsent counts the bytes of the buffers of converted responses that are not sent yet.
	Unsent atomic.Int64

	produced, fetched conversionStats
}

type conversionStats struct{ records, nanoseconds atomic.Int64 }

// New returns a Converter. log should be rate-limited, because clients repeat what has failed.
func New(cfg func() *config.Config, log *zap.Logger) *Converter {
	return &Converter{config: cfg, log: log, slots: make(chan struct{}, max(2, runtime.GOMAXPROCS(0)/2))}
}

// Charge runs a function and charges its time to the request quota of the client.
type Charge func(work func())

// convert runs a conversion once a slot is free, and charges its time to the request quota. It fails only if ctx ends
// first.
func (l *Converter) convert(ctx context.Context, charge Charge, stats *conversionStats, run func() (records int)) error {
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
	charge(func() { stats.records.Add(int64(run())) })
	stats.nanoseconds.Add(int64(time.Since(began)))
	return nil
}

// Up returns the broker.ProduceRequest.Convert of a legacy request.
func (l *Converter) Up(ctx context.Context, charge Charge, host string) func([]byte, *config.Topic) ([]byte, error) {
	return func(set []byte, topic *config.Topic) ([]byte, error) {
		if !record.IsMessageSet(set) {
			return set, nil // Kafka takes a batch in any version
		}
		var batch record.Batch
		var refused error
		if err := l.convert(ctx, charge, &l.produced, func() int {
			if batch, refused = record.UpConvert(set, int(topic.MaxMessageBytes), record.MaxBatchContent); refused != nil {
				return 0
			}
			return int(batch.Count())
		}); err != nil {
			return nil, err
		}
		if refused != nil { // these versions have no field for the reason
			l.log.Info("messages of a legacy producer were refused", zap.String("host", host), zap.Error(refused))
		}
		return batch, refused
	}
}
