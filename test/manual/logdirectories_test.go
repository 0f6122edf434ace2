package manual

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/long"
	"github.com/kbroker/kbroker/test/needs"
)

func TestLogDirectoriesPage(t *testing.T) {
	long.Test(t)
	m := NewSite(t).Cluster("only", 1, "default.replication.factor=1", "min.insync.replicas=1")[0]
	page := Open(t, "operate/log-directories.md")
	page.Commands("Move a node") // TestBackupAndRecoveryPages has a cluster for them.
	startAndRead := func() {
		m.Run("systemctl start kbroker")
		m.Await("kbroker consume orders --from-beginning --count 1", "first")
	}
	m.Run("kbroker topic create orders && kbroker topic create other && echo first | kbroker produce orders")

	m.Run("systemctl stop kbroker")
	m.Run("cd kbroker/data && mv orders-0 Orders-0.0123456789abcdef0123456789abcdef-stray && mv other-0 Orders-0")
	Open(t, "operate/old-releases.md").Run("Put back a log that another topic has displaced", m)
	startAndRead()
	m.Run("kbroker topic delete other && mkdir second-disk")

	page.Run("Move a partition to another disk by hand", m)
	m.Configure("log.dirs=/var/lib/kbroker/data,/var/lib/second-disk")
	startAndRead()

	copying := page.Commands("Copy a node to another disk or machine")
	needs.Programs(t, "rsync")
	m.Run(copying[0] + " || test $? = 24") // files may vanish under a running node
	for _, line := range copying[1:] {
		m.Run(line)
	}
	m.Configure("log.dirs=/var/lib/new-disk,/var/lib/second-disk")
	startAndRead()
	require.NotContains(t, m.Log(), "records are damaged")
}
