package storage

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/schema/format"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

// writeRealKeys replays the keys that Kafka Streams, Connect's JsonConverter and the serializers of Kafka and Confluent have written in
// make compat-clients CLIENTS=erasure. The person 1004 gets the marked value. It returns the topics.
func writeRealKeys(c *harness.Cluster) (topics []string) {
	var schemas []map[string]string
	var records []struct {
		Topic       string
		Person      int
		Key, Header []byte
	}
	for name, into := range map[string]any{"schemas.json": &schemas, "records.json": &records} {
		content, err := os.ReadFile(filepath.Join("testdata", "realkeys", name))
		require.NoError(c, err)
		require.NoError(c, json.Unmarshal(content, into))
	}
	c.ExpectCommand(0, "schema list") // It waits for the registry.
	for _, schema := range schemas {  // in the order of their ids
		body, _ := json.Marshal(schema)
		c.Nodes[1].Registry().Want(http.StatusOK, "POST /subjects/"+schema["subject"]+"/versions", string(body))
	}
	cl := placingClient(c)
	defer cl.Close()
	for _, r := range records {
		if !slices.Contains(topics, r.Topic) {
			topics = append(topics, r.Topic)
			c.ExpectCommand(0, "topic create --partitions 1 --config cleanup.policy=compact "+r.Topic)
		}
		rec := &kgo.Record{Topic: r.Topic, Key: r.Key, Value: []byte("other")}
		if r.Person == 1004 {
			rec.Value, rec.Headers = []byte(harness.MarkedValue), []kgo.RecordHeader{{Key: "address", Value: []byte(harness.MarkedValue)}}
		}
		if r.Header != nil {
			rec.Headers = append(rec.Headers, kgo.RecordHeader{Key: format.KeyHeader, Value: r.Header})
		}
		require.NoError(c, cl.ProduceSync(c.Context(), rec).FirstErr())
	}
	return topics
}

// documentIn returns the JSON among the lines of both output streams.
func documentIn(output string) []byte {
	return []byte(output[strings.Index(output, "{\n") : strings.LastIndex(output, "\n}")+2])
}

func TestErasePersonWithKeysOfRealSerializers(t *testing.T) {
	harness.Operate(t, 1, func(t *testing.T, c *harness.Cluster) {
		c.Bootstrap = harness.HostOf(1)
		topics := writeRealKeys(c)
		state := func() (lines []string) {
			for _, topic := range topics {
				lines = slices.AppendSeq(lines, strings.Lines(c.ExpectCommand(0, "consume --table --json "+topic)))
			}
			return lines
		}
		others := slices.DeleteFunc(state(), func(line string) bool { return strings.Contains(line, harness.MarkedValue) })
		c.SetTopicConfigs("field.avro", "confluent.key.schema.validation=true") // It refuses a tombstone without its header.
		c.ExpectCommand(0, "schema delete field.avro-key@1")

		for _, key := range []string{`{"id":1004}`, `{"region":"eu","id":1004}`, `{"id":1004,"region":"eu"} --key-schema field.avro-key`} {
			var found keys.Findings
			require.NoError(t, json.Unmarshal(documentIn(c.ExpectCommand(0, "key find --json field.avro "+key)), &found))
			require.Len(t, found.Topics[0].Matches, 3, "both versions, and the one with the id in a header: %s", key)
		}
		c.ExpectCommand(0, "key get whole.long 1004 --key-format long", harness.MarkedValue)
		c.ExpectCommand(2, `key erase field.protobuf {"id":1004,"region":"eu"} --yes --strict`, `1 similar key {"id":"1004"}`)
		c.ExpectCommand(2, `key erase field.protobuf {"id":"1004","region":""} --strict`, `{"id":"1004"}`, "would erase 1 key")
		c.ExpectCommand(2, "key erase field.avro --field id=1004 --yes --registry "+harness.HostOf(1)+":1", "cannot be decoded", "does not answer")
		c.ExpectCommand(2, "key erase --topics .* --field id=1004 --yes", "whole.long: none of its keys has the field id", "add --or-key")
		c.ExpectCommand(2, "key erase --topics .* --field id=1004 --or-key --ignore types", "would erase 28 keys")
		c.ExpectCommand(2, "key erase whole.text whole.int 1004 --yes", "the name of a topic")
		c.ExpectCommand(2, `key erase --topics whole\..* 1004`, "windowed long 1004 @ 2026-12-31T07:00:00Z", "would erase 17 keys")

		c.ExpectCommand(0, `key erase --topics whole\..* 1004 --yes --wait`, "Erased 17 keys in 10 topics.")
		c.ExpectCommand(0, `key erase --topics field\..* --field id=1004 --yes --wait --ignore types`, "Erased 11 keys in 4 topics.", "11 tombstones")
		require.Empty(t, c.PlacesOfMarked())
		require.Equal(t, others, state())
		c.ExpectCommand(3, `key find --topics field\..* --field id=1004`, "only tombstones")
		c.ExpectCommand(0, `key erase --topics field\..* --field id=1004 --yes --wait`, "no tombstone")
	}, harness.WithRegistry)
}

