package manual

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGuaranteesPage(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts real processes")
	}
	page, kafka := Open(t, "understand/guarantees.md"), NewSite(t).Cluster("kafka", 3)
	first := kafka[0]
	page.Run("Surviving a power failure everywhere", first)
	first.Run("seq 100 | kbroker produce payments --bootstrap HOST:9092")

	for _, m := range kafka {
		m.Kill()
	}
	first.Run("dd if=/dev/null bs=1 seek=100 of=/var/lib/kbroker/payments-0/00000000000000000000.log")
	for _, m := range kafka {
		m.Run("systemctl start kbroker")
	}
	first.Run("kbroker health --wait 2m --bootstrap HOST:9092")
	require.Contains(t, page.Run("Equal replicas", first), "300 records of 1 partition compared: all replicas agree")
}
