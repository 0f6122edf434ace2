package clientmetrics

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/record"
)

const (
	// maxDecoders is how many payloads are decoded at a time, and maxDecoderBytes what a codec may need for one.
	maxDecoders     = 2
	maxDecoderBytes = 16 << 20

	// A client's series end after it has missed missedPushes pushes. They stay for at least minLife, also after its last
	// push, so that a scrape sees them.
	missedPushes = 3
	minLife      = time.Minute
	// sweepInterval is the shortest time between two searches for series that have ended.
	sweepInterval = time.Second
)

// Codecs returns the compression types that a push may use beside none, the preferred one first.
func Codecs() []int8 {
	return []int8{int8(record.Zstd), int8(record.LZ4), int8(record.Gzip), int8(record.Snappy)}
}

// Receiver keeps the last push of every client. It is safe for concurrent use and has no goroutine of its own.
type Receiver struct {
	limits   config.Telemetry
	log      *zap.Logger
	parsed   parsedSubscriptions
	decoders chan struct{}

	mu struct {
		sync.Mutex
		byInstance   map[model.UUID]*push
		byConnection map[connection]*push
		swept        time.Time
		totals
	}
}

// totals are the receiver's own figures.
type totals struct {
	// series counts what telemetry.max.series bounds.
	series            int
	accepted, refused int
	omitted           omissions
}

type connection struct{ host, port string }

// push is an accepted push. It never changes once it is stored.
type push struct {
	client       Client
	subscription int32
	terminating  bool
	// next is when the client may push again.
	next, expires time.Time
	series        []series
}

// size includes the series that describes the client.
func (p *push) size() int { return 1 + len(p.series) }

func (p *push) connection() connection { return connection{p.client.Host, p.client.Port} }

// NewReceiver returns a receiver without clients. The logger should limit its rate, because clients repeat what has failed.
func NewReceiver(limits config.Telemetry, log *zap.Logger) *Receiver {
	r := &Receiver{limits: limits, log: log, decoders: make(chan struct{}, maxDecoders)}
	r.mu.byInstance, r.mu.byConnection = map[model.UUID]*push{}, map[connection]*push{}
	return r
}

// Push replaces the series of a client. The error wraps the *kerr.Error for the response.
func (r *Receiver) Push(ctx context.Context, img *metadata.Image, c *Client, req *kmsg.PushTelemetryRequest) error {
	err := r.receive(ctx, img, c, req)
	if errors.Is(err, kerr.TelemetryTooLarge) || errors.Is(err, kerr.InvalidRecord) { // the response has no field for the reason
		r.log.Warn("the metrics of a client are refused", zap.String("client_id", identityLabel(c.ID)), zap.String("host", c.Host),
			zap.Error(err))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.mu.refused++
	} else {
		r.mu.accepted++
	}
	return err
}

func (r *Receiver) receive(ctx context.Context, img *metadata.Image, c *Client, req *kmsg.PushTelemetryRequest) error {
	if c.Instance.IsZero() {
		return kerr.InvalidRequest
	}
	s, now := r.Subscription(img, c), time.Now()
	if req.SubscriptionID != s.ID {
		return kerr.UnknownSubscriptionID
	}
	if len(s.Prefixes) == 0 {
		return nil
	}
	// Half of the interval allows for a push that the network has delayed.
	p := &push{client: *c, subscription: s.ID, terminating: req.Terminating, next: now.Add(s.Interval / 2), expires: now.Add(minLife)}
	if !p.terminating {
		p.expires = now.Add(max(minLife, missedPushes*s.Interval))
	}
	p.client.ID, p.client.SoftwareName = identityLabel(c.ID), identityLabel(c.SoftwareName)
	p.client.SoftwareVersion = identityLabel(c.SoftwareVersion)
	if err := r.admit(p, now); err != nil {
		return err
	}
	var omitted omissions
	var err error
	if p.series, omitted, err = r.read(ctx, req, &s); err != nil {
		return err
	}
	return r.store(p, omitted, now)
}

