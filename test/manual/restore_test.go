package manual

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/long"
)

func TestRestorePage(t *testing.T) {
	long.Test(t)
	store := t.TempDir()
	settings := []string{
		"remote.log.storage.system.enable=true", "remote.log.storage.url=file://" + store,
		"remote.log.backup.interval.ms=100", "remote.log.manager.task.interval.ms=100",
		"default.replication.factor=1", "offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1",
	}
	page, site := Open(t, "operate/restore.md"), NewSite(t)
	lost := site.Cluster("lost", 1, settings...)[0]
	lost.Await("kbroker tier backups", "this cluster")
	page.Run("Prepare", lost)
	page.Commands("Copy a live bucket") // They need a bucket, so test/tier runs them.
	lost.Run("seq 100 | kbroker produce orders")
	lost.Run("kbroker config alter topic orders --set remote.upload.interval.ms=1s --set local.retention.ms=1")
	lost.Run("kbroker group reset billing --topic orders --to-offset 40 --execute")
	lost.Await("grep -rl billing "+store+"/clusters", "/offsets/0/")
	lost.Await("kbroker tier describe orders --json | tr -d ' '", `"localStartOffset":100`)

	lost.Run("kbroker topic delete orders")
	require.Contains(t, page.Run("Restore a deleted topic", lost), "restored 1 topic, 1 group")
	expectOrders(t, lost, 100)

	replacement := site.Cluster("new", 1, settings...)[0]
	replacement.Run("export BACKUP=" + strings.Fields(lost.Run("kbroker tier backups | grep 'this cluster'"))[0])
	lost.Run("kbroker group reset audit --topic orders --to-offset 1 --execute")
	replacement.Await(`kbroker tier restore --from "$BACKUP" --all --dry-run`, "1 topic, 2 groups")
	lost.Kill()
	output := page.Run("Restore a cluster", replacement)
	require.Contains(t, output, page.Listing("Restore a cluster")[0])
	require.Regexp(t, `orders +0 +40 `, replacement.Run("kbroker group describe billing"))
	expectOrders(t, replacement, 100)
}
