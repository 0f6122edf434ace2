package controlnet

import (
	"context"
	"errors"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/peer"
)

// leaderLink is a connection that follows the active controller and keeps the Directory informed. It is used by one
// goroutine at a time.
type leaderLink struct {
	directory *Directory
	o         peer.Options
	// links holds a connection for each address that the current search has asked. A stopping controller of Apache Kafka logs an error
	// for a new connection, and its resignation is what starts a search.
	links map[string]*peer.Link
	asked Active
	// named is a leader that a refusal has named, to be asked next. It has no address otherwise.
	named Active
	log   *zap.Logger
}

// fetchBackoff spaces questions while no controller is active.
const fetchBackoff = 50 * time.Millisecond

// maxLinks exceeds the size of any quorum. Only controllers that keep changing their addresses reach it.
const maxLinks = 16

func newLeaderLink(o peer.Options, d *Directory, log *zap.Logger) *leaderLink {
	o.Repeatable = true
	o.Retry, o.RetryMax = fetchBackoff, fetchBackoff // a longer backoff for a dead controller would delay the questions to the others
	return &leaderLink{o: o, directory: d, links: map[string]*peer.Link{}, log: logging.Limit(log, 10*time.Second, 1)}
}

// link returns the connection to the controller that is being asked.
func (l *leaderLink) link() *peer.Link {
	address := l.asked.Address
	if l.links[address] == nil {
		if len(l.links) == maxLinks {
			l.Close()
		}
		l.links[address] = peer.NewLink(l.o, func() (string, error) {
			if address == "" {
				return "", errors.New("no controller is known: set controller.quorum.voters or controller.quorum.bootstrap.servers")
			}
			return address, nil
		})
	}
	return l.links[address].Expect(l.asked.ID) // During a search the id is not known.
}

// errRedirected marks a refusal that has named the active controller. It is part of every first contact.
var errRedirected = errors.New("another controller or epoch is the active one")

// retry repeats an attempt, each time at the best controller known, until it succeeds, fails with one of final, or ctx ends.
func (l *leaderLink) retry(ctx context.Context, timeout time.Duration, attempt func(context.Context) error, final ...error) error {
	for first := true; ; first = false {
		l.selectController()
		bounded, cancel := context.WithTimeout(ctx, timeout)
		err := attempt(bounded)
		cancel()
		if err == nil || ctx.Err() != nil {
			return err
		}
		for _, f := range final {
			if errors.Is(err, f) {
				return err
			}
		}
		if first && errors.Is(err, errRedirected) {
			continue
		}
		l.log.Warn("no metadata from the controllers; trying again", zap.String("asked", l.asked.Address), zap.Error(err))
		if !loop.Sleep(ctx, fetchBackoff, nil) {
			return ctx.Err()
		}
	}
}

// selectController chooses the active controller, or the next controller that may know it.
func (l *leaderLink) selectController() {
	active, _ := l.directory.Active()
	if l.named.Address != "" {
		active, l.named = l.named, Active{}
	} else if active.Address == "" {
		active.Address = l.directory.Any()
	}
	l.asked = active
}

// do sends a request. A controller that does not answer is no longer taken for the active one.
func (l *leaderLink) do(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	resp, err := l.link().Do(ctx, req)
	if err != nil {
		l.directory.Invalidate(l.asked)
	}
	return resp, err
}

// confirm records that the controller which has answered is the active one, which ends the search.
func (l *leaderLink) confirm(id, epoch int32) {
	l.asked.ID, l.asked.Epoch = id, epoch
	// The Router may have found a better address while this connection was waiting for its answer.
	if known, _ := l.directory.Active(); known.ID != id || known.Epoch != epoch || known.Address == "" {
		l.directory.SetActive(l.asked)
	}
	for address, link := range l.links {
		if address != l.asked.Address {
			link.Close()
			delete(l.links, address)
		}
	}
}

// Close ends the connections.
func (l *leaderLink) Close() {
	for _, link := range l.links {
		link.Close()
	}
	clear(l.links)
}

func hostPort(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }
