package clientapi

import (
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/kbroker/kbroker/internal/base/operation"
)

// ListClients returns the clients of one broker. It needs DESCRIBE on the cluster.
const ListClients operation.Name[ClientsQuery, Clients] = "clients"

// These are the periods over which rates can be averaged. A client that has left is listed for MaxWindow.
const (
	MinWindow     = 10 * time.Second
	DefaultWindow = time.Minute
	MaxWindow     = 5 * time.Minute
)

// CheckWindow returns an error unless brokers can average over that period.
func CheckWindow(window time.Duration) error {
	if window < MinWindow || window > MaxWindow {
		return fmt.Errorf("want a duration from %v to %v", MinWindow, MaxWindow)
	}
	return nil
}

// ClientsQuery is the argument of ListClients.
type ClientsQuery struct {
	WindowSeconds int32 `json:"windowSeconds"`
	// Topic, if set, selects the clients that write to it, and limits their BytesIn to its records. It needs DESCRIBE on that topic.
	Topic string `json:"topic,omitempty"`
}

// Clients is the result of ListClients.
type Clients struct {
	// Seconds is the period that the rates cover. It is shorter than the window if the broker has just started.
	Seconds float64  `json:"seconds"`
	Clients []Client `json:"clients"`
	// LacksWriters is set if a query has a topic, and the broker has had no room to note the topics of some writes.
	LacksWriters bool `json:"lacksWriters,omitempty"`
}

// Identity tells clients apart.
type Identity struct {
	// User is empty for connections that have not authenticated.
	User     string `json:"user"`
	ClientID string `json:"clientId"`
	Host     string `json:"host"`
	// Others marks the sum of the clients of a user and host that have no row of their own. Without a host, it marks all the rest.
	Others bool `json:"others,omitempty"`
}

// Software is the name and version that a client reports (KIP-511).
type Software struct {
	Name    string `json:"name"`
	Version string `json:"version"`
}

// Client is the activity of all connections with one identity.
type Client struct {
	Identity
	Software    []Software `json:"software"`
	Connections int        `json:"connections"`
	// LastSeen is when the client was last known to be connected.
	LastSeen    time.Time `json:"lastSeen"`
	BytesIn     float64   `json:"bytesInPerSecond"`
	BytesOut    float64   `json:"bytesOutPerSecond"`
	Requests    float64   `json:"requestsPerSecond"`
	Errors      float64   `json:"errorsPerSecond"`
	ProducerIDs float64   `json:"producerIdsPerSecond"`
}

// MaxTextBytes bounds each text that a client has chosen. The Java client cuts its reasons to the same length.
const MaxTextBytes = 255

// Shorten cuts a text after at most limit bytes, between two characters, and marks the cut with three dots.
func Shorten(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	for limit > 0 && !utf8.RuneStart(text[limit]) {
		limit--
	}
	return text[:limit] + "..."
}
