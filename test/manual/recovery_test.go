package manual

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/long"
)

func expectOrders(t *testing.T, m *Machine, count int) {
	t.Helper()
	m.Await("kbroker consume orders --until end --bootstrap HOST:9092 | wc -l | xargs printf '%s records'", fmt.Sprint(count, " records"))
}

// allFeatures returns the settings of a cluster with a store of its own and a schema registry.
func allFeatures(t *testing.T) []string {
	return []string{
		"remote.log.storage.system.enable=true", "remote.log.storage.url=file://" + t.TempDir(), "remote.log.manager.task.interval.ms=200",
		"remote.log.backup.interval.ms=1000", "schema.registry.listener=HOST:8081",
	}
}

const createArchive = "kbroker topic create archive --partitions 1 --config remote.storage.enable=true " +
	"--config remote.upload.interval.ms=200 --config local.retention.ms=1"

// archive writes a number to a tiered topic that has all lower ones, and reads them once they have left the disk.
func archive(m *Machine, number int) {
	m.site.t.Helper()
	m.Run(fmt.Sprintf("echo %d | kbroker produce archive", number))
	m.Await("kbroker tier describe archive --json", fmt.Sprintf(`"localStartOffset": %d,`, number))
	expectArchive(m, number)
}

func expectArchive(m *Machine, count int) {
	m.site.t.Helper()
	require.Equal(m.site.t, m.Run(fmt.Sprint("seq ", count)), m.Run("kbroker consume archive --until end"))
}

func TestBackupAndRecoveryPages(t *testing.T) {
	long.Test(t)
	page := Open(t, "operate/backup.md")
	t.Run("archives", func(t *testing.T) { restoreArchivesAndRecover(t, page.in(t)) })
	t.Run("bucket", func(t *testing.T) { restoreFromTheBucket(t, page.in(t)) })
}

// One cluster goes through the restores of one page and all the bad days of the other.
func restoreArchivesAndRecover(t *testing.T, backups *Page) {
	page := Open(t, "operate/recovery.md")
	site := NewSite(t)
	features := allFeatures(t)
	kafka := site.Cluster("kafka", 3, features...)
	first := kafka[0]
	first.Run("kbroker topic create orders --partitions 3 --bootstrap HOST:9092")
	first.Run("seq 100 | kbroker produce orders --bootstrap HOST:9092")
	first.Run(createArchive)
	archive(first, 1)

	backups.Run("Back up a stopped cluster", kafka...)
	first.Run("kbroker health --wait 2m --bootstrap HOST:9092 && kbroker topic delete orders --bootstrap HOST:9092")
	archive(first, 2)
	restoreWithTheSameID(backups, kafka)
	expectOrders(t, first, 100)
	first.Run("seq 20 | kbroker produce orders --bootstrap HOST:9092")
	archive(first, 3)

	restoreWhileTheOriginalRuns(t, backups, site.Machines("restore", 3, features...), kafka)
	expectOrders(t, first, 120)

	for _, m := range kafka {
		first.Run("seq 10 | kbroker produce orders")
		backups.Rewind("Back up without downtime")
		backups.Run("Back up without downtime", m)
		m.Run("rm -r /var/lib/kbroker/before-restore")
	}
	first.Run("kbroker health --wait 2m && echo too late | kbroker produce orders")
	archive(first, 4)
	for range 3 {
		backups.Run(restoreSteps, kafka...)
	}
	backups.Run("Claim the bucket", first)
	expectOrders(t, first, 150)
	expectArchive(first, 4)

	replaceDisk(page, kafka[2])
	page.Commands(dynamicVoter) // TestGrowPage has such a quorum, and runs them.

	out, err := first.Try("kbroker recover --config server.properties --yes")
	require.Error(t, err)
	require.Contains(t, out, "stop the node first")
	page.Run("Two clusters", kafka[1:]...) // it leaves two machines with empty disks
	require.Contains(t, page.Run("A lost majority", first), "What may be lost")
	page.Run("A lost majority", kafka[1:]...)
	page.Run("Without replacement machines", first)
	expectOrders(t, first, 150)
	expectArchive(first, 4)
	first.Run("kbroker tier take-over")
	archive(first, 5)

	moveABroker(t, OpenPart(t, "operate/log-directories.md"), first)
	damageTheOnlyVoter(t, page, site)
	putAStrayBack(t, page, first, kafka[1], kafka[2])
	archive(first, 6)
	loseTheOnlyReplica(t, page, first, kafka[2])
}

const restoreSteps = "Restore the cluster"

// restoreWithTheSameID follows the three steps without kbroker recover.
func restoreWithTheSameID(page *Page, machines []*Machine) {
	page.Run(restoreSteps, machines...)
	unpack := page.Commands(restoreSteps)[0]
	for _, m := range machines {
		m.Run(unpack)
	}
	page.Run(restoreSteps, machines...)
	page.Rewind(restoreSteps)
}

// replaceDisk kills a node, and follows the page with an empty disk.
func replaceDisk(page *Page, m *Machine) {
	m.Kill()
	page.Run("A lost disk", m)
	m.Run("rm -r /var/lib/kbroker/data")
	m.words = []string{"chown kbroker:", fmt.Sprint("chown ", os.Getuid())}
	page.Run("A lost disk", m)
}

const dynamicVoter = "If the node is a voter of a dynamic quorum"

