package hosts

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// On Ubuntu, apt runs needrestart after every upgrade.
func TestNeedrestartLeavesAnUpgradedNodeRunning(t *testing.T) {
	m := newMachine(t, installOld)
	restart(m)
	pid := mainPID(m)
	m.Run(install)
	require.Regexp(t, `(?s)deferred:.*kbroker\.service`, m.Run("sudo needrestart -l -r a"))
	require.Equal(t, pid, mainPID(m))
}

// The unit of 0.7.0 gave its working directory to any user, and let the service write to temporary directories.
func TestCustomizedServiceSurvivesTheUpgrade(t *testing.T) {
	m := newMachine(t, installOld)
	runAsKafka(t, m, "relative")
	m.Run("sudo install -d -o kafka -g adm /srv/logs && sudo ln -s /srv/logs /var/log/kbroker")
	appendLines(m, "/etc/kafka/server.properties", "audit.log.file=/var/log/kbroker/audit.log")
	editUnit(m, "ReadWritePaths=/srv/logs", "ExecStartPre=/bin/cp /etc/kafka/server.properties /tmp/rendered",
		"ExecStartPre=/bin/mktemp -p /var/tmp", "ExecStart=", "ExecStart=/usr/bin/kbroker --config /tmp/rendered")
	restart(m)
	writeOrders(m)
	m.Run(install)
	m.Run("sudo test -f /proc/$(systemctl show kbroker -P MainPID)/root/tmp/rendered")
	restart(m)
	requireOrders(t, m)
	require.Equal(t, "kafka adm\n", m.Run("stat -c '%U %G' /srv/logs"))

	// An operator can have the private directories back.
	m.Run("sudo rm /tmp/rendered")
	editUnit(m, "PrivateTmp=yes")
	restart(m)
	m.Run("test ! -e /tmp/rendered")
}

func TestOverrideKeepsItsStateDirectory(t *testing.T) {
	m := newMachine(t, installOld)
	editUnit(m, "[Service]", "ReadWritePaths=", "ExecStart=",
		"ExecStart=/usr/bin/kbroker --config "+properties+" --override log.dirs=${STATE_DIRECTORY}/own")
	restart(m)
	writeOrders(m)
	require.Contains(t, m.Run(install), "00-state-directory.conf")
	restart(m)
	requireOrders(t, m)

	m.Run("sudo rm /etc/systemd/system/kbroker.service.d/00-state-directory.conf")
	require.NotContains(t, m.Run(install), "00-state-directory.conf", "a later upgrade does not bring it back")
}

func TestDataFollowTheUserOfTheService(t *testing.T) {
	m := newMachine(t, installOld)
	m.Run("sudo useradd --system first && sudo useradd --system second")
	editUnit(m, "[Service]", "User=first")
	restart(m)
	writeOrders(m)
	m.Run("sudo systemd-tmpfiles --create kbroker.conf") // In 0.7.0, this gave the directory back to kbroker.
	require.NotContains(t, m.Run(install), "00-state-directory.conf")
	for _, user := range []string{"first", "second"} {
		editUnit(m, "User="+user)
		restart(m)
		requireOrders(t, m)
	}
}

func TestUpgradeKeepsTheDataOfThePrivateTmp(t *testing.T) {
	m := newMachine(t, installOld)
	appendLines(m, properties, "log.dirs=/tmp/kraft-combined-logs", "metadata.log.dir=/var/tmp/kafka/metadata")
	restart(m)
	writeOrders(m)
	m.Run("echo shared >/tmp/taken && echo private | sudo tee /proc/$(systemctl show kbroker -P MainPID)/root/tmp/taken")
	m.Run(install)
	restart(m)
	requireOrders(t, m)
	require.Equal(t, "shared\nprivate\n", m.Run("sudo sh -c 'cat /tmp/taken /tmp/kbroker-private.*/taken'"))
	m.Await(journal+" -p err", "/tmp/taken is now in /tmp/kbroker-private.")
}
