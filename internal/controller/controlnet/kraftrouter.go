package controlnet

import (
	"context"
	"fmt"
	"math"
	"net/netip"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
)

// forwardToKafka is sendInEnvelope for a controller of Apache Kafka, which serves apis.
func (r *Router) forwardToKafka(ctx context.Context, apis peer.Versions, to Active, who sender, req kmsg.Request) (resp kmsg.Response, err error) {
	if _, err := netip.ParseAddr(who.Host); err != nil {
		who.Host = netip.IPv4Unspecified().String() // Kafka refuses an envelope without an address
	}
	switch version, unsupported := apis.Choose(req); {
	case who.Principal == (identity.Principal{}): // the broker acts in its own name, so its connection's principal must count
		resp, err = send(ctx, r.o.Peers, to, req)
	case unsupported != nil || version != req.GetVersion(): // a lower version could drop a field that the client relies on
		err = fmt.Errorf("the controllers run an Apache Kafka that does not serve version %d of %s: %w",
			req.GetVersion(), kmsg.NameForKey(req.Key()), kerr.UnsupportedVersion)
	default:
		resp, err = r.sendInEnvelope(ctx, to, who, req)
	}
	if err == nil {
		r.awaitCommitted(ctx, to)
	}
	return resp, err
}

// awaitCommitted waits until this node knows what Kafka's controller has committed by now, so that a client reads its own
// change. A failure only ends the wait. A fetch beyond the end of the log is answered at once, with the high watermark.
func (r *Router) awaitCommitted(ctx context.Context, to Active) {
	ctx, cancel := context.WithTimeout(ctx, visibleTimeout)
	defer cancel()
	answer, err := send(ctx, r.o.Peers, to, kraftFetch(model.KRaftPosition{EndOffset: math.MaxInt64, Epoch: to.Epoch}, to.Epoch))
	if err != nil {
		return
	}
	if p, err := onlyPartition(answer.(*kmsg.FetchResponse)); err == nil {
		_ = r.o.VisibleInKRaft(ctx, p.HighWatermark) // the change is committed; a client that does not see it yet retries
	}
}
