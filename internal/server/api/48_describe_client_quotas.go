package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/quota"
	"github.com/kbroker/kbroker/protocol"
)

// DescribeClientQuotas (key 48) lists client quotas (KIP-546).
func describeClientQuotasAPI() API {
	return API{
		Key: 48, Min: 0, Max: 1,
		serve: answer((*Service).describeClientQuotas),
	}
}

func (s *Service) describeClientQuotas(_ context.Context, r *Request, q *kmsg.DescribeClientQuotasRequest) *kmsg.DescribeClientQuotasResponse {
	resp := kmsg.NewPtrDescribeClientQuotasResponse()
	if !s.mayCluster(r, kmsg.ACLOperationDescribeConfigs) {
		resp.ErrorCode, resp.ErrorMessage = kerr.ClusterAuthorizationFailed.Code, protocol.MessageOf(kerr.ClusterAuthorizationFailed)
		return resp
	}
	if err := checkQuotaFilter(q.Components); err != nil {
		resp.ErrorCode, resp.ErrorMessage = protocol.CodeOf(err), protocol.MessageOf(err)
		return resp
	}
	resp.ErrorMessage, resp.Entries = text(""), []kmsg.DescribeClientQuotasResponseEntry{}
	for e, limits := range s.Cluster.Image().Quotas().All() {
		if matchesQuotaFilter(e, q) {
			resp.Entries = append(resp.Entries, describeQuotas(e, limits))
		}
	}
	return resp
}

// matchesQuotaFilter reports whether an entity passes a valid filter. A strict filter excludes entities with further components.
func matchesQuotaFilter(e metadata.QuotaEntity, q *kmsg.DescribeClientQuotasRequest) bool {
	for _, c := range q.Components {
		name := quota.Component(&e, c.EntityType)
		if name.Match == metadata.QuotaAbsent || c.MatchType != kmsg.QuotasMatchTypeAny && *name != quota.Name(c.Match) {
			return false
		}
		*name = metadata.QuotaName{}
	}
	return !q.Strict || e == metadata.QuotaEntity{}
}

func describeQuotas(e metadata.QuotaEntity, limits metadata.QuotaLimits) (out kmsg.DescribeClientQuotasResponseEntry) {
	for _, entityType := range quota.Types() {
		switch name := quota.Component(&e, entityType); name.Match {
		case metadata.QuotaNamed:
			out.Entity = append(out.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: entityType, Name: &name.Name})
		case metadata.QuotaDefault:
			out.Entity = append(out.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: entityType})
		case metadata.QuotaAbsent:
		}
	}
	for key := range metadata.QuotaKeys {
		if limits[key] > 0 {
			out.Values = append(out.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: key.String(), Value: limits[key]})
		}
	}
	return out
}

// checkQuotaFilter returns what is wrong with a filter, in the words of Apache Kafka.
func checkQuotaFilter(components []kmsg.DescribeClientQuotasRequestComponent) error {
	seen := map[string]bool{}
	for i := range components {
		c := &components[i]
		switch {
		case c.EntityType == "":
			return kafkaError(kerr.InvalidRequest, "Invalid empty entity type.")
		case !slices.Contains(quota.Types(), c.EntityType):
			return kafkaError(kerr.UnsupportedVersion, "Unsupported entity type %s", c.EntityType)
		case seen[c.EntityType]:
			return kafkaError(kerr.InvalidRequest, "Entity type %s cannot appear more than once in the filter.", c.EntityType)
		}
		seen[c.EntityType] = true
		if err := checkQuotaMatch(c); err != nil {
			return err
		}
	}
	if seen[quota.TypeIP] && len(seen) > 1 {
		return kafkaError(kerr.InvalidRequest, "Invalid entity filter component combination. IP filter component should not be used with user or clientId filter component.")
	}
	return nil
}

func checkQuotaMatch(c *kmsg.DescribeClientQuotasRequestComponent) error {
	switch {
	case c.MatchType < kmsg.QuotasMatchTypeExact || c.MatchType > kmsg.QuotasMatchTypeAny:
		return kafkaError(kerr.InvalidRequest, "Unknown match type %d", int8(c.MatchType))
	case c.MatchType == kmsg.QuotasMatchTypeExact && c.Match == nil:
		return kafkaError(kerr.InvalidRequest, "Request specified MATCH_TYPE_EXACT, but set match string to null.")
	case c.MatchType == kmsg.QuotasMatchTypeDefault && c.Match != nil:
		return kafkaError(kerr.InvalidRequest, "Request specified MATCH_TYPE_DEFAULT, but also specified a match string.")
	case c.MatchType == kmsg.QuotasMatchTypeAny && c.Match != nil:
		return kafkaError(kerr.InvalidRequest, "Request specified MATCH_TYPE_SPECIFIED, but also specified a match string.")
	}
	return nil
}
