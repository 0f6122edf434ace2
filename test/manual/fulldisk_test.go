package manual

import (
	"bytes"
	"crypto/rand"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/long"
)

var volumeType = flag.String("manual.volumes", "", "fill small volumes of this type, tmpfs or ext4, before each remedy; needs root")

// The commands run on ordinary disks, unless -manual.volumes gives the nodes disks that can be filled.
func TestDisksPage(t *testing.T) {
	long.Test(t)
	const heading = "When a disk is full"
	nodes := NewSite(t).Machines("kafka", 3)
	first, page := nodes[0], Open(t, "operate/disks.md")
	for _, m := range nodes {
		m.mountSmallVolume(t)
	}
	for _, m := range nodes {
		m.Run("systemctl start kbroker")
	}
	healthy := func() { first.Await("kbroker health --bootstrap HOST:9092", "healthy: 3 of 3 brokers up", "3 voter") }
	healthy()
	first.Run("kbroker topic create small --replication-factor 3 --bootstrap HOST:9092")

	for round, remedy := range []string{"retention.ms", "retention.bytes", "delete-records", "delete"} {
		first.Run("kbroker topic create orders --replication-factor 3 --bootstrap HOST:9092")
		first.produce(t, "orders")
		if *volumeType != "" {
			first.AwaitFinding("kbroker health --bootstrap HOST:9092", "disk-full")
			crowdAndRestart(t, nodes, round)
			first.produce(t, "orders") // a start may find a little more than the reserve free
			first.AwaitFinding("kbroker health --bootstrap HOST:9092", "disk-full")
		}
		if round == 0 {
			require.Contains(t, page.Run(heading, first), "orders")
		}
		page.Run(heading, first)
		for _, m := range nodes {
			m.Await("kbroker ready --config server.properties && echo is ready", "is ready")
		}
		first.Run("echo " + remedy + " | kbroker produce small --bootstrap HOST:9092")
		for _, m := range nodes {
			require.NoError(t, os.RemoveAll(filepath.Join(m.Dir, "kbroker", "other")))
			require.NotContains(t, m.Log(), "a component failed")
		}
		if remedy != "delete" {
			first.Run("kbroker topic delete orders --bootstrap HOST:9092")
		}
		healthy()
	}
	page.Run("If producers cannot wait", first)
	giveUpDamagedRecords(t, page, first)
}

// The only replica of a topic loses one of its batches.
func giveUpDamagedRecords(t *testing.T, page *Page, first *Machine) {
	const heading = "If no replica has the records"
	page.Run("Damaged files", first)
	first.Run("kbroker topic create orders --replication-factor 1 --config min.insync.replicas=1 && kbroker reassign start orders:0=1")
	first.Run("for i in first second third; do echo $i | kbroker produce orders; done")
	segment := filepath.Join(first.Dir, "kbroker/data/orders-0/00000000000000000000.log")
	content, err := os.ReadFile(segment)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(segment, bytes.Replace(content, []byte("second"), []byte("broken"), 1), 0o600))
	first.AwaitFinding("kbroker scrub >/dev/null 2>&1; kbroker health", "records-unrecoverable")
	assertShown(t, page.Listing(heading), first.Run("kbroker health || true"))
	page.Run(heading, first)
	require.Equal(t, "first\nthird\n", first.Run("kbroker consume orders --until end 2>/dev/null"))
}

func (m *Machine) mountSmallVolume(t *testing.T) {
	mount := map[string]string{
		"tmpfs": "mount -t tmpfs -o size=64m tmpfs kbroker",
		"ext4":  "truncate -s 80M image && mkfs.ext4 -q -m 0 -b 4096 image && mount -o loop image kbroker",
	}[*volumeType]
	if *volumeType == "" {
		return
	}
	require.NotEmpty(t, mount, "-manual.volumes must be tmpfs or ext4")
	m.Run(mount)
	t.Cleanup(func() {
		m.Kill()
		require.NoError(t, exec.Command("umount", filepath.Join(m.Dir, "kbroker")).Run())
	})
}

// produce writes a few records, or on small volumes as many as are taken. They are two hours old.
func (m *Machine) produce(t *testing.T, topic string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(m.localize("HOST:9092")), kgo.DisableIdempotentWrite(), kgo.RecordRetries(4))
	require.NoError(t, err)
	defer client.Close()
	for n := 0; *volumeType != "" || n < 3; n++ {
		r := &kgo.Record{Topic: topic, Value: make([]byte, 200<<10), Timestamp: time.Now().Add(-2 * time.Hour)}
		_, _ = rand.Read(r.Value) // documented never to fail
		if err := client.ProduceSync(t.Context(), r).FirstErr(); err != nil {
			require.True(t, *volumeType != "", "record %d: %v", n, err)
			return
		}
	}
}

// crowdAndRestart makes things worse. In odd rounds another program takes the reserves. Then all nodes restart, cleanly in
// the first two rounds.
func crowdAndRestart(t *testing.T, nodes []*Machine, round int) {
	for _, m := range nodes {
		if round%2 == 1 {
			out, _ := m.Try("dd if=/dev/zero of=kbroker/other bs=4096")
			require.Contains(t, out, "No space left")
		}
	}
	for _, m := range nodes {
		if round < 2 {
			m.Run("systemctl stop kbroker")
		} else {
			m.Kill()
		}
	}
	for _, m := range nodes {
		m.Run("systemctl start kbroker")
	}
	nodes[0].Await("kbroker health --bootstrap HOST:9092", "3 of 3 brokers up")
}
