package controller

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/quota"
)

// maxQuotaEntriesPerRequest bounds the batch that one request makes (controller.C6).
const maxQuotaEntriesPerRequest = 10000

// alterClientQuotas answers AlterClientQuotas (key 49, KIP-546). Each entry is applied whole or not at all.
func (v *view) alterClientQuotas(req *kmsg.AlterClientQuotasRequest) decision {
	resp := req.ResponseKind().(*kmsg.AlterClientQuotasResponse)
	var refused error
	if len(req.Entries) > maxQuotaEntriesPerRequest {
		refused = refuse(kerr.PolicyViolation, "A request may alter the quotas of at most %d entities.", maxQuotaEntriesPerRequest)
	}
	mentions := map[metadata.QuotaEntity]int{}
	for _, entry := range req.Entries {
		if e, err := quotaEntity(entry.Entity); err == nil {
			mentions[e]++
		}
	}
	var records []metadata.Record
	for i := range req.Entries {
		err := refused
		if err == nil {
			var changes []metadata.Record
			changes, err = v.alterQuotas(&req.Entries[i], mentions)
			records = append(records, changes...)
		}
		out := quota.ResponseEntry(&req.Entries[i])
		out.ErrorCode, out.ErrorMessage = answerOf(err)
		resp.Entries = append(resp.Entries, out)
	}
	if req.ValidateOnly {
		records = nil
	}
	return decision{response: resp, records: records, visible: true}
}

func (v *view) alterQuotas(entry *kmsg.AlterClientQuotasRequestEntry, mentions map[metadata.QuotaEntity]int) ([]metadata.Record, error) {
	e, err := quotaEntity(entry.Entity)
	if err != nil {
		return nil, err
	}
	if mentions[e] > 1 {
		return nil, refuse(kerr.InvalidRequest, "Ignoring duplicate entity")
	}
	var records []metadata.Record
	current, seen := v.img.Quotas().Of(e), map[string]bool{}
	for _, op := range entry.Ops {
		if seen[op.Key] {
			return nil, refuse(kerr.InvalidRequest, "Duplicate quota key %s", op.Key)
		}
		seen[op.Key] = true
		key, known := quota.ParseKey(op.Key)
		switch {
		case op.Remove:
			op.Value = 0
		case !known || (key == metadata.ConnectionCreationRate) != (e.IP.Match != metadata.QuotaAbsent):
			return nil, refuse(kerr.InvalidRequest, "Invalid configuration key %s", op.Key)
		default:
			if err := checkQuotaValue(key, op.Value); err != nil {
				return nil, err
			}
		}
		if known && current[key] != op.Value {
			records = append(records, &metadata.ClientQuotaRecord{Entity: e, Key: key, Value: op.Value})
		}
	}
	return records, nil
}

// quotaEntity converts and validates the entity of a request.
func quotaEntity(components []kmsg.AlterClientQuotasRequestEntryEntity) (e metadata.QuotaEntity, err error) {
	for _, c := range components {
		slot := quota.Component(&e, c.Type)
		switch {
		case slot == nil:
			return e, refuse(kerr.InvalidRequest, "Unhandled client quota entity type: %s", c.Type)
		case c.Name != nil && *c.Name == "":
			return e, refuse(kerr.InvalidRequest, "Empty %s not supported", c.Type)
		}
		*slot = quota.Name(c.Name)
	}
	switch {
	case len(components) == 0:
		return e, refuse(kerr.InvalidRequest, "Invalid empty client quota entity")
	case e.IP.Match != metadata.QuotaAbsent && e != metadata.QuotaEntity{IP: e.IP}:
		return e, refuse(kerr.InvalidRequest, "Invalid quota entity combination, IP entity should not be combined with User or ClientId")
	case e.IP.Match == metadata.QuotaNamed && !quota.IsHost(e.IP.Name):
		return e, refuse(kerr.InvalidRequest, quota.BadHostFormat, e.IP.Name)
	}
	return e, nil
}

func checkQuotaValue(key metadata.QuotaKey, value float64) error {
	whole := key != metadata.RequestPercentage && key != metadata.ControllerMutationRate
	switch {
	case value <= 0:
		return refuse(kerr.InvalidRequest, "Quota %s must be greater than 0", key)
	case key == metadata.ConnectionCreationRate && value > math.MaxInt32:
		return refuse(kerr.InvalidRequest, "Proposed value for %s is too large for an INT.", key)
	case whole && value > math.MaxInt64:
		return refuse(kerr.InvalidRequest, "Proposed value for %s is too large for a LONG.", key)
	case math.IsNaN(value) || math.IsInf(value, 0):
		return refuse(kerr.InvalidRequest, "Quota %s must be a finite number", key)
	case whole && value != math.Trunc(value):
		return refuse(kerr.InvalidRequest, "%s cannot be a fractional value.", key)
	}
	return nil
}
