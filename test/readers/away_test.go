package readers

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

// day is delete.retention.ms for the readers that are away.
const day = 5 * time.Second

// deletesByTopic has the topics. After its deletes, a busy one is written all the time and a quiet one never again. The tombstones of a
// purged one fill three segments, and so exceed their room.
var deletesByTopic = map[string]int{"quiet": 5, "busy": 5, "quiet-purged": 3000, "busy-purged": 3000}

// beyondProtection is the reader that has no group to hold the tombstones for which a busy topic has no room.
const beyondProtection = "busy-purged.own-offsets"

// Each reader loads a table, is away while keys are deleted, and returns with its old state. The brokers have only their timers shortened.
func TestReadersThatWereAwayEndNoWorseThanOnKafka(t *testing.T) {
	if !*enabled {
		t.Skip("run make readers")
	}
	jars, err := kafka.InstallStreams(t.Context(), kafka.DefaultVersion)
	require.NoError(t, err)
	streams, err := compileJavaWith(t.Context(), "drivers/Tables.java", t.TempDir(), jars)
	require.NoError(t, err)
	var onKafka, onKBroker map[string]int
	t.Run("kafka", func(t *testing.T) { onKafka = playAbsence(t, kafka.ApacheKafka, streams) })
	t.Run("kbroker", func(t *testing.T) { onKBroker = playAbsence(t, kafka.KBroker, streams) })
	require.False(t, t.Failed())

	t.Logf("%-34s %8s %8s   (deleted keys that the reader still has)", "reader", "Kafka", "kbroker")
	for _, reader := range slices.Sorted(maps.Keys(onKafka)) {
		t.Logf("%-34s %8d %8d", reader, onKafka[reader], onKBroker[reader])
		assert.Contains(t, onKBroker, reader)
		assert.LessOrEqual(t, onKBroker[reader], onKafka[reader], reader)
		if reader != beyondProtection {
			assert.Zero(t, onKBroker[reader], reader)
		}
	}
	for _, reader := range []string{"busy.group", "busy.own-offsets", "busy.global.stopped", "busy-purged.group"} {
		assert.Positive(t, onKafka[reader], "%s was not away long enough to show anything", reader)
	}
}

// absence is one run on one broker.
type absence struct {
	*kit.Cluster
	client *kgo.Client
	// streams is the command line of drivers/Tables.java, and stateDir has its stores.
	streams  []string
	stateDir string
	// kept counts the deleted keys that each reader has in the end.
	kept map[string]int
}

func playAbsence(t *testing.T, software kafka.Software, streams []string) map[string]int {
	c := kit.Start(t, kit.Workspace(t), kafka.Options{Nodes: 1, Software: software, Binary: *binary},
		fmt.Sprint("log.cleaner.delete.retention.ms=", day.Milliseconds()), "log.roll.ms=1000", "log.cleaner.backoff.ms=200",
		"log.segment.bytes=1048576", "log.initial.task.delay.ms=0", "group.initial.rebalance.delay.ms=0")
	client, err := kgo.NewClient(c.ClientOptions(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(100_000))...)
	require.NoError(t, err)
	defer client.Close()
	a := &absence{Cluster: c, client: client, streams: streams, stateDir: t.TempDir(), kept: map[string]int{}}
	topics := slices.Sorted(maps.Keys(deletesByTopic))
	caches := map[string]*cache{}
	for _, topic := range topics {
		_, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": new("compact")}, topic)
		require.NoError(t, err)
		a.writeDoomedKeys(topic, []byte("v"))
		a.write("loaded", topic)
		for _, kind := range []string{"group", "own-offsets"} {
			caches[topic+"."+kind] = &cache{topic: topic, inGroup: kind == "group", keys: map[string]bool{}}
			a.catchUp(caches[topic+"."+kind], "loaded")
		}
	}
	killed, all := applications("killed"), slices.Concat(applications("killed"), applications("stopped"))
	a.startStreams("loaded", all).stop()
	running := a.startStreams("loaded", killed) // Since 4.3, Streams resumes from its last clean stop after a crash.

	for _, topic := range topics {
		a.writeDoomedKeys(topic, nil)
	}
	deleted := time.Now()
	for dirty := slices.Clone(topics); len(dirty) > 0; dirty = slices.DeleteFunc(dirty, a.lacksDeletedValues) {
		require.Less(t, time.Since(deleted), kit.Patience, "%v are not compacted", dirty)
		a.overwrite(dirty...)
	}
	returnAfter := func(days time.Duration, readers ...string) {
		for time.Since(deleted) < days*day {
			a.overwrite("busy", "busy-purged")
		}
		for _, name := range readers {
			a.write(name, caches[name].topic)
			a.kept[name] = a.catchUp(caches[name], name)
		}
	}
	returnAfter(5, "busy-purged.group", "busy.group", "quiet.group", "quiet-purged.group", "quiet-purged.own-offsets")
	returnAfter(13, "busy-purged.own-offsets", "busy.own-offsets", "quiet.own-offsets")
	running.kill()
	a.write("last", "quiet", "busy")
	returned := a.startStreams("last", all)
	returned.stop()
	maps.Copy(a.kept, returned.deletedKeys)
	return a.kept
}

