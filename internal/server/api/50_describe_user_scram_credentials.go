package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/metadata/scram"
	"github.com/kbroker/kbroker/protocol"
)

// DescribeUserScramCredentials (key 50) lists the SCRAM users without their keys (KIP-554). kafka-configs asks for it together
// with the quotas of users.
func describeUserSCRAMCredentialsAPI() API {
	return API{
		Key: 50, At: AtAll, Min: 0, Max: 0,
		serve: answer((*Service).describeUserSCRAMCredentials),
	}
}

func (s *Service) describeUserSCRAMCredentials(_ context.Context, r *Request, q *kmsg.DescribeUserSCRAMCredentialsRequest) *kmsg.DescribeUserSCRAMCredentialsResponse {
	resp := kmsg.NewPtrDescribeUserSCRAMCredentialsResponse()
	if !s.mayCluster(r, kmsg.ACLOperationDescribe) {
		resp.ErrorCode, resp.ErrorMessage = kerr.ClusterAuthorizationFailed.Code, protocol.MessageOf(kerr.ClusterAuthorizationFailed)
		return resp
	}
	resp.ErrorMessage = text("")
	times := map[string]int{}
	for i := range q.Users {
		times[q.Users[i].Name]++
	}
	img := s.Cluster.Image()
	if len(q.Users) == 0 {
		for user := range img.SCRAMUsers() {
			times[user] = 1
		}
	}
	for _, user := range lists.SortedKeys(times) {
		resp.Results = append(resp.Results, describeSCRAMUser(user, img.SCRAMUser(user), times[user] > 1))
	}
	return resp
}

func describeSCRAMUser(user string, credentials []scram.User, repeated bool) kmsg.DescribeUserSCRAMCredentialsResponseResult {
	res := kmsg.DescribeUserSCRAMCredentialsResponseResult{User: user, ErrorMessage: text("")}
	switch {
	case repeated:
		res.ErrorCode = kerr.DuplicateResource.Code
		res.ErrorMessage = text("Cannot describe SCRAM credentials for the same user twice in a single request: " + user)
	case len(credentials) == 0:
		res.ErrorCode = kerr.ResourceNotFound.Code
		res.ErrorMessage = text("Attempt to describe a user credential that does not exist: " + user)
	default:
		for _, u := range credentials {
			res.CredentialInfos = append(res.CredentialInfos, kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo{
				Mechanism: int8(u.Mechanism), Iterations: u.Credential.Iterations,
			})
		}
	}
	return res
}
