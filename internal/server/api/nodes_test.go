package api

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyAPeerWithClusterActionCanClaimToBeANode(t *testing.T) {
	w, peer := newWorld(t), &Peer{}
	w.Authorizer = denyList{w}
	require.True(t, w.IsNode(peer, new("broker-1")))
	require.False(t, w.IsNode(peer, new("consumer-1")))
	require.False(t, w.IsNode(peer, nil))
	w.denied["CLUSTER_ACTION CLUSTER "+clusterName] = true
	require.False(t, w.IsNode(peer, new("broker-1")))
}
