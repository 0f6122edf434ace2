package controller

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// createACLs lets n users read a topic and returns the result for the first. The script acls.txt of test/compat/diff covers
// validation and filters.
func (w *world) createACLs(topic string, n int) answer {
	req := kmsg.NewPtrCreateACLsRequest()
	for i := range n {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topic, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: fmt.Sprint("User:", i), Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
		})
	}
	results := ask[*kmsg.CreateACLsResponse](w, req).Results
	require.Len(w.t, results, n)
	return answer{results[0].ErrorCode, deref(results[0].ErrorMessage)}
}

func TestACLRequestLimits(t *testing.T) {
	w := newWorld(t, 1)
	require.Equal(t, kerr.PolicyViolation.Code, w.createACLs("t", maxACLsPerRequest+1).code)
	require.Zero(t, w.v.img.ACLCount())
	require.Zero(t, w.createACLs("t", maxACLsPerRequest))
	require.Zero(t, w.createACLs("u", 1))

	all := kmsg.DeleteACLsRequestFilter{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	one := all
	one.ResourceName, one.Principal = kmsg.StringPtr("t"), kmsg.StringPtr("User:5")
	results := ask[*kmsg.DeleteACLsResponse](w, &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{all, one}}).Results
	require.Equal(t, kerr.InvalidRequest.Code, results[0].ErrorCode)
	require.Len(t, results[1].MatchingACLs, 1)
	require.Equal(t, maxACLsPerRequest, w.v.img.ACLCount())
}

func TestFiltersThatMatchNothingCannotOccupyTheController(t *testing.T) {
	w := newWorld(t, 1)
	require.Zero(t, w.createACLs("t", maxACLsPerRequest))
	nobody := kmsg.DeleteACLsRequestFilter{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Principal: new("User:nobody"),
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	const served = maxACLsRead / maxACLsPerRequest
	req := &kmsg.DeleteACLsRequest{Filters: slices.Repeat([]kmsg.DeleteACLsRequestFilter{nobody}, 2*served)}
	results := ask[*kmsg.DeleteACLsResponse](w, req).Results
	require.Zero(t, results[served-1].ErrorCode)
	require.Equal(t, kerr.InvalidRequest.Code, results[served].ErrorCode)
	require.Contains(t, *results[served].ErrorMessage, "another request")
}
