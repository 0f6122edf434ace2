package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

var errNoDemotions = errors.New("the cluster cannot demote brokers, because it runs Apache Kafka or a release of kbroker before 0.8.0")

// SetDemoted makes a broker lead only where no other one can, or ends that. It returns how many partitions the broker leads afterwards.
// The broker need not answer, and repeating the call is harmless.
func (c *Client) SetDemoted(ctx context.Context, id int32, demoted bool) (leaders int, err error) {
	brokers, err := c.brokersWithLast(ctx, id)
	if err != nil {
		return 0, err
	}
	pool := peer.NewPool(PeerOptions(c.Kgo))
	defer pool.Close()
	var unanswered error
	for _, b := range brokers {
		attempt, cancel := HalfOfDeadline(ctx)
		resp, err := pool.DoIfSupported(attempt, BrokerAddress(b), metadata.FeatureKbrokerVersion, metadata.OldestServedLevel,
			&private.DemoteBrokerRequest{BrokerID: id, Demoted: demoted})
		cancel()
		if errors.Is(err, peer.ErrUnsupported) {
			return 0, errNoDemotions
		}
		if err != nil {
			unanswered = cmp.Or(unanswered, fmt.Errorf("%w; the change needs an active controller, see kbroker health", NoAnswer(b, err)))
			continue
		}
		answer := resp.(*private.DemoteBrokerResponse)
		if answer.ErrorCode == kerr.BrokerIDNotRegistered.Code {
			return 0, NoSuchBroker(id)
		}
		return int(answer.Leaders), RefusedCode(fmt.Sprint("broker ", id), answer.ErrorCode, answer.ErrorMessage)
	}
	return 0, cmp.Or(unanswered, errors.New("the cluster has no broker that serves clients"))
}

// brokersWithLast lists the running brokers with one of them at the end. It asks the bootstrap addresses, because the Kafka client
// would pick any broker, and might wait for that one.
func (c *Client) brokersWithLast(ctx context.Context, last int32) (brokers []kadm.BrokerDetail, _ error) {
	request := func() kmsg.Request { return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}} }
	seed, errs := ProbeSeeds(ctx, c.Kgo, request)
	if seed < 0 {
		return nil, cmp.Or(errs...)
	}
	resp, err := c.Kgo.SeedBrokers()[seed].Request(ctx, request())
	if err != nil {
		return nil, err
	}
	for _, b := range resp.(*kmsg.MetadataResponse).Brokers {
		at := 0
		if b.NodeID == last {
			at = len(brokers)
		}
		brokers = slices.Insert(brokers, at, kadm.BrokerDetail{NodeID: b.NodeID, Host: b.Host, Port: b.Port})
	}
	return brokers, nil
}
