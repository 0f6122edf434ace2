package settings

import (
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/metadata"
)

const (
	// ReplicasKey is the property with which an operator chooses the replicas of new topics.
	ReplicasKey = "default.replication.factor"
	// SafeReplicas is the lowest replication factor with which every record has two copies even during a restart.
	SafeReplicas = 3
)

// DefaultReplicas returns the replication factor of a topic that is created without one. A broker that is down counts, so that a topic
// is no less safe for being created during a restart.
func DefaultReplicas(c *config.Config, img *metadata.Image) int {
	if c.IsGiven(ReplicasKey) || img.BrokerCount() < SafeReplicas {
		return int(c.Topics.ReplicationFactor)
	}
	return SafeReplicas
}
