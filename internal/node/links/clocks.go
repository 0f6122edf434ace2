package links

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node/clocks"
	"github.com/kbroker/kbroker/protocol/private"
)

// ClockPeers implements clocks.Options.Peers. Apache Kafka's nodes cannot tell their time, and a dedicated controller has no
// credentials for brokers.
func (l *Links) ClockPeers() (peers []clocks.Peer) {
	img, self := l.o.Image(), &l.o.Config.Node
	for _, v := range l.Voters() {
		if v.ID != self.ID && img.Policy().PrivateMessages {
			address := net.JoinHostPort(v.Host, strconv.Itoa(int(v.Port)))
			peers = append(peers, clocks.Peer{Node: v.ID, Address: address, Voter: true, Broker: img.Broker(v.ID) != nil})
		}
	}
	if !self.Broker {
		return peers
	}
	var serving, fenced []clocks.Peer
	for b := range img.Brokers() {
		address, err := l.BrokerAddress(b.ID)
		switch p := (clocks.Peer{Node: b.ID, Address: address, Broker: true}); {
		case err != nil || b.ID == self.ID || !img.RunsKbroker(b.ID):
		case slices.ContainsFunc(peers, func(voter clocks.Peer) bool { return voter.Node == b.ID }):
		case b.Fenced:
			fenced = append(fenced, p)
		default:
			serving = append(serving, p)
		}
	}
	return slices.Concat(peers, serving, fenced)
}

// AskTime implements clocks.Options.Ask. It goes by the level that the peer supports, so it also works
// under Apache Kafka's controllers.
func (l *Links) AskTime(ctx context.Context, p clocks.Peer) (time.Time, error) {
	pool := l.brokers
	if p.Voter {
		pool = l.own
	}
	resp, err := pool.DoAtIfSupported(ctx, p.Node, p.Address, metadata.FeatureKbrokerVersion, metadata.OldestServedLevel,
		&private.ProbeRequest{WantTime: true})
	if err != nil {
		return time.Time{}, err
	}
	answer := resp.(*private.ProbeResponse)
	if answer.ErrorCode == 0 && answer.TimeMillis == 0 {
		return time.Time{}, errors.New("it has not started yet")
	}
	return time.UnixMilli(answer.TimeMillis), kerr.ErrorForCode(answer.ErrorCode)
}
