package hosts

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/manual"
)

func deployCluster(t *testing.T, kafka []*manual.Machine) {
	t.Helper()
	page := manual.Open(t, "deploy/cluster.md")
	lines := page.Listing("Configure")
	for i, m := range kafka {
		m.Run("sudo truncate -s 0 " + properties)
		appendLines(m, properties, fmt.Sprint("node.id=", i+1), strings.ReplaceAll(lines[1], "kafka1", m.Name))
		appendLines(m, properties, lines[2:]...)
	}
	page.Run("Start", kafka...)
	kafka[0].Await("kbroker health", "healthy: 3 of 3")
	writeOrders(kafka[0])
}

func TestInstallAndClusterPages(t *testing.T) {
	kafka := newSite(t, 3).machines
	page := manual.Open(t, "start/install.md")
	for _, m := range kafka {
		m.Run("cp /shared/dist/* .")
	}
	first := kafka[0]
	fromArchive := page.Run("Archive", first)
	page.Run("deb and rpm", kafka...)
	require.Contains(t, fromArchive, first.Run("kbroker version"))
	require.Equal(t, "0\n", mainPID(first), "the package starts nothing")
	deployCluster(t, kafka)

	first.Run("sudo dpkg --purge kbroker")
	require.Equal(t, "0\n", mainPID(first))
	first.Run("sudo test -d /var/lib/kbroker/data/orders-0 && test ! -e /etc/kbroker")
	requireOrders(t, kafka[1])
}

func TestSecurityPage(t *testing.T) {
	const heading = "A secured cluster"
	machines := newSite(t, 4).machines
	kafka := machines[:3]
	admin := machines[3]
	page := manual.Open(t, "deploy/security.md")
	admin.Run(install)
	page.Run(heading, admin)
	admin.Run("cp -R kbroker-nodes/node-* /shared")
	for i, m := range kafka {
		m.Run(install)
		m.Run(fmt.Sprintf("cp -R /shared/node-%d .", i+1))
	}
	page.Run(heading, kafka...)
	page.Run(heading, admin)

	appendLines(admin, "alice.properties", strings.Replace(strings.Join(page.Listing("Connect a client"), "\n"), "...", password, 1))
	const asAlice = " --bootstrap kafka1:9092 --command-config alice.properties"
	admin.Await("kbroker topic create orders --if-not-exists"+asAlice+" && echo done", "done")
	admin.Run("seq 3 | kbroker produce orders" + asAlice)
	_, err := admin.Try("kbroker topic create other" + asAlice)
	require.Error(t, err)

	// The block sets a umask, so its lines need one shell.
	issue := strings.Join(page.Commands("Renew a certificate or add a node"), " && ")
	admin.Run(issue + " && cp keystore.pem /shared")
	kafka[0].Run("sudo install -o kbroker -m 0600 /shared/keystore.pem /var/lib/kbroker")
	serial := admin.Run("openssl x509 -in keystore.pem -noout -serial")
	admin.Await("sleep 1; openssl s_client -connect kafka1:9092 </dev/null | openssl x509 -noout -serial", serial)

	admin.Run(strings.ReplaceAll(issue, "kafka1", admin.Name))
	admin.Run("sudo install -o kbroker -m 0600 keystore.pem kbroker-nodes/ca.pem /var/lib/kbroker")
	admin.Run("sudo cp kbroker-nodes/node-1/server.properties " + properties)
	appendLines(admin, properties, "node.id=4", "process.roles=broker", "listeners=CLIENT://:9092,INTERNAL://:9094",
		"advertised.listeners=CLIENT://kafka4:9092,INTERNAL://kafka4:9094")
	admin.Run("sudo systemctl enable --now kbroker")
	admin.Await("kbroker health", "healthy: 4 of 4")
	requireOrders(t, admin)
}

func TestUpgradingPage(t *testing.T) {
	kafka := newSite(t, 3).machines
	for _, m := range kafka {
		m.Run(installLast)
	}
	deployCluster(t, kafka)
	page := manual.Open(t, "operate/upgrading.md")
	change := func(m *manual.Machine, installation string) {
		pid := mainPID(m)
		settings := m.Run("sudo cat " + properties)
		m.Run(installation)
		require.Equal(t, pid, mainPID(m), "the package restarts nothing")
		require.Equal(t, settings, m.Run("sudo cat "+properties))
		page.Rewind("Steps")
		page.Run("Steps", m)
		requireOrders(t, m)
	}
	first := kafka[0]
	change(first, install)
	change(first, installLast)
	for _, m := range kafka {
		change(m, install)
	}
	require.Regexp(t, `kbroker.version +8 `, first.Run("kbroker feature list"))
	page.Run("Steps", first)
	first.Await("kbroker feature list | xargs", strings.Join(strings.Fields(page.Listing("Feature levels")[1]), " "))
	requireOrders(t, first)
}
