package manual

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/long"
)

// One cluster goes through the pages on everyday work.
func TestOperatePages(t *testing.T) {
	long.Test(t)
	kafka := NewSite(t).Cluster("kafka", 3)
	first := kafka[0]
	first.Run("kbroker topic create orders --partitions 8 && seq 100 | kbroker produce orders --round-robin")
	page := Open(t, "operate/operations.md")
	page.Run("Check the cluster", first)
	kafka[2].Run("systemctl stop kbroker")
	// If node 3 was the active controller, its successor has heard its vote, and for some seconds only finds it behind.
	first.Run("kbroker may-stop 3 --wait 1m && until kbroker may-stop 2 | grep -q 'voter 3 does not answer'; do sleep 0.2; done")
	refusal, err := first.Try("kbroker may-stop 2")
	require.ErrorContains(t, err, "exit status 1")
	assertShown(t, page.Listing("If a node may not stop"), refusal)
	kafka[2].Run("systemctl start kbroker")
	page.Run("Restart", kafka[1])
	page.Run("Restart", kafka[1])
	page.Run("Take leadership off a broker", first)
	page.Run("Take leadership off a broker", first)
	page.Run("Reassign partitions", first)
	page.Run("Assign replicas yourself", first)
	page.Run("Change the replication factor", first)
	require.Len(t, strings.Fields(first.Run("ls -d /var/lib/kbroker/data/orders-?")), 8, "every partition has three replicas again")

	checkCompaction(t, first)
	checkGuarantees(t, kafka)
	addAndRemoveABroker(t, page, first)
	replaceAVoter(t, page, kafka)
	expectOrders(t, first, 100)
}

func checkCompaction(t *testing.T, m *Machine) {
	m.Run("kbroker topic create customers --config cleanup.policy=compact && echo 7=active | kbroker produce customers --key-separator =")
	require.Regexp(t, "WAITS FOR.*NEXT PASS", Open(t, "understand/compaction.md").Run("Why a tombstone is still there", m))
}

// All nodes are killed, and one loses most of a log.
func checkGuarantees(t *testing.T, kafka []*Machine) {
	first := kafka[0]
	syncs := Open(t, "operate/syncs.md")
	syncs.Run("Opting out", first)
	syncs.Run("Opting out", first) // The second block undoes the first.
	first.Run("kbroker topic create payments --replication-factor 3 --config min.insync.replicas=2")
	first.Run("seq 100 | kbroker produce payments")
	for _, m := range kafka {
		m.Kill()
	}
	first.Run("dd if=/dev/null bs=1 seek=100 of=/var/lib/kbroker/data/payments-0/00000000000000000000.log")
	for _, m := range kafka {
		m.Run("systemctl start kbroker")
	}
	first.Run("kbroker health --wait 2m")
	require.Contains(t, Open(t, "understand/guarantees.md").Run("Equal replicas", first), "300 records of 1 partition compared: all replicas agree")
}

func addAndRemoveABroker(t *testing.T, page *Page, first *Machine) {
	fourth := first.Like("kafka4", page.Listing("Add a broker")...)
	page.Run("Add a broker", fourth)
	require.Contains(t, fourth.Run("ls /var/lib/kbroker/data"), "orders-")
	page.Run("Remove a broker", fourth)
	first.Await("kbroker health", "healthy: 3 of 3")
}

func replaceAVoter(t *testing.T, page *Page, kafka []*Machine) {
	const heading = "Add or remove a controller"
	first := kafka[0]
	page.Run(heading, first)
	dynamic := append(page.Listing(heading), "controller.quorum.voters=")
	for _, m := range kafka {
		m.Configure(dynamic...)
	}
	fifth := first.Like("kafka5", "node.id=5", "process.roles=controller", "listeners=CONTROLLER://:9093",
		"advertised.listeners=CONTROLLER://HOST:9093")
	fifth.Run("systemctl start kbroker")
	fifth.Await("kbroker ready --config server.properties && echo is ready", "is ready")
	page.Run(heading, first)
	first.Run("systemctl restart kbroker")
	first.Await("kbroker health", "healthy: 3 of 3", "3 voters")
	require.Regexp(t, `(?m)^5 +(follower|leader)`, first.Run("kbroker quorum describe"))
}
