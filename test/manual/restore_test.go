package manual

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func restoreFromTheBucket(t *testing.T, page *Page) {
	store := t.TempDir()
	settings := []string{
		"remote.log.storage.system.enable=true", "remote.log.storage.url=file://" + store,
		"remote.log.backup.interval.ms=100", "remote.log.manager.task.interval.ms=100",
		"default.replication.factor=1", "offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1",
	}
	site := NewSite(t)
	lost := site.Cluster("lost", 1, settings...)[0]
	lost.Await("kbroker tier backups", "this cluster")
	page.Run("Back up to the bucket", lost)
	lost.Run("kbroker topic create clicks")
	lost.Run("seq 100 | kbroker produce orders")
	lost.Run("kbroker config alter topic orders --set remote.upload.interval.ms=1s --set local.retention.ms=1")
	lost.Run("kbroker group reset billing --topic orders --to-offset 40 --execute")
	lost.Await("grep -rl billing "+store+"/clusters", "/offsets/0/")
	lost.Await("kbroker tier describe orders --json | tr -d ' '", `"localStartOffset":100`)

	lost.Run("kbroker topic delete orders")
	require.Contains(t, page.Run("Restore a deleted topic", lost), "restored 1 topic, 1 group")
	expectOrders(t, lost, 100)

	const heading = "Restore from the bucket"
	replacement, backup := site.Cluster("new", 1, settings...)[0], backupOf(lost)
	replacement.words = []string{"VB9z4kLlT2K3327apLqBSA", backup}
	lost.Run("kbroker group reset audit --topic orders --to-offset 1 --execute")
	replacement.Await("kbroker tier backups; kbroker tier restore --all --dry-run --from="+backup, "this cluster", "2 topics, 2 groups")
	lost.Kill()
	for range 3 {
		page.Run(heading, replacement)
	}
	require.Regexp(t, `orders +0 +40 `, replacement.Run("kbroker group describe billing"))
	expectOrders(t, replacement, 100)

	spare := site.Cluster("spare", 1, settings...)[0]
	spare.Run("export BACKUP=" + backupOf(replacement))
	spare.Await(`kbroker tier restore --from "$BACKUP" --all --read-only --dry-run`, "2 topics")
	page.Run("Rehearse a restore", spare)
	expectOrders(t, spare, 100)
	claimTheBucket(t, replacement, spare)
}

func backupOf(m *Machine) string {
	return strings.Fields(m.Run("kbroker tier backups | grep 'this cluster'"))[0]
}

// Clients write to the old cluster and to the restored one, which then keeps its own records.
func claimTheBucket(t *testing.T, old, restored *Machine) {
	const claim, conflict = "Claim the bucket", "Choose a side in a conflict"
	page := OpenPart(t, "operate/backup.md")
	reference := Open(t, "reference/restore.md")
	reference.Commands("Copy a live bucket") // They need a bucket, so test/tier runs them.
	restored.AwaitFinding("kbroker health", "tier-read-only")
	assertShown(t, page.Listing(claim), restored.Run("kbroker health"))
	old.Run("seq 5 | kbroker produce orders")
	old.Await("kbroker tier describe orders --json | tr -d ' '", `"localStartOffset":105`)
	restored.Run("seq 101 108 | kbroker produce orders")

	refusal, err := restored.Try(page.Commands(claim)[0]) // restoreArchivesAndRecover has the case in which it succeeds.
	require.Error(t, err)
	assertShown(t, page.Listing("If the old cluster is still running"), refusal)
	old.Kill()
	refusal, err = restored.Try(reference.Commands(conflict)[0])
	require.Error(t, err)
	assertShown(t, reference.Listing(conflict), refusal)
	reference.Run(conflict, restored)
	require.Equal(t, restored.Run("seq 108"), restored.Run("kbroker consume orders --until end"))
}
