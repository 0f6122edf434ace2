package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/authorizer"
)

const clusterName = authorizer.ClusterName

// Authorizer decides what callers may do. It must be fast, because it is asked for every topic of every request.
// See authorizer.Authorizer for the methods.
type Authorizer interface {
	// Enabled reports whether access control is configured. Without it, the ACL APIs return SECURITY_DISABLED.
	Enabled() bool
	Ready(Caller) bool
	Allowed(Caller, authorizer.Action) bool
	MayWriteAnyTopic(Caller) bool
	ACLVersion() metadata.ACLVersion
}

// AllowAll is the Authorizer of a node without access control.
type AllowAll struct{}

// Enabled implements Authorizer.
func (AllowAll) Enabled() bool { return false }

// Ready implements Authorizer.
func (AllowAll) Ready(Caller) bool { return true }

// Allowed implements Authorizer.
func (AllowAll) Allowed(Caller, authorizer.Action) bool { return true }

// MayWriteAnyTopic implements Authorizer.
func (AllowAll) MayWriteAnyTopic(Caller) bool { return true }

// ACLVersion implements Authorizer.
func (AllowAll) ACLVersion() (constant metadata.ACLVersion) { return constant }

// may reports whether the caller may perform an operation on a resource. A refusal goes to the audit log.
func (s *Service) may(r *Request, op kmsg.ACLOperation, t kmsg.ACLResourceType, name string) bool {
	return s.authorize(r, authorizer.Action{Operation: op, ResourceType: t, ResourceName: name})
}

// mayQuietly is may without the audit line. Use it to filter a list, or for the first of two rights of which one suffices.
func (s *Service) mayQuietly(r *Request, op kmsg.ACLOperation, t kmsg.ACLResourceType, name string) bool {
	return s.authorize(r, authorizer.Action{Operation: op, ResourceType: t, ResourceName: name, Quiet: true})
}

func (s *Service) authorize(r *Request, action authorizer.Action) bool {
	if !s.Authorizer.Enabled() {
		return true
	}
	action.API = r.Body.Key()
	return s.Authorizer.Allowed(r.Caller(), action)
}

func (s *Service) mayTopic(r *Request, op kmsg.ACLOperation, topic string) bool {
	return s.may(r, op, kmsg.ACLResourceTypeTopic, topic)
}

// maySeeTopic reports whether a topic may appear in a list of topics that the caller did not name.
func (s *Service) maySeeTopic(r *Request, topic string) bool {
	return s.mayQuietly(r, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTopic, topic)
}

func (s *Service) mayGroup(r *Request, op kmsg.ACLOperation, group string) bool {
	return s.may(r, op, kmsg.ACLResourceTypeGroup, group)
}

func (s *Service) mayCluster(r *Request, op kmsg.ACLOperation) bool {
	return s.may(r, op, kmsg.ACLResourceTypeCluster, clusterName)
}

func (s *Service) mayClusterQuietly(r *Request, op kmsg.ACLOperation) bool {
	return s.mayQuietly(r, op, kmsg.ACLResourceTypeCluster, clusterName)
}

// operations returns an authorized-operations field (KIP-430): bit n is set if the caller may perform operation n.
func (s *Service) operations(r *Request, t kmsg.ACLResourceType, name string) int32 {
	var bits int32
	for _, op := range authorizer.Operations(t) {
		if s.mayQuietly(r, op, t, name) {
			bits |= 1 << op
		}
	}
	return bits
}

// clusterOperations is operations for the cluster. A caller that may not describe the cluster gets 0.
func (s *Service) clusterOperations(r *Request) int32 {
	if !s.mayClusterQuietly(r, kmsg.ACLOperationDescribe) {
		return 0
	}
	return s.operations(r, kmsg.ACLResourceTypeCluster, clusterName)
}