// Each of these longs looks as if it named another schema, and they are more than a search looks up.
func TestLargeLongsAreNotTakenForUnknownSchemas(t *testing.T) {
	long.Test(t)
	harness.Operate(t, 1, func(t *testing.T, c *harness.Cluster) {
		c.Bootstrap = harness.HostOf(1)
		c.ExpectCommand(0, "topic create t --partitions 1")
		cl := placingClient(c)
		defer cl.Close()
		var records []*kgo.Record
		for id := range uint64(1100) {
			records = append(records, &kgo.Record{Topic: "t", Key: binary.BigEndian.AppendUint64(nil, (id+1)<<24), Value: []byte("v")})
		}
		require.NoError(t, cl.ProduceSync(c.Context(), records...).FirstErr())
		c.ExpectCommand(0, "key find t 16777216", "long 16777216")
	}, harness.WithRegistry)
}

func TestOneReceiptForSeveralTopics(t *testing.T) {
	file := filepath.Join(t.TempDir(), "receipt.json")
	withCustomers(t, false, func(c *harness.Cluster) {
		const key = `{"id":"alice"}`
		cl := placingClient(c)
		defer cl.Close()
		put := func(topic string) {
			require.NoError(c, cl.ProduceSync(c.Context(), &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte("v")}).FirstErr())
		}
		erase := func(code int, flags string) (rc keys.Receipt) {
			output := c.ExpectCommand(code, "key erase --topics t.* --field id=alice --reference DSR-812 --yes --wait --json "+flags)
			require.NotContains(c, output, "alice")
			require.NoError(c, os.WriteFile(file, documentIn(output), 0o600))
			require.NoError(c, json.Unmarshal(documentIn(output), &rc))
			return rc
		}
		verify := "key verify " + file + " --field id=alice"

		absent := erase(0, "")
		require.Equal(c, "Nothing was found.", absent.Summary)
		putIn(c, cl, 1, key+"="+harness.MarkedValue, `{"id":"bob"}=1`)
		c.ExpectCommand(4, verify, "t it has 1 matching record")
		require.NotEqual(c, absent.Selector.Hash, erase(0, "").Selector.Hash)
		c.ExpectCommand(0, verify, "(DSR-812) is for these keys")
		c.ExpectCommand(3, "key verify "+file+" --field id=bob", "not for these keys")

		putIn(c, cl, 1, `{"id":"bob"}=2`)
		require.NoError(c, c.Nodes[2].Stop())
		c.ExpectCommand(4, verify, "cannot be confirmed now", "broker 2")
		require.NoError(c, c.Nodes[2].Start())
		c.AwaitInSync()
		c.ExpectCommand(0, "compaction run t --wait")
		c.ExpectCommand(0, verify)

		c.ExpectCommand(0, "topic create trail --partitions 1 --config retention.ms=60000")
		put("trail")
		written := time.Now()
		c.ExpectCommand(4, verify, "trail the topic is not compacted")
		putIn(c, cl, 1, key+"="+harness.MarkedValue)
		rc := erase(4, "")
		require.Equal(c, "Incomplete: values may remain in trail. Erased 1 key in 1 topic.", rc.Summary)
		require.False(c, rc.Erased || rc.Complete)
		require.WithinDuration(c, written.Add(time.Minute), rc.Topics[1].Retention.Expires, time.Second)
		require.Empty(c, c.PlacesOfMarked())
		c.ExpectCommand(0, "key get trail "+key) // It has got no tombstone.
		c.ExpectCommand(0, "topic delete trail")
		c.ExpectCommand(4, verify, "it was deleted before its erasure was confirmed")
		c.ExpectCommand(1, "key erase --topics t --topics trail alice --yes", "no topic that you may describe matches 'trail'")
		erase(0, "")
		c.ExpectCommand(0, "topic delete t")
		c.ExpectCommand(0, verify, "the topic was deleted")
	})
}

