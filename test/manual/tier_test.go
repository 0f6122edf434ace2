package manual

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/long"
)

// A directory stands in for the bucket. test/tier applies the page's policy and lifecycle rule to real stores.
func TestTieredStoragePage(t *testing.T) {
	long.Test(t)
	page, store := Open(t, "operate/tiered-storage.md"), t.TempDir()
	m := NewSite(t).Machines("kafka", 1, page.Listing("Set up the bucket")...)[0]
	m.Configure("remote.log.storage.url=file://"+store, "remote.log.manager.task.interval.ms=100",
		"default.replication.factor=1", "min.insync.replicas=1")
	m.Run("systemctl start kbroker")
	m.Await("kbroker health", "healthy: 1 of 1")
	page.Run("Tier a topic", m)
	m.Run("seq 100 | kbroker produce events && kbroker config alter topic events --set local.retention.ms=1")
	m.Await("kbroker tier describe --replicas", "the disk holds no records")
	page.Run("See what is where", m)
	require.Contains(t, page.Run("Check the bucket", m), "verified 1 object")
	for time, offset := range map[string]string{"earliest": "0", "earliest-local": "100", "latest-tiered": "99"} {
		require.Contains(t, m.Run("kbroker kafka-get-offsets --bootstrap-server kafka1:9092 --topic events --time "+time), "events:0:"+offset+"\n")
	}

	m.Run("mv " + store + " " + store + "-away && mkdir " + store) // an empty mount point
	m.Await("kbroker tier check", "the check is incomplete")
	m.AwaitFinding("kbroker tier check >/dev/null 2>&1; kbroker health", "tier-store-unusable", "Mount the volume")
	m.Run("seq 101 110 | kbroker produce events")
	require.Contains(t, m.Run("kbroker kafka-get-offsets --bootstrap-server kafka1:9092 --topic events --time -6"), "events:0:100\n")
	m.Run("rm -r " + store + " && mv " + store + "-away " + store)
	m.Await("kbroker health", "healthy: 1 of 1")
	require.Equal(t, m.Run("seq 110"), m.Run("kbroker consume events --from-beginning --count 110 2>/dev/null"))

	page.Run("Turn it off", m)
	m.Await("kbroker tier describe", "no tiered topics")
	require.Equal(t, m.Run("seq 110"), m.Run("kbroker consume events --from-beginning --count 110 2>/dev/null"))
}