// admit checks a push against the client's previous one, before it is decoded.
func (r *Receiver) admit(p *push, now time.Time) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sweepLocked(now)
	return r.admitLocked(p, now)
}

func (r *Receiver) admitLocked(p *push, now time.Time) error {
	switch last := r.mu.byInstance[p.client.Instance]; {
	case last == nil:
	case last.terminating || last.client.User != p.client.User:
		return kerr.InvalidRequest
	case last.subscription == p.subscription && !p.terminating && now.Before(last.next):
		return kerr.ThrottlingQuotaExceeded
	}
	return nil
}

func (r *Receiver) read(ctx context.Context, req *kmsg.PushTelemetryRequest, s *Subscription) ([]series, omissions, error) {
	select {
	case r.decoders <- struct{}{}:
		defer func() { <-r.decoders }()
	case <-ctx.Done():
		return nil, omissions{}, kerr.RequestTimedOut
	}
	payload, err := r.decompress(req.CompressionType, req.Metrics)
	if err != nil {
		return nil, omissions{}, err
	}
	list, omitted, err := decode(payload, s)
	if err != nil {
		return nil, omissions{}, fmt.Errorf("the payload is no OTLP MetricsData: %w: %w", err, kerr.InvalidRecord)
	}
	return list, omitted, nil
}

func (r *Receiver) decompress(compression int8, payload []byte) ([]byte, error) {
	codec, limit := record.Codec(compression), int(r.limits.MaxBytes)
	tooLarge := fmt.Errorf("the payload exceeds telemetry.max.bytes of %d: %w", limit, kerr.TelemetryTooLarge)
	switch {
	case codec != record.None && !slices.Contains(Codecs(), compression):
		return nil, kerr.UnsupportedCompressionType
	case len(payload) > limit:
		return nil, tooLarge
	case codec == record.None || len(payload) == 0:
		return payload, nil
	case record.DecoderBytes(codec, payload) > max(limit, maxDecoderBytes):
		return nil, fmt.Errorf("the payload is not valid %s, or needs too much memory to decompress: %w", codec, kerr.InvalidRecord)
	}
	plain, err := record.Decompress(nil, codec, payload, limit)
	switch {
	case errors.Is(err, record.ErrTooLarge):
		return nil, tooLarge
	case err != nil:
		return nil, fmt.Errorf("%w: %w", err, kerr.InvalidRecord)
	}
	return plain, nil
}

// store keeps as much of a push as there is room for. A client never loses the room that its previous push had.
func (r *Receiver) store(p *push, omitted omissions, now time.Time) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.admitLocked(p, now); err != nil { // another push may have come between
		return err
	}
	r.removeLocked(r.mu.byInstance[p.client.Instance])
	r.removeLocked(r.mu.byConnection[p.connection()])
	room := int(r.limits.MaxSeries) - r.mu.series
	if p.size() > room {
		kept := max(0, room-1)
		omitted.overLimit += len(p.series) - kept
		p.series = slices.Clone(p.series[:kept])
		r.log.Warn("metrics of clients are left out: subscribe to fewer, or raise telemetry.max.series",
			zap.Int32("limit", r.limits.MaxSeries))
	}
	r.mu.omitted.unsupported += omitted.unsupported
	r.mu.omitted.overLimit += omitted.overLimit
	if room > 0 {
		r.mu.byInstance[p.client.Instance], r.mu.byConnection[p.connection()] = p, p
		r.mu.series += p.size()
	}
	return nil
}

func (r *Receiver) removeLocked(p *push) {
	if p == nil {
		return
	}
	delete(r.mu.byInstance, p.client.Instance)
	delete(r.mu.byConnection, p.connection())
	r.mu.series -= p.size()
}

func (r *Receiver) sweepLocked(now time.Time) {
	if now.Sub(r.mu.swept) < sweepInterval {
		return
	}
	r.mu.swept = now
	for _, p := range r.mu.byInstance {
		if !now.Before(p.expires) {
			r.removeLocked(p)
		}
	}
}
