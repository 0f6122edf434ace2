package quota

import (
	"cmp"
	"context"
	"hash/maphash"
	"net"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/metadata"
)

const (
	// shardCount spreads the sensors over locks, so that clients with different budgets rarely contend.
	shardCount = 64
	// shardBytes bounds the sensors of one shard (quota.Q4). All shards hold about 125,000 sensors with short names in 128 MiB.
	shardBytes = 2 << 20
	// sensorBytes is the approximate size of a sensor with the default window, without its names.
	sensorBytes = 1024
	// sensorRetention is how long an idle sensor stays for the metrics while there is room.
	sensorRetention = time.Hour
	// sweepInterval is the least time between two scans of a shard for idle sensors.
	sweepInterval = time.Second
)

// Options configures a Manager.
type Options struct {
	Config config.Quotas
	// LookupHost resolves the host names of IP entities. The default is the system's resolver.
	LookupHost func(ctx context.Context, host string) ([]string, error)
	// Logger may be nil.
	Logger *zap.Logger
}

// Manager holds the usage of all clients of one node. It has no goroutine. Safe for concurrent use.
type Manager struct {
	clientWindow, mutationWindow window

	lookupHost func(ctx context.Context, host string) ([]string, error)
	log        *zap.Logger
	addresses  addressCache
	seed       maphash.Seed
	shards     [shardCount]shard
}

// New returns a Manager without any usage.
func New(o Options) *Manager {
	if o.LookupHost == nil {
		o.LookupHost = net.DefaultResolver.LookupHost
	}
	return &Manager{
		clientWindow:   window{float64(o.Config.Windows), o.Config.Window.Seconds()},
		mutationWindow: window{float64(o.Config.ControllerWindows), o.Config.ControllerWindow.Seconds()},
		lookupHost:     o.LookupHost, log: logging.Limit(cmp.Or(o.Logger, zap.NewNop()), time.Minute, 3), seed: maphash.MakeSeed(),
	}
}

// sensorID names a budget. Its entity is the configured one, with each default replaced by the client's own name (quota.Q2).
type sensorID struct {
	key    metadata.QuotaKey
	entity metadata.QuotaEntity
}

func (id *sensorID) size() int {
	return sensorBytes + len(id.entity.User.Name) + len(id.entity.ClientID.Name) + len(id.entity.IP.Name)
}

// sensor is the usage of one budget. The lock of its shard guards it.
type sensor struct {
	rate     sampledRate
	bucket   tokenBucket
	lastUsed time.Time
	totals
}

// totals is what the metrics show of a sensor.
type totals struct {
	limit, used, throttles, throttleSeconds float64
}

// count adds an outcome to the totals.
func (t *totals) count(used float64, throttle time.Duration) {
	if t.used += used; throttle > 0 {
		t.throttles++
		t.throttleSeconds += throttle.Seconds()
	}
}

type shard struct {
	sync.Mutex
	sensors map[sensorID]*sensor
	bytes   int
	swept   time.Time
}

// budget is a limit that applies to a client.
type budget struct {
	sensorID
	// configured is the entity that sets the limit.
	configured metadata.QuotaEntity
	limit      float64
}

// lockSensor returns the sensor of a budget and its locked shard, which the caller must unlock.
func (m *Manager) lockSensor(b budget, now time.Time) (*sensor, *shard) {
	sh := &m.shards[maphash.Comparable(m.seed, b.sensorID)%shardCount]
	sh.Lock()
	s := sh.sensors[b.sensorID]
	if s == nil {
		m.sweepLocked(sh, now)
		if sh.bytes >= shardBytes && b.entity != b.configured {
			sh.Unlock()
			m.log.Warn("too many clients use a default quota at once; new ones share one budget", zap.Stringer("quota", b.key))
			b.entity = b.configured
			return m.lockSensor(b, now)
		}
		s = sh.addLocked(b.sensorID)
	}
	s.limit, s.lastUsed = b.limit, now
	return s, sh
}

func (sh *shard) addLocked(id sensorID) *sensor {
	if sh.sensors == nil {
		sh.sensors = map[sensorID]*sensor{}
	}
	id.entity.ClientID.Name = strings.Clone(id.entity.ClientID.Name) // it must not keep a request's memory alive
	s := &sensor{}
	sh.sensors[id] = s
	sh.bytes += id.size()
	return s
}

// sweepLocked drops sensors that no longer affect any throttle time: after sensorRetention, or at once if the shard is full.
func (m *Manager) sweepLocked(sh *shard, now time.Time) {
	if now.Sub(sh.swept) < sweepInterval {
		return
	}
	sh.swept = now
	full := sh.bytes >= shardBytes
	for id, s := range sh.sensors {
		idle := now.Sub(s.lastUsed)
		if (full || idle >= sensorRetention) && idle.Seconds() >= max(m.clientWindow.span(), s.bucket.spent/s.limit) {
			delete(sh.sensors, id)
			sh.bytes -= id.size()
		}
	}
}
