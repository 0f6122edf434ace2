package pipelines

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/test/compat/kafka"
)

const (
	debeziumVersion = "3.7.1.Final"
	itemsTopic      = "shop.public.items"
)

// The database takes writes all the time. The worker gets only a new address, and finds the connector and its position in the
// promoted topics. Every change must arrive once and in order, without a second snapshot.
func TestDebeziumMovesByPromotion(t *testing.T) {
	requireEnabled(t)
	t.Run("exactly-once", func(t *testing.T) {
		moveDebezium(t, "enabled", `connect-shop-0 +1 +connect-offsets, `+itemsTopic)
	})
	t.Run("default", func(t *testing.T) { moveDebezium(t, "disabled", "remembers no transactional producer") })
}

func moveDebezium(t *testing.T, exactlyOnce, wantInRehearsal string) {
	db := startPostgres(t)
	require.NoError(t, db.execute(t.Context(), "CREATE TABLE items (id int PRIMARY KEY, state text); INSERT INTO items VALUES (0, 'old')"))
	source := startKafka(t)
	worker, url := startConnect(t, source, exactlyOnce)
	source.Await("the connector to be created", func(ctx context.Context) error { return createConnector(ctx, url, db) })
	const snapshot = "0 r old"
	awaitChange(source, itemsTopic, snapshot)
	stopWriting := keepChangingItems(t, db)
	awaitChange(source, itemsTopic, "5 u sold")

	target := startKBroker(t, 1)
	target.mirror(source)
	rehearsal := target.command("mirror promote prod --dry-run")
	t.Log(rehearsal)
	require.Regexp(t, wantInRehearsal, rehearsal)
	worker.stop(syscall.SIGTERM)
	target.promote()
	copied := len(target.values(itemsTopic))

	worker, _ = startConnect(t, target, exactlyOnce)
	awaitMoreThan(target, itemsTopic, copied)
	want := append([]string{snapshot}, stopWriting()...)
	// A new table needs a new topic, whose name the mirror still selects.
	require.NoError(t, db.execute(t.Context(), "CREATE TABLE later (LIKE items INCLUDING ALL); INSERT INTO later VALUES (1, 'new')"))
	awaitChange(target, "shop.public.later", "1 c new")
	awaitChange(target, itemsTopic, want[len(want)-1])
	worker.stop(syscall.SIGTERM)
	require.Equal(t, want, changeEvents(target, itemsTopic))
	t.Logf("%d of %d events were written before the promotion", copied, len(want))
	target.command("health")
}

// startConnect runs a distributed worker of Kafka Connect, and returns the address of its REST API.
func startConnect(t *testing.T, s *site, exactlyOnce string) (worker *jvm, url string) {
	jars := mavenJars(t, "debezium", "org.apache.kafka:connect-runtime:"+kafka.DefaultVersion,
		"io.debezium:debezium-connector-postgres:"+debeziumVersion, "org.slf4j:slf4j-simple:1.7.36")
	ports, err := kafka.FreePorts(1)
	require.NoError(t, err)
	url = fmt.Sprint("http://127.0.0.1:", ports[0])
	settings, err := os.ReadFile(filepath.Join("testdata", "connect.properties"))
	require.NoError(t, err)
	settings = fmt.Appendf(settings, "bootstrap.servers=%s\nlisteners=%s\nexactly.once.source.support=%s\n", s.Bootstrap(), url, exactlyOnce)
	file := filepath.Join(t.TempDir(), "worker.properties")
	require.NoError(t, os.WriteFile(file, settings, 0o600))
	program := javaProgram{class: "org.apache.kafka.connect.cli.ConnectDistributed", classpath: filepath.Join(jars, "*")}
	return program.start(t, file), url
}

func createConnector(ctx context.Context, url string, db *postgres) error {
	settings, err := os.ReadFile(filepath.Join("testdata", "debezium.json"))
	if err != nil {
		return err
	}
	body := strings.NewReader(strings.Replace(string(settings), "PORT", db.port, 1))
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, url+"/connectors/shop/config", body)
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= http.StatusBadRequest {
		return fmt.Errorf("%s: %s", resp.Status, answer)
	}
	return err
}

// keepChangingItems inserts, updates and deletes rows until stop is called, which returns the events that this must have caused.
func keepChangingItems(t *testing.T, db *postgres) (stop func() []string) {
	const change = "INSERT INTO items VALUES (%d, 'new'); DELETE FROM items WHERE id < %[1]d; UPDATE items SET state = 'sold'"
	ctx, cancel := context.WithCancel(t.Context())
	var events []string
	var writing sync.WaitGroup
	writing.Go(func() {
		for id := 1; loop.Sleep(ctx, 300*time.Millisecond, nil); id++ {
			if !assert.NoError(t, db.execute(t.Context(), change, id)) {
				return
			}
			events = append(events, fmt.Sprint(id, " c new"), fmt.Sprint(id-1, " d"), fmt.Sprint(id-1, " tombstone"), fmt.Sprint(id, " u sold"))
		}
	})
	t.Cleanup(writing.Wait)
	return func() []string {
		cancel()
		writing.Wait()
		return events
	}
}

// changeEvents returns the committed events of a table. Each has the row's id, Debezium's letter for the operation, and the new state.
func changeEvents(s *site, topic string) (events []string) {
	for _, r := range s.Read(topic, true) {
		var key struct{ ID int }
		require.NoError(s.T, json.Unmarshal(r.Key, &key))
		value := struct {
			Op    string
			After struct{ State string }
		}{Op: "tombstone"}
		if r.Value != nil {
			require.NoError(s.T, json.Unmarshal(r.Value, &value))
		}
		events = append(events, strings.TrimSpace(fmt.Sprintf("%d %s %s", key.ID, value.Op, value.After.State)))
	}
	return events
}

func awaitChange(s *site, topic, event string) {
	s.T.Helper()
	s.AwaitInSync(topic)
	arrived := func() bool { return slices.Contains(changeEvents(s, topic), event) }
	require.NoError(s.T, s.Wait().Until(s.T.Context(), topic+" has the event "+event, arrived))
}