func TestReceiptAndVerdictNameIgnoredKeys(t *testing.T) {
	file := filepath.Join(t.TempDir(), "receipt.json")
	withCustomers(t, false, func(c *harness.Cluster) {
		cl := placingClient(c)
		defer cl.Close()
		putIn(c, cl, 0, "alice=1", "Alice=2")
		output := c.ExpectCommand(0, eraseAlice+" --ignore near --json", "Erased 1 key in 1 topic. Keys that were ignored keep their values in t.")
		require.NoError(c, os.WriteFile(file, documentIn(output), 0o600))
		c.ExpectCommand(0, "key verify "+file+" alice", "no value is left, except those of the keys that were ignored")
	})
}

func TestEraseNeedsTheNumberOfUnusuallyManyKeys(t *testing.T) {
	withCustomers(t, false, func(c *harness.Cluster) {
		cl := placingClient(c)
		defer cl.Close()
		records := []string{"other=1"}
		for i := range 150 {
			records = append(records, fmt.Sprint("c-", i, "=", harness.MarkedValue))
		}
		putIn(c, cl, 0, records...)
		c.ExpectCommand(2, "key erase t --prefix= --yes", "is empty")
		c.ExpectCommand(2, "key erase t --prefix c- --yes", "and 130 more", "--expect 150")
		c.ExpectCommand(2, "key erase t --prefix c- --yes --expect 149", "found 150 keys, but expected 149")
		c.ExpectCommand(2, "key erase t --prefix c-14 --yes", "inside a word or number", "--expect 11")
		c.ExpectCommand(2, "key erase t --prefix c-15", "would erase 1 key")
		c.ExpectCommand(0, "key get t c-0")
		c.ExpectCommand(0, "key erase t --prefix c- --yes --expect 150 --wait", "150 tombstones in t-0")
		require.Empty(c, c.PlacesOfMarked())
		c.ExpectCommand(0, "key get t other")
	})
}

// The user has only the permissions that the manual lists, so the configs cannot be read.
func TestReceiptIsIncompleteForTopicsThatTheUserMayNotErase(t *testing.T) {
	harness.Operate(t, 1, func(t *testing.T, c *harness.Cluster) {
		c.Bootstrap = harness.HostOf(1)
		for topic, operations := range map[string]string{"all": "read write alter", "plain": "read write alter", "noread": "write alter", "nowrite": "read alter"} {
			policy := map[bool]string{false: "compact", true: "delete"}[topic == "plain"]
			c.ExpectCommand(0, "topic create --partitions 1 --config cleanup.policy="+policy+" "+topic)
			c.ExpectCommand(0, "produce --key-separator : "+topic)
			c.ExpectCommand(0, "acl create --allow-principal User:ANONYMOUS --topic "+topic+strings.ReplaceAll(" "+operations, " ", " --operation "))
		}
		c.ExpectCommand(4, "key find --topics .* k", "noread: ", "needs the permission READ")
		c.ExpectCommand(4, "key erase --topics .* k --yes --wait", "Incomplete: values may remain in noread, nowrite, plain. Erased 1 key in 1 topic.",
			"needs the permission WRITE", "until its retention ends, which cannot be read")
		c.ExpectCommand(3, "key get all k")
	}, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true")
}
