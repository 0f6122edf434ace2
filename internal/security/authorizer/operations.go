package authorizer

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/metadata"
)

// OperationTwoPhaseCommit is Kafka's newest operation (KIP-939), which kmsg does not name. ACLs may have it.
const OperationTwoPhaseCommit kmsg.ACLOperation = 15

// OperationName returns Kafka's name of an operation.
func OperationName(op kmsg.ACLOperation) string {
	if op == OperationTwoPhaseCommit {
		return "TWO_PHASE_COMMIT"
	}
	return op.String()
}

var operations = map[kmsg.ACLResourceType][]kmsg.ACLOperation{
	kmsg.ACLResourceTypeTopic: {
		kmsg.ACLOperationRead, kmsg.ACLOperationWrite, kmsg.ACLOperationCreate, kmsg.ACLOperationDescribe,
		kmsg.ACLOperationDelete, kmsg.ACLOperationAlter, kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs,
	},
	kmsg.ACLResourceTypeGroup: {
		kmsg.ACLOperationRead, kmsg.ACLOperationDescribe, kmsg.ACLOperationDelete,
		kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs,
	},
	kmsg.ACLResourceTypeCluster: {
		kmsg.ACLOperationCreate, kmsg.ACLOperationClusterAction, kmsg.ACLOperationDescribeConfigs,
		kmsg.ACLOperationAlterConfigs, kmsg.ACLOperationIdempotentWrite, kmsg.ACLOperationAlter, kmsg.ACLOperationDescribe,
	},
	kmsg.ACLResourceTypeTransactionalId: {kmsg.ACLOperationDescribe, kmsg.ACLOperationWrite, OperationTwoPhaseCommit},
	kmsg.ACLResourceTypeDelegationToken: {kmsg.ACLOperationDescribe},
	kmsg.ACLResourceTypeUser:            {kmsg.ACLOperationCreateTokens, kmsg.ACLOperationDescribeTokens},
}

// Operations lists the operations that Kafka defines for a resource type. The slice must not be modified.
func Operations(t kmsg.ACLResourceType) []kmsg.ACLOperation { return operations[t] }

// denies reports whether an ACL denies an operation. A DENY implies no other operation.
func denies(acl *metadata.ACL, op kmsg.ACLOperation) bool {
	return acl.Permission == kmsg.ACLPermissionTypeDeny && (acl.Operation == op || acl.Operation == kmsg.ACLOperationAll)
}

// allows reports whether an ACL allows an operation, directly or by implication.
func allows(acl *metadata.ACL, op kmsg.ACLOperation) bool {
	if acl.Permission != kmsg.ACLPermissionTypeAllow {
		return false
	}
	switch acl.Operation {
	case op, kmsg.ACLOperationAll:
		return true
	case kmsg.ACLOperationRead, kmsg.ACLOperationWrite, kmsg.ACLOperationDelete, kmsg.ACLOperationAlter:
		return op == kmsg.ACLOperationDescribe
	case kmsg.ACLOperationAlterConfigs:
		return op == kmsg.ACLOperationDescribeConfigs
	default:
		return false
	}
}
