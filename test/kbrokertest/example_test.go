package kbrokertest_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/kbrokertest"
)

// A record outlives a restart of the broker. In a test, t is the test's own *testing.T.
func Example() {
	t := &exampleT{}
	defer t.end()

	broker := kbrokertest.Start(t)
	broker.CreateTopic("orders", 1, "cleanup.policy=compact")
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr()), kgo.DefaultProduceTopic("orders"))
	if err != nil {
		t.Fatalf("%v", err)
	}
	defer client.Close()
	if err := client.ProduceSync(t.Context(), kgo.KeyStringRecord("17", "shipped")).FirstErr(); err != nil {
		t.Fatalf("%v", err)
	}

	broker.Restart()

	consumer, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr()), kgo.ConsumeTopics("orders"))
	if err != nil {
		t.Fatalf("%v", err)
	}
	defer consumer.Close()
	for _, r := range consumer.PollFetches(t.Context()).Records() {
		fmt.Printf("order %s is %s\n", r.Key, r.Value)
	}
	// Output: order 17 is shipped
}

// exampleT takes the place of *testing.T, which examples do not get.
type exampleT struct {
	testing.TB
	cleanups []func()
}

func (*exampleT) Helper()                           {}
func (*exampleT) Logf(string, ...any)               {}
func (*exampleT) Context() context.Context          { return context.Background() }
func (*exampleT) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
func (t *exampleT) Cleanup(f func())                { t.cleanups = append(t.cleanups, f) }

func (t *exampleT) end() {
	for _, f := range slices.Backward(t.cleanups) {
		f()
	}
}
