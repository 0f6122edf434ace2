package inspection

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/bounded"
	"github.com/kbroker/kbroker/internal/base/netcause"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node/links"
	"github.com/kbroker/kbroker/protocol/private"
)

const (
	// collectTimeout is longer than a scrape waits for a collector that hangs, and forwardTimeout is longer still.
	collectTimeout = 8 * time.Second
	forwardTimeout = 10 * time.Second
	// maxTextBytes is half of the largest response that the command accepts.
	maxTextBytes = 64 << 20
)

// mayDescribe reports whether the caller has DESCRIBE on a resource.
type mayDescribe = func(kmsg.ACLResourceType, string) bool

// Inspector describes one node. All exported fields are required. It is safe for concurrent use.
type Inspector struct {
	Version string
	Config  func() *config.Config
	Image   func() *metadata.Image
	Metrics prometheus.Gatherer
	Links   *links.Links

	// Concurrent requests share one collection.
	stacks, metrics bounded.Call[[]byte]
}

// Describe implements api.Backends.DescribeNode.
func (in *Inspector) Describe(ctx context.Context, req *private.DescribeNodeRequest, may mayDescribe) *private.DescribeNodeResponse {
	text, err := in.text(ctx, req, may)
	if err != nil {
		return &private.DescribeNodeResponse{ErrorCode: kerr.UnknownServerError.Code, ErrorMessage: new(err.Error())}
	}
	if req.Part == private.NodeMetrics {
		text = describableSeries(text, may)
	}
	if len(text) > maxTextBytes {
		end := bytes.LastIndexByte(text[:maxTextBytes], '\n') + 1
		text = append(text[:end:end], "# The rest is left out, because it is too long.\n"...)
	}
	resp := &private.DescribeNodeResponse{Text: text}
	for _, v := range in.Links.Voters() {
		resp.Voters = append(resp.Voters, v.ID)
	}
	return resp
}

func (in *Inspector) text(ctx context.Context, req *private.DescribeNodeRequest, may mayDescribe) ([]byte, error) {
	c := in.Config()
	switch {
	case req.Part == private.NodeTopics: // All nodes know the topics, and only this one knows the caller.
		return topicsText(in.Image(), c, may), nil
	case req.NodeID != c.Node.ID && req.Forwarded:
		return nil, fmt.Errorf("node %d answers at its address", c.Node.ID)
	case req.NodeID != c.Node.ID:
		return in.forward(ctx, req)
	case req.Part == private.NodeConfig:
		return configText(in.Version, c.DescribeBroker()), nil
	case req.Part == private.NodeStacks:
		return collect(&in.stacks, stacksText)
	case req.Part == private.NodeMetrics:
		return collect(&in.metrics, func() []byte { return metricsText(in.Metrics) })
	}
	return nil, fmt.Errorf("this release of kbroker does not know the part %.50q", req.Part)
}

func collect(call *bounded.Call[[]byte], read func() []byte) ([]byte, error) {
	text, ok := call.Do(collectTimeout, read)
	if !ok {
		return nil, fmt.Errorf("the node could not collect it within %v", collectTimeout)
	}
	return text, nil
}

// forward asks a node that the client cannot reach.
func (in *Inspector) forward(ctx context.Context, req *private.DescribeNodeRequest) ([]byte, error) {
	address, options, err := in.route(req.NodeID)
	if err != nil {
		return nil, err
	}
	pool := peer.NewPool(options)
	defer pool.Close()
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	resp, err := pool.DoAtIfSupported(ctx, req.NodeID, address, metadata.FeatureKbrokerVersion, metadata.OldestServedLevel,
		&private.DescribeNodeRequest{NodeID: req.NodeID, Forwarded: true, Part: req.Part})
	if errors.Is(err, peer.ErrUnsupported) {
		return nil, errors.New("it does not run kbroker 0.8.0 or later")
	}
	if err != nil {
		return nil, fmt.Errorf("it does not answer node %d at %s: %s", in.Config().Node.ID, address, netcause.Of(err))
	}
	answer := resp.(*private.DescribeNodeResponse)
	if answer.ErrorMessage != nil {
		return nil, errors.New(*answer.ErrorMessage)
	}
	return answer.Text, kerr.ErrorForCode(answer.ErrorCode)
}

// route prefers the controller's listener of a combined node, which is also open while its broker starts and stops.
func (in *Inspector) route(id int32) (address string, _ peer.Options, err error) {
	for _, v := range in.Links.Voters() {
		if v.ID == id {
			return net.JoinHostPort(v.Host, strconv.Itoa(int(v.Port))), in.Links.ToControllers(), nil
		}
	}
	if !in.Config().Node.Broker {
		return "", peer.Options{}, errors.New("only a broker can ask another broker")
	}
	address, err = in.Links.BrokerAddress(id)
	return address, in.Links.ToBrokers(), err
}
