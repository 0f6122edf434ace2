package kbrokertest_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kbroker/kbroker/test/kbrokertest"
)

func TestParallelBrokersKeepTheirOwnRecordsOverARestart(t *testing.T) {
	for _, value := range []string{"one", "two, with a comma"} {
		t.Run(value, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			broker := kbrokertest.Start(t)
			broker.CreateTopic("orders", 3, "cleanup.policy=compact")
			seed := kgo.SeedBrokers(broker.Addr())
			producer, err := kgo.NewClient(seed, kgo.TransactionalID("x"))
			require.NoError(t, err)
			defer producer.Close()
			require.NoError(t, producer.BeginTransaction())
			require.NoError(t, producer.ProduceSync(ctx, &kgo.Record{Topic: "orders", Key: []byte("k"), Value: []byte(value)}).FirstErr())
			require.NoError(t, producer.EndTransaction(ctx, kgo.TryCommit))

			broker.Restart()

			consumer, err := kgo.NewClient(seed, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
			require.NoError(t, err)
			defer consumer.Close()
			fetches := consumer.PollFetches(ctx)
			require.NoError(t, fetches.Err())
			require.Len(t, fetches.Records(), 1)
			require.Equal(t, value, string(fetches.Records()[0].Value))
		})
	}
}

func TestSchemaRegistryKeepsItsAddressAndItsSchemasOverARestart(t *testing.T) {
	broker := kbrokertest.Start(t, kbrokertest.SchemaRegistry)
	registry, err := sr.NewClient(sr.URLs(broker.SchemaRegistryURL()), sr.HTTPClient(&http.Client{}))
	require.NoError(t, err)
	created, err := registry.CreateSchema(t.Context(), "orders-value", sr.Schema{Schema: `"long"`})
	require.NoError(t, err)
	broker.Restart()
	found, err := registry.SchemaByID(t.Context(), created.ID)
	require.NoError(t, err)
	require.Equal(t, `"long"`, found.Schema)
}

func TestBrokerLeavesNoFiles(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	t.Run("broker", func(t *testing.T) { kbrokertest.Start(t).CreateTopic("t", 1) })
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)
}

// panicking turns the failure of a test into a panic.
type panicking struct{ testing.TB }

func (panicking) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func TestMisspelledSettingFailsTheTest(t *testing.T) {
	require.PanicsWithValue(t, "kbrokertest: unknown setting num.parts", func() { kbrokertest.Start(panicking{t}, "num.parts=3") })
}

func BenchmarkStartAndStop(b *testing.B) {
	for b.Loop() {
		kbrokertest.Start(b).Stop()
	}
}

func TestCompactLeavesTheNewestValue(t *testing.T) {
	broker := kbrokertest.Start(t)
	broker.CreateTopic("t", 1, "cleanup.policy=compact")
	cl, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr()), kgo.DefaultProduceTopic("t"))
	require.NoError(t, err)
	defer cl.Close()
	require.NoError(t, cl.ProduceSync(t.Context(), kgo.KeyStringRecord("k", "old"), kgo.KeyStringRecord("k", "new")).FirstErr())
	broker.Compact("t")
	cl.AddConsumeTopics("t")
	require.Equal(t, "new", string(cl.PollFetches(t.Context()).Records()[0].Value))
}
