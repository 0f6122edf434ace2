package pipelines

import (
	"fmt"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

const springBootVersion = "4.2.0"

// invoiceTopics are the topics through which SpringShop passes an invoice that keeps failing. Spring creates all but the first.
var invoiceTopics = []string{"invoices", "invoices-retry-500", "invoices-retry-1000", "invoices-dlt"}

// The application is shut down while it works, with unread orders and waiting retries. It gets only a new address.
func TestSpringMovesByPromotion(t *testing.T) {
	requireEnabled(t)
	jars := mavenJars(t, "spring", "org.springframework.boot:spring-boot-starter-kafka:"+springBootVersion)
	shop := springShop{program: compileJava(t, "SpringShop", jars)}
	source := startKafka(t)
	for _, topic := range []string{"orders", "invoices", "payments"} {
		source.create(topic, 2)
	}
	app := shop.start(t, source)
	shop.order(source, 20)
	shop.requireExact(source)

	target := startKBroker(t, 1)
	target.mirror(source)
	rehearsal := target.command("mirror promote prod --dry-run orders invoices payments")
	t.Log(rehearsal)
	require.Regexp(t, `shop-\S+ +\d+ +invoices, payments`, rehearsal)
	require.Contains(t, rehearsal, "promoted too: invoices-dlt, invoices-retry-1000, invoices-retry-500")

	lastRetry := invoiceTopics[2]
	app.run(t, "stop-listener topic=%s", lastRetry)
	retried := len(source.values(lastRetry))
	shop.order(source, 120)
	awaitMoreThan(source, lastRetry, retried)
	app.stop(syscall.SIGTERM)
	shop.order(source, 10)
	target.promote()
	t.Logf("at the promotion, %d orders have %d invoices and %d payments",
		shop.orders, len(target.values("invoices")), len(target.values("payments")))

	app = shop.start(t, target)
	shop.order(target, 20)
	shop.requireExact(target)
	app.stop(syscall.SIGTERM)
	shop.requireExact(target)
	target.command("health")
}

// awaitMoreThan waits until a topic has more than some number of committed records.
func awaitMoreThan(s *site, topic string, count int) {
	s.T.Helper()
	require.NoError(s.T, s.Wait().Until(s.T.Context(), topic+" grows", func() bool { return len(s.values(topic)) > count }))
}

// springShop runs testdata/SpringShop.java, and knows what it has to write.
type springShop struct {
	program javaProgram
	orders  int
}

func (a *springShop) start(t *testing.T, s *site) *jvm {
	return a.program.start(t,
		"--spring.kafka.bootstrap-servers="+s.Bootstrap(),
		"--spring.kafka.producer.transaction-id-prefix=shop-",
		"--spring.kafka.consumer.isolation-level=read_committed",
		"--spring.kafka.consumer.auto-offset-reset=earliest",
		"--logging.level.root=warn")
}

func (a *springShop) order(s *site, count int) {
	var records []*kgo.Record
	for range count {
		records = append(records, &kgo.Record{Topic: "orders", Partition: int32(a.orders % 2), Value: []byte(strconv.Itoa(a.orders))})
		a.orders++
	}
	s.produce(records...)
}

// requireExact waits for one payment for each order. Each invoice must be once in every topic that it has passed.
func (a *springShop) requireExact(s *site) {
	want := map[string][]string{}
	for n := range a.orders {
		failures := n % len(invoiceTopics)
		for _, topic := range invoiceTopics[:failures+1] {
			want[topic] = append(want[topic], strconv.Itoa(n))
		}
		want["payments"] = append(want["payments"], fmt.Sprintf("%d from %s", n, invoiceTopics[failures]))
	}
	s.awaitValues("payments", want["payments"])
	for _, topic := range invoiceTopics {
		s.awaitValues(topic, want[topic])
	}
}
