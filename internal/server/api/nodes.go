package api

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/security/authorizer"
)

// nodeClientID begins the client id of every node's connections, and of the replica fetchers of Apache Kafka.
const nodeClientID = "broker-"

// IsNode reports whether a peer says that it is another node, and has the permission to act as one.
func (s *Service) IsNode(p *Peer, clientID *string) bool {
	if clientID == nil || !strings.HasPrefix(*clientID, nodeClientID) {
		return false
	}
	r := Request{Peer: p, ClientID: clientID}
	return s.Authorizer.Allowed(r.Caller(), authorizer.Action{
		Operation: kmsg.ACLOperationClusterAction, ResourceType: kmsg.ACLResourceTypeCluster, ResourceName: clusterName, Quiet: true,
	})
}

// ownClientID begins the client ids of the command line, and of the clients that run inside a node, such as the console's.
const ownClientID = "kbroker-"

// IsOwnProgram reports whether a peer says that it is one of kbroker's own clients. Those find a new leader without the old one's help.
func IsOwnProgram(clientID *string) bool {
	return clientID != nil && strings.HasPrefix(*clientID, ownClientID)
}
