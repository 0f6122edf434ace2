package main

import (
	"context"
	"crypto/tls"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/netio"
	"github.com/kbroker/kbroker/test/bench/rawclient"
)

// route is the way to a broker. A nil tls is plaintext.
type route struct {
	addr string
	tls  *tls.Config
}

func (r route) kgo() []kgo.Opt { return []kgo.Opt{kgo.SeedBrokers(r.addr), kgo.DialTLSConfig(r.tls)} }

// raw runs a load on one raw connection.
func (r route) raw(load func(*rawclient.Conn) (int64, error)) (int64, error) {
	c, err := r.dial()
	if err != nil {
		return 0, err
	}
	defer c.Close()
	return load(c)
}

func (r route) dial() (*rawclient.Conn, error) {
	c, err := rawclient.Dial(r.addr)
	if err != nil || r.tls == nil {
		return c, err
	}
	// crypto/tls alone makes a system call for every 16 KiB, and the client would be the limit.
	encrypted := netio.NewTLS(c.Conn, tls.Client, r.tls)
	if err := encrypted.Establish(context.Background()); err != nil {
		c.Close()
		return nil, err
	}
	return rawclient.Over(encrypted, rawclient.BulkBuffer), nil
}

// produceRaw sends count batches with at most window of them unanswered and returns the record bytes sent.
func produceRaw(addr, topic string, records []byte, count, window int) (int64, error) {
	return route{addr: addr}.raw(func(c *rawclient.Conn) (int64, error) { return c.Produce(topic, records, count, window) })
}

// fetchRaw reads a partition from the start until it has seen at least total bytes, starting over at its end.
func fetchRaw(addr, topic string, maxBytes int32, total int64) (int64, error) {
	return route{addr: addr}.raw(func(c *rawclient.Conn) (int64, error) { return c.Fetch(topic, maxBytes, total) })
}
