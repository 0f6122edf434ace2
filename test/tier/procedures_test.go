package tier

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// These patterns select the tests of test/cluster that back up, restore, repair or leave a tier.
const (
	allProcedures = "Remed|Restore|Backup|Copy|Outdated|Rebuilds|GivingUp|LostMark|Download|Discard|TheTier|OneTier|FailedRequests|SmallObjects|" +
		"InAConflict|TakeOver|AcceptedLoss|KeptLog|ItsTierBack|IntactBlock|LastCopyOfARecord|BelowTheFetchFloor|ThatItHasReplaced|FencedCluster"
	// shortProcedures replace or delete objects and manifests behind the back of a cluster, or need a real server.
	shortProcedures = "RemediesForTheStore/(bad_manifests|older_copy_of|deleted_tier_is_put_back)|WantsItsTierBack|SettingsOfS3|OnlyTheStoreHas"
)

// runProcedures runs those tests with their buckets in the store that a flag names. All of them take a quarter of an hour, and make
// test-long runs them in memory. So one real store gets them all, and the contract shows that the others behave like it.
func runProcedures(t *testing.T, storeFlag string, short bool) {
	selection := []string{"-run", allProcedures, "../cluster/remedies", "../cluster/tiered", "../cluster/storage", "../cluster/operations"}
	if short {
		selection = []string{"-run", shortProcedures, "../cluster/remedies", "../cluster/tiered"}
	}
	arguments := slices.Concat([]string{"test", "-count=1", "-timeout=50m"}, selection, []string{storeFlag})
	output, err := kafka.Command(t.Context(), "go", arguments...).CombinedOutput()
	require.NoError(t, err, "%s", output)
	require.NotContains(t, string(output), "no tests to run")
	t.Logf("%s", output)
}

func runProceduresInBucket(t *testing.T, endpoint string) {
	options, err := json.Marshal(map[string]any{
		"Endpoint": endpoint, "Bucket": bucketName, "Prefix": "procedures", "PathStyle": true, "AccessKeyID": keyID, "SecretAccessKey": secretKey,
	})
	require.NoError(t, err)
	runProcedures(t, "-store.s3="+string(options), testing.Short())
}
