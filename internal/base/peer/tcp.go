package peer

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net"
	"time"
)

const (
	// connectTimeout bounds the wait for one IP address. It is short because the name may have got another address meanwhile.
	connectTimeout = 5 * time.Second
	// nextAddressDelay is how long an address is tried alone, as RFC 8305 proposes.
	nextAddressDelay = 250 * time.Millisecond
)

// DialTCP is a DialFunc that gives the look-up all the time of ctx, and takes the first address that answers. A net.Dialer has one
// timeout for both steps, and would spend half of it on a dead first address.
func DialTCP(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := &net.Dialer{Timeout: connectTimeout}
	host, port, err := net.SplitHostPort(address)
	if err != nil || host == "" {
		return dialer.DialContext(ctx, network, address)
	}
	ips, err := net.DefaultResolver.LookupIPAddr(ctx, host)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	addresses := make([]string, len(ips))
	for i, ip := range ips {
		addresses[i] = net.JoinHostPort(ip.String(), port)
	}
	return dialFirst(ctx, dialer.DialContext, network, inOrder(ctx, addresses))
}

type sharedNameKey struct{}

// ForSharedName tells DialTCP that the addresses of a name may be those of several nodes. It then begins with any of them, because a
// resolver may always put the same one first.
func ForSharedName(ctx context.Context) context.Context {
	return context.WithValue(ctx, sharedNameKey{}, true)
}

func inOrder(ctx context.Context, addresses []string) []string {
	if ctx.Value(sharedNameKey{}) != nil {
		rand.Shuffle(len(addresses), func(i, j int) { addresses[i], addresses[j] = addresses[j], addresses[i] })
	}
	return addresses
}

// dialFirst returns the first connection to any of the addresses, or else the error of the first address. It begins with the next
// address when one has failed or is slow.
func dialFirst(ctx context.Context, dial DialFunc, network string, addresses []string) (first net.Conn, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	errs, results := make([]error, len(addresses)), make(chan net.Conn)
	for begun, ended := 0, 0; ; {
		var slow <-chan time.Time
		if begun < len(addresses) && ctx.Err() == nil {
			go func(i int) {
				var socket net.Conn
				socket, errs[i] = dial(ctx, network, addresses[i])
				results <- socket
			}(begun)
			begun++
			slow = time.After(nextAddressDelay)
		}
		if ended == begun {
			break
		}
		select {
		case <-slow:
		case socket := <-results:
			ended++
			if socket != nil && first == nil {
				first = socket
				cancel()
			} else if socket != nil {
				_ = socket.Close() // It has come second, and has carried nothing.
			}
		}
	}
	if first != nil {
		return first, nil
	}
	return nil, cmp.Or(cmp.Or(errs...), ctx.Err())
}
