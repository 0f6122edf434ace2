package hosts

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/manual"
)

const journal = "sudo journalctl -u kbroker -o cat"

func requireFailedStart(t *testing.T, m *manual.Machine, reason string) {
	t.Helper()
	out, err := m.Try("sudo systemctl start kbroker")
	require.Error(t, err)
	require.Contains(t, out, "Job for kbroker.service failed")
	m.Await(journal, reason)
}

func TestRestartKeepsDataInTmp(t *testing.T) {
	m := newMachine(t, install)
	appendLines(m, properties, "log.dirs=/tmp/kraft-combined-logs")
	restart(m)
	writeOrders(m)
	restart(m)
	requireOrders(t, m)
}

func TestBareMountPointStaysUnwritable(t *testing.T) {
	m := newMachine(t, install)
	m.Run("sudo chown root: /var/lib/kbroker && sudo chmod 555 /var/lib/kbroker")
	m.Run(install)
	m.Run("sudo systemd-tmpfiles --create --boot --prefix /var/lib")
	requireFailedStart(t, m, "permission denied")
	require.Empty(t, m.Run("ls -A /var/lib/kbroker"))

	// The disk arrives late. It is new, and so belongs to root.
	m.Run("sudo mkdir /srv/disk && sudo mount --bind /srv/disk /var/lib/kbroker")
	m.Run("kbroker health --wait 2m && sudo test -d /srv/disk/data")
}

func TestStateDirectoryMayBeDeletedOrALink(t *testing.T) {
	m := newMachine(t, install)
	m.Run("sudo rmdir /var/lib/kbroker")
	restart(m)
	writeOrders(m)
	m.Run("sudo systemctl stop kbroker && sudo mv /var/lib/kbroker /srv/large && sudo ln -s /srv/large /var/lib/kbroker")
	m.Run(install)
	restart(m)
	requireOrders(t, m)
}

// After SIGQUIT, Go ends with exit code 2, as after a panic.
func TestNodeReturnsAfterASignal(t *testing.T) {
	m := newMachine(t, install)
	restart(m)
	writeOrders(m)
	for i, signal := range []string{"HUP", "QUIT", "KILL"} {
		m.Run("sudo systemctl kill kbroker --signal " + signal)
		m.Await("systemctl show kbroker -p NRestarts -p SubState", fmt.Sprint("NRestarts=", i+1), "=running")
		m.Run("kbroker health --wait 2m")
		requireOrders(t, m)
	}
	require.Contains(t, m.Run(journal), "status=2/")
}

func TestHangupStopsInOrder(t *testing.T) {
	m := newMachine(t, install)
	editUnit(m, "[Service]", "RestartSec=1h") // The next start would reset the exit status.
	for _, command := range []string{"/usr/bin/kbroker --config ", "/usr/lib/kbroker/bin/kafka-server-start.sh "} {
		editUnit(m, "ExecStart=", "ExecStart="+command+properties)
		restart(m)
		m.Run("sudo systemctl kill kbroker --signal HUP")
		m.Await("systemctl show kbroker -P SubState", "auto-restart")
		require.Equal(t, "129\n", m.Run("systemctl show kbroker -P ExecMainStatus"))
		m.Run("sudo test -f /var/lib/kbroker/data/.kafka_cleanshutdown && sudo systemctl stop kbroker")
	}
}

func TestWrongSettingFailsTheStart(t *testing.T) {
	m := newMachine(t, install)
	appendLines(m, properties, "num.partitions=three")
	requireFailedStart(t, m, "num.partitions")
	m.Await("systemctl show kbroker -p ActiveState -p NRestarts -p ExecMainStatus", "=failed", "NRestarts=0", "Status=78")
	require.Equal(t, "2\n", m.Run("sudo kbroker --config "+properties+" 2>/dev/null; echo $?"), "outside the service")
	appendLines(m, properties, "num.partitions=3")
	restart(m)
}

func TestNodeStartsOnceALateFileIsThere(t *testing.T) {
	m := newMachine(t, install)
	appendLines(m, properties, "config.providers=file", "num.partitions=${file:/srv/late:partitions}",
		"config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider")
	requireFailedStart(t, m, "/srv/late")
	appendLines(m, "/srv/late", "partitions=3")
	m.Run("kbroker health --wait 2m")
}

func TestAuditLogInVarLog(t *testing.T) {
	m := newMachine(t, install)
	appendLines(m, properties, "audit.log.file=/var/log/kbroker/audit.log", "audit.log.level=changes")
	restart(m)
	m.Run("kbroker topic create orders")
	m.Await("sudo cat /var/log/kbroker/audit.log", "orders")
}

func TestAdviceAfterARunAsRoot(t *testing.T) {
	m := newMachine(t, install)
	restart(m)
	m.Run("sudo systemctl stop kbroker")
	m.Run("sudo systemd-run --unit debugging kbroker --config " + properties + " && kbroker health --wait 2m")
	writeOrders(m)
	log := m.Run("sudo systemctl stop debugging && sudo journalctl -u debugging -o cat")
	advice := regexp.MustCompile(`chown -R \d+:\d+ [\w/]+`).FindString(log)
	require.NotEmpty(t, advice, log)
	m.Run("sudo " + advice)
	restart(m)
	requireOrders(t, m)
}

// runAsKafka gives the service the user and the files that it has after a takeover.
func runAsKafka(t *testing.T, m *manual.Machine, logDirs string) {
	t.Helper()
	m.Run("sudo useradd --system kafka && sudo install -d -o kafka /etc/kafka /var/lib/kafka")
	m.Run("sudo cp " + properties + " /etc/kafka")
	appendLines(m, "/etc/kafka/server.properties", "log.dirs="+logDirs)
	editUnit(m, manual.OpenPart(t, "migrate/takeover.md").Listing("With systemd")...)
}

func TestServiceRunsAsKafkasUser(t *testing.T) {
	m := newMachine(t, install)
	runAsKafka(t, m, "/var/lib/kafka/data")
	restart(m)
	writeOrders(m)
	require.Equal(t, "kafka\n", m.Run("sudo stat -c %U /var/lib/kafka/data/orders-0"))
}