func (a *absence) write(key string, topics ...string) {
	for _, topic := range topics {
		require.NoError(a.T, a.client.ProduceSync(a.T.Context(), &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte("v")}).FirstErr())
	}
}

// writeDoomedKeys writes the keys that are going to be deleted, each about a kilobyte long.
func (a *absence) writeDoomedKeys(topic string, value []byte) {
	var records []*kgo.Record
	for i := range deletesByTopic[topic] {
		records = append(records, &kgo.Record{Topic: topic, Key: fmt.Appendf(nil, "deleted%01000d", i), Value: value})
	}
	require.NoError(a.T, a.client.ProduceSync(a.T.Context(), records...).FirstErr())
}

// overwrite gives one key of each topic new values, which are enough to reach the default dirty ratio within a few calls, and pauses.
func (a *absence) overwrite(topics ...string) {
	var records []*kgo.Record
	for _, topic := range topics {
		for range max(deletesByTopic[topic]/100, 1) {
			records = append(records, &kgo.Record{Topic: topic, Key: []byte("other"), Value: make([]byte, 30_000)})
		}
	}
	require.NoError(a.T, a.client.ProduceSync(a.T.Context(), records...).FirstErr())
	time.Sleep(500 * time.Millisecond)
}

// lacksDeletedValues reports whether a pass has removed the last of them. It looks as kbroker's tools do, which are never reported.
func (a *absence) lacksDeletedValues(topic string) bool {
	last := int64(deletesByTopic[topic] - 1)
	return a.poll(topic, "kbroker-cli", last, func(*kgo.Record) bool { return true }) > last+1
}

// poll reads from an offset until visit returns true, and returns the offset after that record.
func (a *absence) poll(topic, clientID string, from int64, visit func(*kgo.Record) bool) int64 {
	client, err := kgo.NewClient(a.ClientOptions(kgo.ClientID(clientID),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(from)}}))...)
	require.NoError(a.T, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(a.T.Context(), kit.Patience)
	defer cancel()
	for {
		fetches := client.PollFetches(ctx)
		require.NoError(a.T, fetches.Err(), topic)
		for r := range fetches.RecordsAll() {
			if visit(r) {
				return r.Offset + 1
			}
		}
	}
}

// cache is a table in the memory of a consumer. One in a group commits its offset too.
type cache struct {
	topic   string
	inGroup bool
	keys    map[string]bool
	offset  int64
}

// catchUp reads up to a key, and returns how many of the doomed keys the cache has then.
func (a *absence) catchUp(c *cache, lastKey string) int {
	c.offset = a.poll(c.topic, fmt.Sprint("cache-", c.inGroup), c.offset, func(r *kgo.Record) bool {
		if key := string(r.Key); r.Value == nil {
			delete(c.keys, key)
		} else if strings.HasPrefix(key, "deleted") {
			c.keys[key] = true
		}
		return string(r.Key) == lastKey
	})
	if c.inGroup {
		var offsets kadm.Offsets
		offsets.AddOffset(c.topic, 0, c.offset, -1)
		a.Await("a commit", func(ctx context.Context) error {
			return kadm.NewClient(a.client).CommitAllOffsets(ctx, c.topic, offsets)
		})
	}
	return len(c.keys)
}

// applications returns the names of one application of each kind for the quiet and the busy topic.
func applications(fate string) (names []string) {
	for _, topic := range []string{"quiet", "busy"} {
		for _, kind := range []string{"table", "exactly-once", "global"} {
			names = append(names, topic+"."+kind+"."+fate)
		}
	}
	return names
}

// streamsProcess runs drivers/Tables.java.
type streamsProcess struct {
	t           testing.TB
	cmd         *exec.Cmd
	input       io.Closer
	deletedKeys map[string]int
}

// startStreams returns once each application has a key.
func (a *absence) startStreams(awaitedKey string, names []string) *streamsProcess {
	ctx, cancel := context.WithCancel(a.T.Context())
	a.T.Cleanup(cancel)
	defer time.AfterFunc(3*kit.Patience, cancel).Stop()
	flags := []string{"-Djava.io.tmpdir=" + a.stateDir, "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"}
	args := slices.Concat(flags, a.streams[1:], []string{a.Bootstrap(), a.stateDir, awaitedKey}, names)
	p := &streamsProcess{t: a.T, cmd: kafka.Command(ctx, a.streams[0], args...), deletedKeys: map[string]int{}}
	p.cmd.Stderr = os.Stderr
	input, inputErr := p.cmd.StdinPipe()
	output, outputErr := p.cmd.StdoutPipe()
	require.NoError(a.T, errors.Join(inputErr, outputErr, p.cmd.Start()))
	p.input = input
	for lines := bufio.NewScanner(output); lines.Scan() && lines.Text() != "ready"; {
		var name string
		var count int
		if _, err := fmt.Sscanf(lines.Text(), "store %s %d", &name, &count); err == nil {
			p.deletedKeys[name] = count
		}
	}
	require.Len(a.T, p.deletedKeys, len(names), "not all applications have got the key %s", awaitedKey)
	return p
}

func (p *streamsProcess) stop() { require.NoError(p.t, errors.Join(p.input.Close(), p.cmd.Wait())) }

func (p *streamsProcess) kill() {
	require.NoError(p.t, p.cmd.Process.Kill())
	require.Error(p.t, p.cmd.Wait())
}
