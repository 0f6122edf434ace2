package api

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/clientapi"
	"github.com/kbroker/kbroker/internal/base/operation"
	"github.com/kbroker/kbroker/internal/server/clienttable"
	"github.com/kbroker/kbroker/protocol/private"
)

// DescribeClients (private) serves kbroker client list, and the rebalances in kbroker group describe.
func describeClientsAPI() API {
	return API{Key: private.KeyDescribeClients, At: AtBrokers, serve: answer((*Service).describeClients)}
}

func (s *Service) describeClients(ctx context.Context, r *Request, q *private.DescribeClientsRequest) *private.DescribeClientsResponse {
	return &private.DescribeClientsResponse{OperationResponse: outcome(s.runOperation(ctx, r, s.Clients, &q.OperationRequest))}
}

// ClientOperations returns the value of Backends.Clients. rebalances returns a list that its caller may change.
func ClientOperations(
	table *clienttable.Table, rebalances func(ctx context.Context, group string) (clientapi.Rebalances, error),
) operation.Handlers {
	handlers := operation.Handlers{}
	operation.Handle(handlers, clientapi.ListClients, kmsg.ACLOperationDescribe,
		func(_ context.Context, who operation.Caller, q clientapi.ClientsQuery) (clientapi.Clients, error) {
			window := time.Duration(q.WindowSeconds) * time.Second
			switch {
			case q.Topic == "":
				return table.List(time.Now(), window), nil
			case !who.MaySee(q.Topic):
				return clientapi.Clients{}, fmt.Errorf("this needs the permission DESCRIBE on the topic: %w", kerr.TopicAuthorizationFailed)
			}
			return table.ListWriters(time.Now(), window, q.Topic), nil
		})
	operation.Handle(handlers, clientapi.ListRebalances, operation.NoPermission,
		func(ctx context.Context, who operation.Caller, q clientapi.RebalancesQuery) (clientapi.Rebalances, error) {
			if !who.May(kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeGroup, q.Group) {
				return clientapi.Rebalances{}, fmt.Errorf("this needs the permission DESCRIBE on the group: %w", kerr.GroupAuthorizationFailed)
			}
			found, err := rebalances(ctx, q.Group)
			for i := range found.Last {
				found.Last[i].HideTopics(who.MaySee)
			}
			return found, err
		})
	return handlers
}
