package peer

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ErrUnsupported is in the chain of the error of a request that was not sent, because the peer does not serve it.
var ErrUnsupported = errors.New("the peer does not serve this request")

// Range is the inclusive range of the versions of one API.
type Range struct{ Min, Max int16 }

// Versions holds the APIs that a peer serves. It must not be changed.
type Versions map[kmsg.Key]Range

// Has reports whether the peer serves any version of an API.
func (v Versions) Has(key kmsg.Key) bool {
	_, ok := v[key]
	return ok
}

// IsKafkaController reports whether the peer is a controller of Apache Kafka. No other node takes part in KRaft's elections.
func (v Versions) IsKafkaController() bool { return v.Has(kmsg.Vote) }

// Choose returns the highest version that the peer serves and that is not above the request's own. Its error wraps
// ErrUnsupported. kbroker's private messages are in no list, so only Kafka's controllers are known not to serve them.
func (v Versions) Choose(req kmsg.Request) (int16, error) {
	key, wanted := kmsg.Key(req.Key()), req.GetVersion()
	if key > kmsg.MaxKey && !v.IsKafkaController() {
		return wanted, nil
	}
	if key == kmsg.ApiVersions && wanted == 0 {
		return 0, nil // The peer has answered that request, even if its list leaves it out.
	}
	r, ok := v[key]
	if !ok || wanted < r.Min {
		return 0, fmt.Errorf("%w: %s (key %d) up to version %d", ErrUnsupported, key.Name(), key, wanted)
	}
	return min(wanted, r.Max), nil
}

// askVersions learns what the peer serves. It uses version 0, which every node answers.
func (c *conn) askVersions(ctx context.Context) error {
	answer, _, err := c.roundTrip(ctx, &kmsg.ApiVersionsRequest{})
	if err != nil {
		return fmt.Errorf("ask %s for its versions: %w", c.address, err)
	}
	resp := answer.(*kmsg.ApiVersionsResponse)
	if resp.ErrorCode != 0 { // not wrapped: callers would take the code for the answer to their own request
		return fmt.Errorf("ask %s for its versions: error code %d", c.address, resp.ErrorCode)
	}
	c.versions = make(Versions, len(resp.ApiKeys))
	for _, k := range resp.ApiKeys {
		c.versions[kmsg.Key(k.ApiKey)] = Range{k.MinVersion, k.MaxVersion}
	}
	return nil
}

// negotiatedTrip is roundTrip in a version that the peer serves (peer.P4).
func (c *conn) negotiatedTrip(ctx context.Context, req kmsg.Request) (resp kmsg.Response, sent bool, err error) {
	version, err := c.versions.Choose(req)
	if err != nil {
		return nil, false, fmt.Errorf("%s: %w", c.address, err)
	}
	if wanted := req.GetVersion(); version != wanted {
		req.SetVersion(version)
		defer req.SetVersion(wanted) // the caller may repeat it at another peer
	}
	return c.roundTrip(ctx, req)
}

// versionsAge bounds how long a refusal rests on an idle connection. A host that loses power closes none.
const versionsAge = 10 * time.Second

// versionsHold reports whether the process that told its versions still has this idle connection open. It sends nothing.
func (c *conn) versionsHold() bool {
	if time.Since(c.used) > versionsAge || c.socket.SetReadDeadline(time.Now().Add(time.Millisecond)) != nil {
		return false
	}
	_, err := c.socket.Read(make([]byte, 1))
	return errors.Is(err, os.ErrDeadlineExceeded) && c.socket.SetReadDeadline(time.Time{}) == nil
}

// Versions connects if necessary and returns what the peer serves. It needs Options.Negotiate.
func (l *Link) Versions(ctx context.Context) (Versions, error) {
	if err := l.connect(ctx); err != nil {
		return nil, err
	}
	return l.conn.versions, nil
}
