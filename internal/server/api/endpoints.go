package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// endpoint is a broker's address on one listener.
type endpoint struct {
	id   int32
	host string
	port int32
	rack *string // nil for none
}

// endpointOf returns a broker's endpoint. ok is false if the broker is unknown, is fenced, or lacks the listener.
func endpointOf(img *metadata.Image, id int32, listener string) (e endpoint, ok bool) {
	b := img.Broker(id)
	if b == nil || b.Fenced {
		return endpoint{}, false
	}
	return listenerOf(b, listener)
}

// listenerOf returns a broker's endpoint, fenced or not.
func listenerOf(b *metadata.Broker, listener string) (e endpoint, ok bool) {
	l, ok := b.Listener(listener)
	if !ok {
		return endpoint{}, false
	}
	e = endpoint{id: b.ID, host: l.Host, port: int32(l.Port)}
	if b.Rack != "" {
		e.rack = &b.Rack
	}
	return e, true
}

// controllerHint returns the broker to which clients should send controller requests, or -1. Every broker forwards them. It
// prefers the active controller, and then this broker, which is known to be alive.
func (s *Service) controllerHint(img *metadata.Image, listener string) int32 {
	leader, _ := s.Cluster.Leader()
	for _, id := range []int32{leader, s.NodeID} {
		if _, ok := endpointOf(img, id, listener); ok {
			return id
		}
	}
	for b := range img.Brokers() {
		if _, ok := listenerOf(b, listener); ok && !b.Fenced {
			return b.ID
		}
	}
	return model.NoLeader
}

// leaderHints collects the endpoints of the new leaders that a response names (KIP-951).
type leaderHints struct {
	img      *metadata.Image
	listener string
	found    map[int32]endpoint // nil until the first
}

func newLeaderHints(img *metadata.Image, listener string) leaderHints {
	return leaderHints{img: img, listener: listener}
}

// add reports whether a response with this error should name the leader. If so, it records the leader's endpoint.
func (h *leaderHints) add(err error, leader int32) bool {
	if err == nil || leader < 0 || !errors.Is(err, kerr.NotLeaderForPartition) && !errors.Is(err, kerr.FencedLeaderEpoch) {
		return false
	}
	if e, ok := endpointOf(h.img, leader, h.listener); ok {
		if h.found == nil {
			h.found = map[int32]endpoint{}
		}
		h.found[leader] = e
	}
	return true
}

// brokers lists the endpoints by id.
func (h *leaderHints) brokers() []endpoint {
	if h.found == nil { // the common case, which must not allocate
		return nil
	}
	var out []endpoint
	for _, id := range lists.SortedKeys(h.found) {
		out = append(out, h.found[id])
	}
	return out
}
