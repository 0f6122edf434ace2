package mirror

import (
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/needs"
)

// migration is the move of three applications from Kafka to kbroker, one after another.
type migration struct {
	*trial
	g        *target
	shop     shop
	payments feed
	pipeline *pipeline
}

// Exactly-once Streams, Connect and plain clients move while the others keep writing. Scratch topics come and go, the copy's disk
// fills, a transaction stays open, one application goes back, and a producer is forgotten. No record is lost or counted twice.
func TestGradualMigration(t *testing.T) {
	if requireEnabled(t); testing.Short() {
		t.Skip("it takes several minutes")
	}
	volume, own := smallVolume(t), &source{version: kafka.DefaultVersion}
	t.Cleanup(func() { own.close(t) })
	m := &migration{trial: newTrial(t, "other", own)}
	k, streams, state := m.kafka, m.compileTotals(), t.TempDir()
	k.create(ordersTopic, 1, "")
	k.create(paymentsTopic, 2, "")
	k.create(totalsTopic, 2, "")
	m.g = startTarget(t, kafka.Options{}, "log.dirs="+volume, "schema.registry.listener=127.0.0.1:0", "auto.create.topics.enable=true")
	m.shop.start(k)
	m.pipeline = startPipeline(k)
	m.payments.produceTo(k, payment)
	stopScratch := m.churnScratchTopics()

	var streamsTopics string
	var endCheckpoint func(kgo.TransactionEndTry)
	streams.run(k, startOldRegistry(k), state, func() {
		k.awaitTotals(m.payments.count())
		m.show("mirror create prod --from-bootstrap", own.fast.Addr().String())
		m.show("mirror wait prod")
		m.fillDisk()
		endCheckpoint = k.begin("checkpoints", m.topic("clicks", ""), "k=undecided")
		streamsTopics = m.previewStreams()
		k.awaitTotals(m.payments.count())
	})
	m.payments.stop()
	m.promote(streamsTopics)
	m.payments.produceTo(m.g.site, payment)

	streams.run(m.g.site, m.g.Nodes()[0].SchemaRegistryURL(), state, func() {
		m.g.awaitTotals(m.payments.count())
		m.g.fails(paymentsTopic+`-0 was promoted at offset \d+, and now ends at \d+`, "mirror resume prod", streamsTopics)
		m.moveShopAndGoBack()
		m.pipeline.stop()
		m.promote(connectTopics)
		m.pipeline.start(m.g.site)
		m.pipeline.awaitCopied(m.g.site)
		m.forgetProducer()
		m.shop.stop(k)
		m.promote(ordersTopic)
		m.shop.start(m.g.site)

		m.shop.requireExact(m.g.site)
		m.pipeline.requireExact(m.g.site)
		m.payments.stop()
		m.g.awaitTotals(m.payments.count())
	})
	m.g.requireExactTotals(m.payments.count())
	t.Logf("exact: %d payments, %d lines, %d orders", m.payments.count(), m.pipeline.lines.count(), m.shop.orders.count())
	endCheckpoint(kgo.TryCommit)
	stopScratch()
	m.finish()
}

