package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/clientapi"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/protocol/private"
)

var clientsCarrier = carrier{
	unsupported: errors.New("it runs Apache Kafka, or a release of kbroker before 0.8.0"),
	wrap: func(body private.OperationRequest) kmsg.Request {
		return &private.DescribeClientsRequest{OperationRequest: body}
	},
}

// ClientList is the activity of a cluster's clients.
type ClientList struct {
	Clients []ClientRow `json:"clients"`
	// Missing lists the brokers whose clients are not included.
	Missing []MissingBroker `json:"missingBrokers"`
}

// MissingBroker is a broker that gave no answer.
type MissingBroker struct {
	Broker int32  `json:"broker"`
	Reason string `json:"reason"`
}

// ClientRow is a client, or a sum of clients, over all brokers.
type ClientRow struct {
	clientapi.Client
	Brokers []int32 `json:"brokers"`
}

// ClientGrouping keeps the parts of an identity that tell two rows apart.
type ClientGrouping func(clientapi.Identity) clientapi.Identity

// ParseClientGrouping reads client, host or user.
func ParseClientGrouping(name string) (ClientGrouping, error) {
	switch name {
	case "client":
		return func(id clientapi.Identity) clientapi.Identity { return id }, nil
	case "host":
		return func(id clientapi.Identity) clientapi.Identity {
			return clientapi.Identity{User: id.User, Host: id.Host, Others: id.Others && id.Host == ""}
		}, nil
	case "user":
		return func(id clientapi.Identity) clientapi.Identity {
			return clientapi.Identity{User: id.User, Others: id.Others && id.Host == ""}
		}, nil
	}
	return nil, errors.New("want client, host or user")
}

// ListClients adds up the clients of all brokers, in the order of their identities. It warns of each broker that gives no answer,
// and fails if none does.
func ListClients(ctx context.Context, c *Client, window time.Duration, by ClientGrouping) (*ClientList, error) {
	return listClients(ctx, c, clientapi.ClientsQuery{WindowSeconds: int32(window.Seconds())}, by)
}

// ListWriters is ListClients for the clients that write to a topic. Their BytesIn has only the records for it.
func ListWriters(ctx context.Context, c *Client, topic string, window time.Duration, by ClientGrouping) (*ClientList, error) {
	if _, err := MustExist(ctx, c.Kadm, topic); err != nil {
		return nil, err
	}
	return listClients(ctx, c, clientapi.ClientsQuery{WindowSeconds: int32(window.Seconds()), Topic: topic}, by)
}

func listClients(ctx context.Context, c *Client, query clientapi.ClientsQuery, by ClientGrouping) (*ClientList, error) {
	nodes, err := c.Nodes(ctx, true)
	if err != nil {
		return nil, err
	}
	answers, errs := askForClients(ctx, c, nodes.Brokers, query)
	if i := slices.IndexFunc(errs, func(err error) bool { return errors.Is(err, kerr.ClusterAuthorizationFailed) }); i >= 0 {
		return nil, errs[i]
	}
	if !slices.Contains(errs, nil) {
		return nil, cmp.Or(errors.Join(errs...), errNoBrokerUp)
	}
	list := &ClientList{Clients: []ClientRow{}, Missing: []MissingBroker{}}
	indexes := map[clientapi.Identity]int{}
	for i, b := range nodes.Brokers {
		if errs[i] != nil {
			Lackf(c, "clients are missing: %v", errs[i])
			list.Missing = append(list.Missing, MissingBroker{b.NodeID, errs[i].Error()})
			continue
		}
		if answers[i].Seconds < float64(query.WindowSeconds) {
			c.Warnf("broker %d started %.0f s ago, and knows nothing of earlier clients", b.NodeID, answers[i].Seconds)
		}
		if answers[i].LacksWriters {
			c.Warnf("writers may be missing: broker %d has had writes to more topics than it can tell apart", b.NodeID)
		}
		for _, client := range answers[i].Clients {
			id := by(client.Identity)
			if _, known := indexes[id]; !known {
				indexes[id] = len(list.Clients)
				list.Clients = append(list.Clients, ClientRow{Client: clientapi.Client{Identity: id, Software: []clientapi.Software{}}})
			}
			list.Clients[indexes[id]].add(b.NodeID, &client)
		}
	}
	list.sort()
	return list, nil
}

// askForClients returns an answer or an error for each broker.
func askForClients(
	ctx context.Context, c *Client, brokers []kmsg.DescribeClusterResponseBroker, query clientapi.ClientsQuery,
) ([]clientapi.Clients, []error) {
	ctx, cancel := HalfOfDeadline(ctx)
	defer cancel()
	sender := &OperationBrokers{carrier: clientsCarrier, pool: peer.NewPool(PeerOptions(c.Kgo))}
	defer sender.Close()
	answers, errs := make([]clientapi.Clients, len(brokers)), make([]error, len(brokers))
	var wg sync.WaitGroup
	for i, b := range brokers {
		if b.IsFenced {
			errs[i] = fmt.Errorf("broker %d is down or fenced", b.NodeID)
			continue
		}
		target := kadm.BrokerDetail{NodeID: b.NodeID, Host: b.Host, Port: b.Port}
		wg.Go(func() { answers[i], errs[i] = AskOperation(ctx, sender, target, clientapi.ListClients, query) })
	}
	wg.Wait()
	return answers, errs
}

func (r *ClientRow) add(broker int32, c *clientapi.Client) {
	r.Brokers = append(r.Brokers, broker)
	r.Software = append(r.Software, c.Software...)
	r.Connections += c.Connections
	r.BytesIn += c.BytesIn
	r.BytesOut += c.BytesOut
	r.Requests += c.Requests
	r.Errors += c.Errors
	r.ProducerIDs += c.ProducerIDs
	if c.LastSeen.After(r.LastSeen) {
		r.LastSeen = c.LastSeen
	}
}

// sort orders the rows and the lists in them, and removes the repetitions from those.
func (l *ClientList) sort() {
	for i := range l.Clients {
		r := &l.Clients[i]
		lists.SortFunc(r.Software, func(a, b clientapi.Software) int {
			return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Version, b.Version))
		})
		r.Software = slices.Compact(r.Software)
		r.Brokers = slices.Compact(lists.Sorted(r.Brokers))
	}
	lists.SortFunc(l.Clients, func(a, b ClientRow) int {
		return cmp.Or(strings.Compare(a.User, b.User), strings.Compare(a.ClientID, b.ClientID), strings.Compare(a.Host, b.Host))
	})
}