// The only replica of a topic is lost. This comes last, because the cluster is unhealthy for a minute afterwards.
func loseTheOnlyReplica(t *testing.T, page *Page, first, third *Machine) {
	const heading = "A partition without a leader"
	first.Run("kbroker topic create clicks --replication-factor 1 && kbroker reassign start clicks:0=3 && seq 5 | kbroker produce clicks")
	third.Run("systemctl stop kbroker")
	third.Run("rm -r /var/lib/kbroker/data/clicks-0")
	third.Run("systemctl start kbroker")
	first.AwaitFinding("kbroker health", "election-waiting", "clicks-0 waits for broker 3, whose log is in none of its directories")
	page.Run(heading, first)
	first.Run("echo new | kbroker produce clicks")
	require.Equal(t, "new\n", first.Run("kbroker consume clicks --until end"))
}

// A copy of a broker is refused while the original runs, and then takes its place.
func moveABroker(t *testing.T, page *Page, first *Machine) {
	original := first.Like("kafka4", OpenPart(t, "operate/operations.md").Listing("Add a broker")...)
	moved := original.Like("moved", "advertised.listeners=PLAINTEXT://moved:9092")
	original.Run("systemctl start kbroker")
	first.Await("kbroker health", "healthy: 4 of 4")
	original.Run("systemctl stop kbroker")
	original.Run("cp -R /var/lib/kbroker " + moved.Dir)
	original.Run("systemctl start kbroker")
	first.Await("kbroker health", "healthy: 4 of 4")
	moved.Run("systemctl start kbroker")
	moved.Await("cat kbroker.log", "these directories are a copy")
	moved.Kill()
	original.Run("systemctl stop kbroker")
	page.Run("Move a node", moved)
	expectOrders(t, moved, 150)
}

// A broker is unregistered, and the only other copy of a partition is lost before that broker returns.
func putAStrayBack(t *testing.T, page *Page, first, second, third *Machine) {
	const heading = "Records in a stray directory"
	first.Run("kbroker health --wait 2m --bootstrap HOST:9092 && kbroker topic delete orders --bootstrap HOST:9092")
	first.Run("kbroker topic create orders --partitions 1 --replication-factor 2 --config min.insync.replicas=1 --bootstrap HOST:9092")
	first.Run("kbroker reassign start orders:0=2,3 --bootstrap HOST:9092 && kbroker reassign wait --bootstrap HOST:9092")
	first.Run("seq 50 | kbroker produce orders --bootstrap HOST:9092")
	third.Run("systemctl stop kbroker")
	first.Await("kbroker broker remove 3 --force --bootstrap HOST:9092", "removed broker 3") // It refuses until the broker shows as fenced.
	second.Run("systemctl stop kbroker")
	second.Run("rm -r /var/lib/kbroker/data/orders-0")
	second.Run("systemctl start kbroker")
	third.Run("systemctl start kbroker")
	first.AwaitFinding("kbroker health --bootstrap HOST:9092", "stray-of-offline-partition", "(1, such as orders-0)", heading)
	page.Run("Put a stray directory back", third)
	expectOrders(t, first, 50)
}

func restoreWhileTheOriginalRuns(t *testing.T, page *Page, restored, original []*Machine) {
	settings := page.Listing("Restore on new addresses")
	for i, m := range restored {
		m.Configure(strings.ReplaceAll(settings[0], "restore1", m.Name), settings[1], settings[2])
		original[i].Run("cp backup.tar.gz " + m.Dir)
	}

	// Without the command, a majority of the copies has a quorum. The first whose broker starts finds the original and ends.
	m := restored[0]
	for _, m := range restored[:2] {
		m.Run("tar -C /var/lib/kbroker -xzf backup.tar.gz")
		m.Run("systemctl start kbroker")
	}
	m.Await("cat kbroker.log "+filepath.Join(restored[1].Dir, "kbroker.log"), "these directories are a copy", "kbroker recover")
	for _, m := range restored[:2] {
		m.Run("systemctl stop kbroker")
	}
	out, err := m.Try("kbroker recover --config server.properties")
	require.Error(t, err)
	require.Contains(t, out, "add --yes")
	for _, m := range restored[:2] {
		m.Run("rm -r /var/lib/kbroker/data")
	}

	page.Commands(restoreSteps) // New machines skip the first step.
	page.Run(restoreSteps, restored...)
	page.Run(restoreSteps, restored...)
	page.Rewind(restoreSteps)
	expectOrders(t, m, 100)
	expectArchive(m, 3)
	page.Run("Get one topic back", m)
	require.Len(t, strings.Fields(original[0].Run("kbroker consume old-orders --until end")), 100)
	m.Run("echo drill | kbroker produce archive && kbroker topic delete archive")
	for _, m := range restored {
		m.Run("systemctl stop kbroker")
	}
}

func damageTheOnlyVoter(t *testing.T, page *Page, site *Site) {
	only := site.Cluster("only", 1, append(allFeatures(t), "default.replication.factor=1", "min.insync.replicas=1")...)[0]
	only.Run(createArchive)
	archive(only, 1)
	only.Run("seq 10 | kbroker produce orders --bootstrap HOST:9092")
	only.Run("systemctl stop kbroker")
	segments, err := filepath.Glob(filepath.Join(only.Dir, "kbroker/data", "__cluster_metadata-0", "*.raftlog"))
	require.NoError(t, err)
	segment := segments[len(segments)-1]
	content, err := os.ReadFile(segment)
	require.NoError(t, err)
	content[len(content)/8] ^= 1
	require.NoError(t, os.WriteFile(segment, content, 0o600))
	only.Run("systemctl start kbroker")
	only.Await("cat kbroker.log", "metadata log is corrupt", "kbroker recover")
	require.Contains(t, page.Run("A damaged metadata log", only), "The metadata log here is damaged")
	expectOrders(t, only, 10)
	only.Await("kbroker tier take-over", "took over 1 partition")
	expectArchive(only, 1)
}