// smallVolume mounts a file system that the test can fill.
func smallVolume(t *testing.T) string {
	needs.Root(t)
	run := func(name string, args ...string) {
		out, err := exec.Command(name, args...).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	dir := t.TempDir()
	run("mount", "-t", "tmpfs", "-o", "size=64m", "tmpfs", dir)
	t.Cleanup(func() { run("umount", dir) })
	return dir
}

// show runs a command, and logs it so that the story can be read.
func (m *migration) show(words ...string) string {
	m.t.Helper()
	out := m.g.run(words...)
	m.t.Logf("kbroker %s\n%s", strings.Join(words, " "), out)
	return out
}

// promote allows less time than group offsets would wait for the open transaction.
func (m *migration) promote(topics string) {
	m.t.Helper()
	m.show(promote, "--timeout 2m", topics)
}

// churnScratchTopics creates topics with a record, and deletes each after a round of the mirror.
func (m *migration) churnScratchTopics() (stop func()) {
	k := m.kafka
	return k.repeat(func(n int) error {
		name := fmt.Sprint("scratch-", n)
		_, creation := k.admin.CreateTopic(k.ctx, 1, 1, nil, name)
		time.Sleep(3 * time.Second)
		writing := k.tryWrite(name, 0)
		time.Sleep(3 * time.Second)
		_, deletion := k.admin.DeleteTopic(k.ctx, name)
		return errors.Join(creation, writing, deletion)
	})
}

// fillDisk writes to Kafka until the copy has no room, and then frees space only in Kafka.
func (m *migration) fillDisk() {
	k, g, bulk := m.kafka, m.g, m.topic("bulk", "segment.bytes=1048576 file.delete.delay.ms=0")
	g.run("mirror wait prod", bulk)
	for range 80 {
		k.put(bulk, "k="+strings.Repeat("x", 900_000))
	}
	g.awaitUnhealthy("disk-full", "")
	copied := g.ends(bulk)[0]
	require.Less(m.t, copied, k.ends(bulk)[0])
	m.t.Logf("the disk is full at offset %d of %s", copied, bulk)
	k.deleteRecords(bulk, copied)
	g.requireCaughtUp(k, bulk)
	m.show("mirror wait prod")
}

// previewStreams returns the topics of the Streams application. The dry run names the internal ones.
func (m *migration) previewStreams() string {
	known := strings.Join([]string{paymentsTopic, totalsTopic, schemasTopic}, " ")
	out := m.show("mirror promote prod --dry-run", known)
	require.Regexp(m.t, `(?s)streams-app .* has members.*auto.create.topics.enable +false +true`, out)
	require.NotRegexp(m.t, "clicks|scratch|billing|not compared", out)
	internal := regexp.MustCompile(`promoted too: (\S+-changelog), (\S+-repartition)`).FindStringSubmatch(out)
	require.NotNil(m.t, internal)
	return known + " " + strings.Join(internal[1:], " ")
}

// moveShopAndGoBack lets the consumer bill an order here before the move is called off.
func (m *migration) moveShopAndGoBack() {
	k, g := m.kafka, m.g
	m.shop.stop(k)
	m.promote(ordersTopic)
	next := g.consume(billingGroup, ordersTopic, 1)
	m.shop.billed = append(m.shop.billed, fmt.Sprint(next)) // An order's number is its offset.
	g.fails(fmt.Sprintf("orders-0 is at offset %d here and at %d in the source", next+1, next), "mirror resume prod", ordersTopic)
	k.commit(billingGroup, ordersTopic, next+1)
	m.show("mirror resume prod", ordersTopic)
	require.ErrorIs(m.t, g.tryWrite(ordersTopic, 0), kerr.PolicyViolation)
	m.shop.start(k)
	m.show("mirror verify prod", ordersTopic)
}

func (m *migration) forgetProducer() {
	for range 2 {
		late := m.kafka.put(linesTopic, "k=late")[0]
		m.g.awaitUnhealthy("mirror-late-write", fmt.Sprint(linesTopic, "-0 from offset ", late.Offset))
		m.show("mirror acknowledge prod", linesTopic)
		m.g.awaitHealthy()
	}
}

// finish promotes the rest, and keeps the mirror.
func (m *migration) finish() {
	g := m.g
	g.fails("kbroker mirror prune prod", promote)
	m.show("mirror prune prod --execute")
	m.promote("")
	g.requireCopyOf(m.kafka, m.prefix+"clicks", m.prefix+"bulk")
	g.produce(g.connect(kgo.AllowAutoTopicCreation()), pairs("dead-letters", "k=1")...)
	require.NotContains(m.t, g.run("topic list"), "scratch")
	g.awaitHealthy()
	require.NotContains(m.t, g.run("health --json"), `"mirror-`)
	m.show("health")
	require.Regexp(m.t, `prod .* running +0 +0 +12`, m.show("mirror list"))
}
