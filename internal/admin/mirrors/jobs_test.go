package mirrors

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
)

func TestAnOlderBrokerDoesNotLookLikeNoTransactions(t *testing.T) {
	var p mirrorapi.Preview
	require.NoError(t, json.Unmarshal([]byte(`{"mirror": "prod", "topics": ["t"]}`), &p))
	adviseOnJobs(&p)
	require.Len(t, p.Transactions.Unknown, 1)
	require.Equal(t, []string{writersNote, flinkNote, readersNote}, p.Notes)
}
