package pipelines

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/loop"
)

const itemsTopic = "shop.public.items"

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
	worker := startConnect(t, source, exactlyOnce)
	source.Await("the connector to be created", func(ctx context.Context) error { return worker.createDebezium(ctx, "shop", db) })
	const snapshot = "0 r old"
	awaitChange(source, itemsTopic, snapshot)
	stopWriting := keepChangingItems(t, db)
	awaitChange(source, itemsTopic, "5 u sold")

	target := startKBroker(t, 1)
	target.mirror(source)
	rehearsal := target.command("mirror promote prod --dry-run")
	t.Log(rehearsal)
	require.Regexp(t, wantInRehearsal, rehearsal)
	worker.shutDown()
	target.promote()
	copied := len(target.values(itemsTopic))

	worker = startConnect(t, target, exactlyOnce)
	awaitMoreThan(target, itemsTopic, copied)
	want := append([]string{snapshot}, stopWriting()...)
	// A new table needs a new topic, whose name the mirror still selects.
	require.NoError(t, db.execute(t.Context(), "CREATE TABLE later (LIKE items INCLUDING ALL); INSERT INTO later VALUES (1, 'new')"))
	awaitChange(target, "shop.public.later", "1 c new")
	awaitChange(target, itemsTopic, want[len(want)-1])
	worker.shutDown()
	require.Equal(t, want, changeEvents(target, itemsTopic))
	t.Logf("%d of %d events were written before the promotion", copied, len(want))
	target.command("health")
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
