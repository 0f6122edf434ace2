package web_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin/placement"
	"github.com/kbroker/kbroker/internal/console/browse"
)

func TestRecordsGoWhereTheirKeysAre(t *testing.T) { // web.W10
	inWorld(t, secured, func(w *world) {
		const produce, resend = "api/topic/produce?name=table", "api/topic/resend?name=table&source=dead"
		root, carol := w.logIn("admin"), w.logIn("carol")
		w.create("dead")
		root.ask(200, "api/topic/create?name=table", `{"partitions":6,"configs":{"cleanup.policy":"compact"}}`)
		root.allow("READ", "TOPIC", "dead")
		root.allow("WRITE", "TOPIC", "table")
		key := func(i int) []byte { return fmt.Append(nil, "key-", i) }
		encoded := func(i int) string { return base64.StdEncoding.EncodeToString(key(i)) }
		home := func(i int) int32 { return int32(crc32.ChecksumIEEE(key(i)) % 6) }
		tombstone := func(i int, ifUnclear string) string {
			return fmt.Sprintf(`{"key":%q,"ifUnclear":%q}`, encoded(i), ifUnclear)
		}
		letter := func(i int, more string) string { return fmt.Sprintf(`{"records":[{"offset":"%d"}]%s}`, i, more) }
		goesTo := func(want int32, v *visitor, path, body string) {
			w.Helper()
			var answer struct {
				Partition int32
				Sent      []browse.Position
			}
			require.NoError(w, json.Unmarshal([]byte(v.ask(200, path, body)), &answer))
			if answer.Sent != nil {
				answer.Partition = answer.Sent[0].Partition
			}
			require.Equal(w, want, answer.Partition, body)
		}
		const first = "api/topic/produce?name=new"
		root.ask(200, "api/topic/create?name=new", `{"partitions":6}`)
		for i := range 3 {
			goesTo(placement.Java(key(i), 6), root, first, tombstone(i, "ask"))
		}
		root.ask(200, first, fmt.Sprintf(`{"key":%q,"partition":%d}`, encoded(3), (placement.Java(key(3), 6)+1)%6))
		require.Contains(w, root.ask(409, first, tombstone(4, "ask")), "not in the topic")
		root.ask(400, produce, tombstone(0, "murmur"))
		root.ask(400, produce, `{"key":"","partition":-1}`)

		c := w.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		defer c.Close()
		for i := range 12 { // The first six dead letters name their origin.
			dead := &kgo.Record{Topic: "dead", Key: key(i), Value: key(i)}
			if i < 6 {
				dead.Headers = []kgo.RecordHeader{
					{Key: "__connect.errors.topic", Value: []byte("table")}, {Key: "__connect.errors.partition", Value: fmt.Append(nil, home(i))},
				}
			}
			require.NoError(w, c.ProduceSync(w.Context(), dead, &kgo.Record{Topic: "table", Partition: home(i), Key: key(i), Value: key(i)}).FirstErr())
		}
		for i := range 6 {
			goesTo(home(i), carol, resend, letter(i, `,"ifUnclear":"ask","edit":{"dropHeaders":[0,1]}`))
			goesTo(home(i+6), root, resend, letter(i+6, ""))
			goesTo(home(i+20), root, resend, letter(i, fmt.Sprintf(`,"ifUnclear":"ask","edit":{"key":{"data":%q}}`, encoded(i+20))))
			goesTo(home(i), root, produce, tombstone(i, "java"))
		}
		require.Contains(w, carol.ask(409, resend, letter(6, `,"ifUnclear":"origin"`)), "needs the permission READ")
		goesTo(home(6), carol, resend, letter(6, `,"ifUnclear":"librdkafka"`))
		goesTo(placement.Java(key(30), 6), carol, produce, tombstone(30, ""))
		require.Contains(w, carol.ask(200, produce, tombstone(30, "")), "is a guess")

		elsewhere := (home(0) + 1) % 6
		goesTo(elsewhere, root, resend, letter(0, fmt.Sprint(`,"partition":`, elsewhere)))
		require.Contains(w, root.ask(409, resend, letter(0, `,"ifUnclear":"ask"`)), "is in 2 partitions")
		goesTo(home(0), root, resend, letter(0, `,"ifUnclear":"origin"`))
		goesTo(home(7), root, resend, letter(7, `,"ifUnclear":"ask"`)) // No partitioner fits any more.
		goesTo(0, root, resend, letter(8, `,"samePartition":true`))
	})
}
