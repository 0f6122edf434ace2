package controller

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/authorizer"
	"github.com/kbroker/kbroker/protocol"
)

// maxWideFilters bounds the filters of a request that match too many ACLs, because each costs a search. Later ones delete nothing.
const maxWideFilters = 10

// maxACLsRead bounds the ACLs that the filters of one request look at together, because each may look at all and match none.
const maxACLsRead = 5_000_000

var (
	errTooManyACLs     = refuse(kerr.InvalidRequest, "One request may delete at most %d ACLs; use narrower filters.", maxACLsPerRequest)
	errTooManySearches = refuse(kerr.InvalidRequest, "The request searches too many ACLs; send this filter in another request.")
)

// deleteACLs answers DeleteAcls (key 31). Filters that overlap all report the ACL.
func (v *view) deleteACLs(req *kmsg.DeleteACLsRequest) decision {
	resp := req.ResponseKind().(*kmsg.DeleteACLsResponse)
	resp.Results = make([]kmsg.DeleteACLsResponseResult, 0, len(req.Filters))
	var records []metadata.Record
	deleted := map[*metadata.ACL]bool{}
	budget, refusals, read := maxACLsPerRequest, 0, 0
	var tooMany kmsg.DeleteACLsResponseResult // formatted once, because every filter may get it
	tooMany.ErrorCode, tooMany.ErrorMessage = protocol.CodeOf(errTooManyACLs), protocol.MessageOf(errTooManyACLs)
	for i := range req.Filters {
		found, err := v.findACLs((*authorizer.Filter)(&req.Filters[i]), budget, &read)
		budget -= len(found)
		result := tooMany
		if errors.Is(err, errTooManyACLs) {
			refusals++
		} else {
			result.ErrorCode, result.ErrorMessage = protocol.CodeOf(err), protocol.MessageOf(err)
		}
		if refusals == maxWideFilters {
			budget = 0
		}
		result.MatchingACLs = slices.Grow(result.MatchingACLs, len(found))
		for _, a := range found {
			result.MatchingACLs = append(result.MatchingACLs, kmsg.DeleteACLsResponseResultMatchingACL{
				ResourceType: a.ResourceType, ResourceName: a.ResourceName, ResourcePatternType: a.PatternType,
				Principal: a.Principal, Host: a.Host, Operation: a.Operation, PermissionType: a.Permission,
			})
			if !deleted[a] {
				deleted[a] = true
				records = append(records, &metadata.RemoveACLRecord{ACL: *a})
			}
		}
		resp.Results = append(resp.Results, result)
	}
	return v.changeACLs("ACLs are deleted", resp, records)
}

// findACLs returns the ACLs that a filter selects, or an error if there are more than limit. It adds to read.
func (v *view) findACLs(f *authorizer.Filter, limit int, read *int) ([]*metadata.ACL, error) {
	if err := f.Validate(); err != nil {
		return nil, err
	}
	if *read >= maxACLsRead {
		return nil, errTooManySearches
	}
	var found []*metadata.ACL
	for a := range f.FindCounting(v.img, read) {
		if len(found) == limit {
			return nil, errTooManyACLs
		}
		found = append(found, a)
	}
	return found, nil
}
