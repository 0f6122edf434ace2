package quota

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/metadata"
)

const (
	// lookupTimeout bounds the resolution of host names, per request or per refresh of the address table.
	lookupTimeout = 2 * time.Second
	// addressTTL is how long resolved host names are used.
	addressTTL = time.Minute
)

// addressCache holds the connection limits by address, because entities may name hosts or spell an address in several ways.
type addressCache struct {
	refreshing sync.Mutex
	table      atomic.Pointer[addressTable]
}

// addressTable is immutable.
type addressTable struct {
	quotas metadata.Quotas
	built  time.Time
	limits map[netip.Addr]float64
	hosts  map[string][]netip.Addr // by entity name
}

// AdmitConnection counts a new connection from an IP address. A connection that is not admitted should be held for delay, at most one
// sample of the window, and then closed (KIP-612). One caller at a time may block for up to 2 s to resolve host names.
func (m *Manager) AdmitConnection(quotas metadata.Quotas, host string, now time.Time) (delay time.Duration, admit bool) {
	if quotas.Len() == 0 {
		return 0, true
	}
	b := budget{sensorID: sensorID{metadata.ConnectionCreationRate, metadata.QuotaEntity{IP: named(host)}}}
	b.configured = b.entity
	if b.limit = quotas.Of(b.entity)[b.key]; b.limit == 0 {
		addr, _ := parseAddr(host)
		b.limit = m.addressLimits(quotas, now)[addr]
	}
	if b.limit == 0 {
		b.configured.IP = Name(nil)
		b.limit = quotas.Of(b.configured)[b.key]
	}
	if b.limit == 0 {
		return 0, true
	}
	s, sh := m.lockSensor(b, now)
	defer sh.Unlock()
	return s.admit(m.clientWindow, 1, throttleOf(m.clientWindow.size), now)
}

// addressLimits refreshes the address table if needed. Other callers use the old table meanwhile, so a slow resolver delays only one.
func (m *Manager) addressLimits(quotas metadata.Quotas, now time.Time) map[netip.Addr]float64 {
	old := m.addresses.table.Load()
	if old == nil {
		old = &addressTable{}
	}
	if old.quotas.Same(quotas) && now.Sub(old.built) < addressTTL || !m.addresses.refreshing.TryLock() {
		return old.limits
	}
	defer m.addresses.refreshing.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	t := &addressTable{quotas: quotas, built: now, limits: map[netip.Addr]float64{}, hosts: map[string][]netip.Addr{}}
	for e, limits := range quotas.All() {
		if e.IP.Match != metadata.QuotaNamed {
			continue
		}
		addrs, err := m.Resolve(ctx, e.IP.Name)
		if err != nil {
			m.log.Warn("the host of a connection quota does not resolve; its last known addresses are used", zap.String("host", e.IP.Name), zap.Error(err))
			addrs = old.hosts[e.IP.Name]
		}
		t.hosts[e.IP.Name] = addrs
		for _, addr := range addrs {
			t.limits[addr] = limits[metadata.ConnectionCreationRate]
		}
	}
	m.addresses.table.Store(t)
	return t.limits
}

// Resolve returns the addresses that the name of an IP entity stands for. It waits at most 2 s.
func (m *Manager) Resolve(ctx context.Context, name string) (addrs []netip.Addr, err error) {
	if addr, ok := parseAddr(name); ok {
		return []netip.Addr{addr}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	found, err := m.lookupHost(ctx, name)
	for _, text := range found {
		if addr, ok := parseAddr(text); ok {
			addrs = append(addrs, addr)
		}
	}
	return addrs, err
}
