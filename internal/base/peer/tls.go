package peer

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"github.com/kbroker/kbroker/internal/base/netio"
)

// DialFunc opens a connection, like net.Dialer.DialContext.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// DialTLS adds a TLS handshake to dial. It calls config for every connection, so that renewed certificates take effect.
func DialTLS(dial DialFunc, config func(host string) *tls.Config) DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		socket, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		c := netio.NewTLS(socket, tls.Client, config(host))
		if err := c.Establish(ctx); err != nil {
			_ = socket.Close() // the handshake's error is the one to report
			return nil, fmt.Errorf("SSL handshake failed: %w", err)
		}
		return c, nil
	}
}
