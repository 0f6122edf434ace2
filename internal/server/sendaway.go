package server

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/server/api"
)

// errSentAway ends a connection whose client should ask another broker.
var errSentAway = errors.New("closed so that the client asks another broker for its leaders")

// sentAwayReason is the label of those connections in the metrics.
const sentAwayReason = "stale metadata"

// checkAffinity records what the connection is used for. Only the reader may call it, before the request is served.
//
// It returns errSentAway for a client of a broker that is cut off. Such a broker still names itself as the leader, and after an error
// the client would ask it again on the same connection. A client that keeps losing its connection asks another broker.
func (c *conn) checkAffinity(p *pending) error {
	if p.intercepted || c.s.o.Image == nil {
		return nil
	}
	img := c.s.o.Image()
	if img.BrokerCount() < 2 {
		return nil
	}
	a := api.Affinity(c.affinity.Load()) | api.AffinityOf(img, p.request.Body)
	c.affinity.Store(uint32(a))
	if a&api.ServedAlone != 0 || !c.s.o.CutOff() {
		c.askingSince = time.Time{}
		return nil
	}
	if c.needsAnotherBroker(img, p, a) {
		c.s.metrics.refused.WithLabelValues(sentAwayReason).Inc()
		return errSentAway
	}
	return nil
}

// needsAnotherBroker reports whether a broker that is cut off can do nothing more for the client.
func (c *conn) needsAnotherBroker(img *metadata.Image, p *pending, a api.Affinity) bool {
	if a&api.Consumes != 0 {
		return c.keepsFetchingNothing(p)
	}
	return api.SeeksReplaceableLeader(img, p.request.Body, c.s.o.MayHaveNewLeader) || c.keepsAsking(img, p)
}

// askingPatience is how long a connection may ask a broker that is cut off for leaders or for new records. Commands and new consumers
// need a few answers, and no other node may be left to give them.
const askingPatience = time.Second

// noteFetchAnswer records whether a consumer is about to get records.
func (c *conn) noteFetchAnswer(answer *api.FetchAnswer) {
	if api.Affinity(c.affinity.Load())&api.Consumes != 0 {
		c.fetchedNothing.Store(c.s.o.CutOff() && answer.RecordBytes() == 0)
	}
}

// keepsFetchingNothing reports whether a consumer has read all that this broker has. New records go to another leader, if there is one.
// The first fetch of a connection is always served, and so is each one after records, so the last running node stays readable.
func (c *conn) keepsFetchingNothing(p *pending) bool {
	if c.askingSince.IsZero() || !c.fetchedNothing.Load() {
		c.askingSince = p.received
	}
	return p.received.Sub(c.askingSince) >= askingPatience
}

// keepsAsking reports whether the client only repeats its question for leaders that may have been replaced. Java and librdkafka ask a
// broker to which they are connected. If that one is cut off together with the old leader, they would get the same answer for ever.
func (c *conn) keepsAsking(img *metadata.Image, p *pending) bool {
	if _, isMetadata := p.request.Body.(*kmsg.MetadataRequest); !isMetadata {
		c.askingSince = time.Time{}
	}
	if !api.AsksForReplaceableLeader(img, p.request.Body, c.s.o.MayHaveNewLeader) {
		return false
	}
	if c.askingSince.IsZero() {
		c.askingSince = p.received
	}
	return p.received.Sub(c.askingSince) >= askingPatience
}

// SendClientsAway resets the connections that depend on this broker being a leader. Their open requests get no answer, and the call
// does not wait for those that are stuck in a disk.
func (s *Server) SendClientsAway() { s.sendAway(api.NeedsLeader, 0) }

// SendProducersAway is SendClientsAway for the connections that this broker cannot serve at all without its followers.
func (s *Server) SendProducersAway() { s.sendAway(api.NeedsFollowers, api.ServedAlone|api.Consumes) }

func (s *Server) sendAway(with, without api.Affinity) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.stopped {
		return
	}
	for c := range s.mu.conns {
		a := api.Affinity(c.affinity.Load())
		if c.alive.Err() == nil && a&with != 0 && a&without == 0 {
			s.metrics.refused.WithLabelValues(sentAwayReason).Inc()
			s.group.Go(func() { c.close(errSentAway) }) // It may close files.
		}
	}
}
