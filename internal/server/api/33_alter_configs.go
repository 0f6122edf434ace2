package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// AlterConfigs (key 33) replaces all configs of a resource. It is forwarded to the controller.
func alterConfigsAPI() API {
	return API{
		Key: 33, EntryBytes: controllerEntryBytes, At: AtAll, Min: 0, Max: 2,
		serve: answer((*Service).alterConfigs),
	}
}

func (s *Service) alterConfigs(ctx context.Context, r *Request, q *kmsg.AlterConfigsRequest) *kmsg.AlterConfigsResponse {
	name := func(res kmsg.AlterConfigsRequestResource) configResource {
		return configResource{res.ResourceType, res.ResourceName}
	}
	results := alterResources(s, r, q.Resources, name, func(accepted []kmsg.AlterConfigsRequestResource) ([]kmsg.AlterConfigsResponseResource, error) {
		forwarded := *q
		forwarded.Resources = accepted
		resp, err := forward[*kmsg.AlterConfigsResponse](ctx, s, r, &forwarded)
		if err != nil {
			return nil, err
		}
		return resp.Resources, nil
	})
	return &kmsg.AlterConfigsResponse{Resources: results}
}
