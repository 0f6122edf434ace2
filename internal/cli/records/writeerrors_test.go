package records

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

// A producer gets the same error whether automatic creation is off or a policy has refused the topic.
func TestMissingTopicClaimsNoCause(t *testing.T) {
	err := new(transfer).produceError("t", kerr.UnknownTopicOrPartition)
	require.ErrorContains(t, err, "topic t does not exist and was not created automatically")
	require.ErrorContains(t, err, "kbroker topic create t creates it, or says why")
}
