package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/config"
)

const (
	readyTimeout   = 4 * time.Second
	maxReasonBytes = 4 << 10
)

// readyCommand is the health check of a container. It needs no credentials, and a fault of another broker does not fail it.
func readyCommand(out io.Writer) *cobra.Command {
	var o config.Options
	c := &cobra.Command{
		Use:   "ready",
		Short: "Check whether the node on this machine is ready",
		Long: "Ask the node on this machine for /readyz, and exit with 1 unless it is ready. Give this command the node's own\n" +
			"configuration. If http.listener is off, it only checks that the node accepts connections,\n" +
			"which a broker does once it can serve clients.",
		Example: "  kbroker ready --config server.properties",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := loadRunning(o)
			if err != nil {
				return err
			}
			if err := probe(cmd.Context(), cfg); err != nil {
				return fmt.Errorf("not ready: %w", err)
			}
			_, err = fmt.Fprintln(out, "ready")
			return err
		},
	}
	configFlags(c, &o)
	return c
}

// lastToOpen returns a listener of the broker if there is one, because those of a controller are open during the whole start.
func lastToOpen(node *config.Node) config.Listener {
	i := slices.IndexFunc(node.Listeners, func(l config.Listener) bool { return !slices.Contains(node.ControllerListeners, l.Name) })
	return node.Listeners[max(i, 0)]
}

// probe relies on the dialer to take an empty or unspecified host for this machine.
func probe(ctx context.Context, cfg *config.Config) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	if cfg.HTTP.Listener == "" {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", lastToOpen(&cfg.Node).Address())
		if err != nil {
			return fmt.Errorf("%w; the node is stopped or still starting, and its log says what a start is waiting for", err)
		}
		return conn.Close()
	}
	scheme := "http://"
	if cfg.HTTP.TLS {
		scheme = "https://"
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+cfg.HTTP.Listener+"/readyz", nil)
	if err != nil {
		return err
	}
	// A certificate rarely names the address that the node binds. The request carries no secret, so it is not verified.
	transport := http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusOK {
		return nil
	}
	reason, _ := io.ReadAll(io.LimitReader(resp.Body, maxReasonBytes)) // the status alone is an answer
	return fmt.Errorf("%s (HTTP %d)", strings.TrimSpace(string(reason)), resp.StatusCode)
}
