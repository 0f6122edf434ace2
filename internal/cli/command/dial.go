package command

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
)

// pingAny moves a bootstrap address that answers to the front and pings it.
func pingAny(ctx context.Context, cl *kgo.Client, seeds []string) error {
	if len(seeds) == 1 {
		return cl.Ping(ctx)
	}
	first, errs := admin.ProbeSeeds(ctx, cl, func() kmsg.Request {
		return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	})
	if first < 0 { // prefer a broker's refusal, such as a failed authentication, to a network error
		return errs[max(0, slices.IndexFunc(errs, func(err error) bool { return errors.As(err, new(*kerr.Error)) }))]
	}
	if err := cl.UpdateSeedBrokers(slices.Concat(seeds[first:], seeds[:first])...); err != nil {
		return err
	}
	return cl.Ping(ctx)
}

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// silentFor is how long an address counts as down after a dial to it has timed out.
const silentFor = 20 * time.Second

// rememberTimeouts adds a dialer to the connection options that fails at once for an address that has just timed out. The
// client picks brokers in turn and retries each request, so a host without power would otherwise use up the command's time.
func rememberTimeouts(opts []kgo.Opt) ([]kgo.Opt, error) {
	unused, err := kgo.NewClient(opts...) // only a client combines the options into a dialer, TLS included
	if err != nil {
		return nil, err
	}
	defer unused.Close()
	dial := unused.OptValue(kgo.Dialer).(dialFunc)
	type timeout struct {
		at  time.Time
		err error
	}
	var timeouts sync.Map // by address
	return append(opts, kgo.DialTLSConfig(nil), kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		if last, ok := timeouts.Load(address); ok && time.Since(last.(timeout).at) < silentFor {
			return nil, last.(timeout).err
		}
		conn, err := dial(ctx, network, address)
		if op, ok := errors.AsType[*net.OpError](err); ok && op.Timeout() && ctx.Err() == nil {
			timeouts.Store(address, timeout{time.Now(), err})
		}
		return conn, err
	})), nil
}

// findController returns the bootstrap address that answers as a controller, or "". A controller does not serve Metadata.
func findController(ctx context.Context, cl *kgo.Client, seeds []string) string {
	if err := cl.UpdateSeedBrokers(seeds...); err != nil { // pingAny may have changed their order
		return ""
	}
	i, _ := admin.ProbeSeeds(ctx, cl, func() kmsg.Request { return admin.APIVersionsRequest() })
	if i < 0 {
		return ""
	}
	versions, err := admin.APIVersionsRequest().RequestWith(ctx, cl.SeedBrokers()[i])
	if err != nil || admin.Serves(versions, kmsg.Metadata) || !admin.Serves(versions, kmsg.DescribeQuorum) {
		return ""
	}
	return seeds[i]
}
