package manual

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/long"
)

func TestTroubleshootingPage(t *testing.T) {
	long.Test(t)
	page := Open(t, "operate/troubleshooting.md")
	nodes := NewSite(t).Cluster("kafka", 3, "offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0")
	m := nodes[0]
	m.Run("kbroker topic create orders --partitions 3 && kbroker topic create events --partitions 3")
	seed := kgo.SeedBrokers(strings.Split(strings.TrimSpace(m.Run("echo $KBROKER_BOOTSTRAP")), ",")...)
	connect := func(id string, opts ...kgo.Opt) *kgo.Client {
		cl, err := kgo.NewClient(append(opts, seed, kgo.ClientID(id), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))...)
		require.NoError(t, err)
		t.Cleanup(cl.Close)
		return cl
	}
	produce := func(cl *kgo.Client, topic string, records, bytes int) {
		value := make([]byte, bytes)
		rand.Read(value)
		for range records {
			require.NoError(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: value}).FirstErr())
		}
	}
	const firstRow = `SOFTWARE\nANONYMOUS +127\.0\.0\.1 +`
	produce(connect("checkout"), "orders", 6, 50_000)
	produce(connect("a\x1b[2J\nb"), "orders", 1, 1)

	produce(connect("backfill"), "events", 12, 500_000)
	require.Regexp(t, firstRow+`backfill `, page.Run("A client floods the cluster", m))
	require.Regexp(t, `"brokers": \[\s+1,\s+2,\s+3\s`, m.Run("kbroker client list --top 1 --window 5m --json"))
	require.Contains(t, m.Run("kbroker client list"), `[2J\nb`)
	require.NotContains(t, m.Run("kbroker client list"), "\x1b")
	page.Run("A client floods the cluster", m)

	growth := page.Run("A topic grows", m)
	require.Regexp(t, `(?s)events +3 +\d +5\.7 MiB\norders +3 +\d +29\d KiB\n.*`+firstRow+`checkout `, growth)
	require.NotContains(t, growth, "backfill")

	for range 10 {
		mailer := connect("mailer")
		produce(mailer, "orders", 1, 100)
		mailer.Close()
	}
	require.Regexp(t, firstRow+`mailer `, page.Run("An application leaks producers", m))
	require.Regexp(t, firstRow+`\d`, page.Run("An application leaks producers", m))

	join := func(id string, members int) *kgo.Client {
		cl := connect(id, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.Balancers(kgo.RangeBalancer()),
			kgo.HeartbeatInterval(100*time.Millisecond))
		m.Await("kbroker group describe billing", fmt.Sprintf("Stable, range, %d member", members))
		return cl
	}
	join("billing-1", 1)
	for range 2 {
		join("billing-2", 2).Close()
		m.Await("kbroker group describe billing", "Stable, range, 1 member")
	}
	require.Regexp(t, `(?s)(billing-2 +127\.0\.0\.1 +left.*billing-2 +127\.0\.0\.1 +joined.*){2}`, page.Run("A group keeps rebalancing", m))

	nodes[2].Kill()
	m.Await("kbroker client list", "clients are missing: broker 3 ", "backfill")
}
