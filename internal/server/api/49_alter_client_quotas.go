package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/security/quota"
	"github.com/kbroker/kbroker/protocol"
)

// AlterClientQuotas (key 49) sets and removes client quotas (KIP-546). The controller decides.
func alterClientQuotasAPI() API {
	return API{
		Key: 49, EntryBytes: controllerEntryBytes, At: AtAll, Min: 0, Max: 1,
		Deviations: []string{"An entity that is named twice is refused both times, and values must be finite."},
		serve:      answer((*Service).alterClientQuotas),
	}
}

func (s *Service) alterClientQuotas(ctx context.Context, r *Request, q *kmsg.AlterClientQuotasRequest) *kmsg.AlterClientQuotasResponse {
	resp := kmsg.NewPtrAlterClientQuotasResponse()
	refuse := func(err error, entries ...kmsg.AlterClientQuotasRequestEntry) {
		for i := range entries {
			out := quota.ResponseEntry(&entries[i])
			out.ErrorCode, out.ErrorMessage = protocol.CodeOf(err), protocol.MessageOf(err)
			resp.Entries = append(resp.Entries, out)
		}
	}
	if err := s.requireCluster(r, kmsg.ACLOperationAlterConfigs); err != nil {
		refuse(err, q.Entries...)
		return resp
	}
	q.Entries = slices.DeleteFunc(q.Entries, func(entry kmsg.AlterClientQuotasRequestEntry) bool {
		err := s.checkQuotaHost(ctx, &entry)
		if err != nil {
			refuse(err, entry)
		}
		return err != nil
	})
	if decided, err := forward[*kmsg.AlterClientQuotasResponse](ctx, s, r, q); err != nil {
		refuse(err, q.Entries...)
	} else {
		resp.Entries = append(decided.Entries, resp.Entries...)
	}
	return resp
}

// checkQuotaHost refuses a quota for a host name that does not resolve. The controller's loop must not wait for a resolver, so the
// check is made here. The quota of a host that no longer exists can still be removed.
func (s *Service) checkQuotaHost(ctx context.Context, entry *kmsg.AlterClientQuotasRequestEntry) error {
	sets := slices.ContainsFunc(entry.Ops, func(op kmsg.AlterClientQuotasRequestEntryOp) bool { return !op.Remove })
	if s.Quotas == nil || !sets || len(entry.Entity) != 1 {
		return nil
	}
	if c := entry.Entity[0]; c.Type == quota.TypeIP && c.Name != nil && quota.IsHost(*c.Name) {
		if _, err := s.Quotas.Resolve(ctx, *c.Name); err != nil {
			return kafkaError(kerr.InvalidRequest, quota.BadHostFormat, *c.Name)
		}
	}
	return nil
}
