package admin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol/private"
)

// ErrNoSchemaRegistry means that no broker serves the built-in schema registry.
var ErrNoSchemaRegistry = errors.New("the brokers have no schema.registry.listener")

// SchemaRegistryURLs returns addresses of the built-in schema registry.
func (c *Client) SchemaRegistryURLs(ctx context.Context) ([]*url.URL, error) {
	const enough = 3
	cluster, err := c.SeedMetadata(ctx)
	if err != nil {
		return nil, err
	}
	var urls []*url.URL
	failure := ErrNoSchemaRegistry
	for _, broker := range cluster.Brokers {
		listener, tls, err := c.registryListener(ctx, broker.NodeID)
		if err != nil {
			failure = fmt.Errorf("the address of the schema registry is unknown: %w", err)
			continue
		}
		host, port, err := net.SplitHostPort(listener)
		switch {
		case err != nil:
			continue
		case port == "0", IsLoopback(host) && !IsLoopback(broker.Host):
			failure = fmt.Errorf("the schema registry of broker %d listens on %s, which is no address for clients",
				broker.NodeID, listener)
			continue
		case host == "" || net.ParseIP(host).IsUnspecified():
			host = broker.Host
		}
		address := &url.URL{Scheme: "http", Host: net.JoinHostPort(host, port)}
		if tls {
			address.Scheme = "https"
		}
		if urls = append(urls, address); len(urls) == enough {
			break
		}
	}
	if len(urls) == 0 {
		return nil, failure
	}
	return urls, nil
}

// registryListener returns where a broker serves the schema registry. That is nowhere for Apache Kafka, which ignores the question.
func (c *Client) registryListener(ctx context.Context, broker int32) (listener string, tls bool, err error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	private.AskForRegistry(req)
	resp, err := req.RequestWith(ctx, c.Kgo.Broker(int(broker)))
	if err != nil {
		return "", false, err
	}
	listener, tls, _ = private.Registry(resp)
	return listener, tls, kerr.ErrorForCode(resp.ErrorCode)
}

// IsLoopback reports whether a host name or an IP address means this machine.
func IsLoopback(host string) bool {
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}
