package manual

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/internal/healthreport"
	"github.com/kbroker/kbroker/test/long"
)

func TestReadersPage(t *testing.T) {
	long.Test(t)
	const (
		consume  = "kbroker consume customers --group search --from-beginning --count "
		describe = "kbroker compaction describe customers"
	)
	page, m := Open(t, "operate/readers.md"), NewSite(t).localhost()
	m.Run("kbroker &")
	m.Run("kbroker health --wait 2m && kbroker topic create customers --config cleanup.policy=compact --config delete.retention.ms=100 " +
		"--config segment.ms=100")
	address := strings.TrimSpace(m.Run("echo $KBROKER_BOOTSTRAP"))
	readAs := func(id string, offset int64) {
		cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ClientID(id),
			kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"customers": {0: kgo.NewOffset().At(offset)}}))
		require.NoError(t, err)
		defer cl.Close()
		require.NoError(t, cl.PollFetches(t.Context()).Err())
	}
	page.Run("Keep tombstones for a group", m)
	m.Run(`printf 'alice=Oslo\nbob=Lima\n' | kbroker produce customers --key-separator = && ` + consume + "2")
	readAs("indexer-1", 0)
	m.Run("kbroker key erase customers alice --yes && echo carol=Rome | kbroker produce customers --key-separator =")
	m.Run("kbroker compaction run customers --wait")
	m.Await(describe, "held beyond")
	page.Run("Keep tombstones for a group", m)

	m.Run("kbroker config alter topic customers --delete compaction.coordination.groups")
	m.Await(describe, "missed at")
	m.Run(consume + "1")
	readAs("indexer-1", 2)
	m.AwaitFinding("kbroker health", "tombstones-missed", `group "search"`, `client "indexer-1"`)
	assertShown(t, page.Listing("When a reader misses tombstones"), m.Run("kbroker health"))
	assertShown(t, page.Listing("Readers that keep their own offsets"), m.Run(describe))
	page.Run("When a reader misses tombstones", m)
	require.Contains(t, m.Run(consume+"2"), "Lima")
	page.Run("End a report", m)
	health := healthreport.Parse(m.Run("kbroker health --json"))
	require.NoError(t, health.CheckWithout("tombstones-missed", "tombstone-reports-dropped", "tombstones-wait-for-replica"))
	OpenPart(t, "operate/apply.md").Run("Web UIs", m)
}
