package storage

import (
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/admin/keyview"
	"github.com/kbroker/kbroker/internal/schema/logical"
	"github.com/kbroker/kbroker/test/internal/harness"
)

// keyShape is how one writer turns the ids of some people into keys.
type keyShape struct {
	Name string
	// Select goes before the id on the command line. Erases is set if the command must succeed.
	Select string
	Erases bool
	Schema json.RawMessage
	Keys   map[string][]byte
}

// recordedShapes returns what Debezium 3.3 on PostgreSQL, Kafka Streams 4.4 and Confluent's Python serializers have written.
func recordedShapes(c *harness.Cluster) (shapes []keyShape) {
	content, err := os.ReadFile(filepath.Join("testdata", "realkeys", "shapes.json"))
	require.NoError(c, err)
	require.NoError(c, json.Unmarshal(content, &shapes))
	c.ExpectCommand(0, "schema list") // It waits for the registry.
	for _, s := range shapes {        // in the order of their ids
		if s.Schema != nil {
			c.Nodes[1].Registry().Want(http.StatusOK, "POST /subjects/"+s.Name+"/versions", string(s.Schema))
		}
	}
	return shapes
}

// drawnShapes returns keys for new ids, as applications make them up. Most have no decoder.
func drawnShapes(rng *rand.Rand) (shapes []keyShape) {
	add := func(name, selectBy string, erases bool, newID func() string, key func(id string) string) {
		s := keyShape{Name: name, Select: selectBy, Erases: erases, Keys: map[string][]byte{}}
		for len(s.Keys) < 12 {
			id := newID()
			s.Keys[id] = []byte(key(id))
		}
		shapes = append(shapes, s)
	}
	limit := int64(1) << (12 + rng.IntN(14))
	number := func() string { return fmt.Sprint(1000 + rng.Int64N(limit)) }
	uuid := func() string {
		content := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, rng.Uint64()), rng.Uint64())
		content[6], content[8] = 0x40, 0x80
		return logical.FormatUUID(content)
	}
	for _, newID := range []func() string{number, uuid, func() string { return "anna" + number() }, func() string { return "a" + number() + "@example.com" }} {
		for _, layout := range []string{"ID", "ID-cart", "eu_ID_2", "Struct{id=ID}", "ID\x00cart"} {
			add(layout, "", layout == "ID", newID, func(id string) string { return strings.Replace(layout, "ID", id, 1) })
		}
		add("SHA-256", "", false, newID, func(id string) string { return fmt.Sprintf("user:%x", sha256.Sum256([]byte(id))) })
		add("MD5", "", false, newID, func(id string) string { return string(new(md5.Sum([]byte(id)))[:]) })
		add("base64", "", false, newID, func(id string) string { return base64.StdEncoding.EncodeToString([]byte(id)) })
	}
	parse := func(id string) uint64 { n, _ := strconv.ParseUint(id, 10, 64); return n }
	add("little-endian", "", false, number, func(id string) string { return string(binary.LittleEndian.AppendUint64(nil, parse(id))) })
	add("two ints", "", false, number, func(id string) string { return string(binary.BigEndian.AppendUint64(nil, parse(id)<<32|1)) })
	add("no dashes", "", false, uuid, func(id string) string { return strings.ReplaceAll(id, "-", "") })
	decimal := func(id string) string {
		n := new(big.Int).SetUint64(parse(id))
		return `{"id":"` + base64.StdEncoding.EncodeToString(n.FillBytes(make([]byte, n.BitLen()/8+1))) + `"}`
	}
	add("bare decimal", "--field id=", false, number, decimal)
	add("decimal", "--field id=", true, number, func(id string) string {
		return `{"schema":{"type":"struct","fields":[{"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","field":"id"}]},"payload":` + decimal(id) + "}"
	})
	return shapes
}

func TestTheValueIsGoneOrTheExitCodeSaysOtherwise(t *testing.T) {
	for seed := range uint64(3) {
		if testing.Short() && seed > 0 {
			return
		}
		harness.Operate(t, 1, func(t *testing.T, c *harness.Cluster) {
			c.Bootstrap = harness.HostOf(1)
			rng, codes := rand.New(rand.NewPCG(seed, 0)), map[int]int{}
			shapes := append(recordedShapes(c), drawnShapes(rng)...)
			rng.Shuffle(len(shapes), func(i, j int) { shapes[i], shapes[j] = shapes[j], shapes[i] })
			if testing.Short() {
				shapes = shapes[:12]
			}
			for i, s := range shapes {
				codes[eraseOneOf(c, fmt.Sprint("t", i), s, rng)]++
			}
			t.Logf("seed %d: erasures by exit code: %v", seed, codes)
		}, harness.WithRegistry)
	}
}

// eraseOneOf writes a person among others, and returns the exit code of their erasure.
func eraseOneOf(c *harness.Cluster, topic string, s keyShape, rng *rand.Rand) int {
	people := slices.Sorted(maps.Keys(s.Keys))
	rng.Shuffle(len(people), func(i, j int) { people[i], people[j] = people[j], people[i] })
	absent, person, others := people[0], people[1], people[2:3+rng.IntN(len(people)-2)]
	c.ExpectCommand(0, "topic create --partitions 1 --config cleanup.policy=compact "+topic)
	records := []*kgo.Record{{Topic: topic, Key: s.Keys[person], Value: []byte(harness.MarkedValue)}}
	for _, id := range others {
		records = append(records, &kgo.Record{Topic: topic, Key: s.Keys[id], Value: []byte("kept")})
	}
	cl := placingClient(c)
	defer cl.Close()
	require.NoError(c, cl.ProduceSync(c.Context(), records...).FirstErr())
	require.NotEmpty(c, c.PlacesOfMarked())

	erase := "key erase --yes --wait " + topic + " "
	code, output := c.CommandLine(erase + s.Select + person)
	if s.Erases {
		require.Zero(c, code, "%s, %s: %s", s.Name, person, output)
		c.ExpectCommand(3, "key find "+topic+" "+s.Select+absent)
	}
	if code != 0 { // The bytes always work, and the next shape needs clean disks.
		require.Contains(c, []int{2, 4}, code, output)
		require.NotContains(c, output, "--decoder")
		c.ExpectCommand(0, fmt.Sprintf("%s--key-format hex %x", erase, s.Keys[person]))
	}
	require.Empty(c, c.PlacesOfMarked(), "%s, %s: %s", s.Name, person, output)
	require.Equal(c, len(others), strings.Count(c.ExpectCommand(0, "consume --table --format value "+topic), "kept"), s.Name)
	c.ExpectCommand(0, "topic delete "+topic)
	return code
}

// eraseInto runs an erasure, and saves its receipt.
func eraseInto(c *harness.Cluster, file string, code int, selection string, want ...string) (rc keys.Receipt) {
	document := documentIn(c.ExpectCommand(code, "key erase --yes --wait --json "+selection, want...))
	require.NoError(c, os.WriteFile(file, document, 0o600))
	require.NoError(c, json.Unmarshal(document, &rc))
	return rc
}

// onOneBroker runs a test on the compacted topic t. file is a place for a receipt.
func onOneBroker(t *testing.T, test func(c *harness.Cluster, cl *kgo.Client, file string)) {
	file := filepath.Join(t.TempDir(), "receipt.json")
	harness.Operate(t, 1, func(_ *testing.T, c *harness.Cluster) {
		c.Bootstrap = harness.HostOf(1)
		c.ExpectCommand(0, "topic create t --partitions 1 --config cleanup.policy=compact")
		cl := placingClient(c)
		defer cl.Close()
		test(c, cl, file)
	}, harness.WithRegistry)
}

func TestAKeyThatIsFoundIsErasedBesideDoubtfulOnes(t *testing.T) {
	onOneBroker(t, func(c *harness.Cluster, cl *kgo.Client, file string) {
		putIn(c, cl, 0, "Hal="+harness.MarkedValue, "hal=1", "bob=1", "caf\xe9=1")
		for _, refused := range []string{"t Hal --strict", "t Bob", "t Hal Bob", "--topics t Hal"} {
			c.ExpectCommand(2, "key erase --yes "+refused, "nothing was erased")
		}
		for range 2 {
			rc := eraseInto(c, file, 0, "t Hal", "warning: t: found a value for 1 similar key", `"erased": true`)
			require.Equal(c, []keys.DoubtKind{keys.DoubtNear, keys.DoubtUndecodable}, rc.Topics[0].Warnings)
			require.NotRegexp(c, "bucket|tiers|exact bytes|without a key", rc.NotCovered)
		}
		require.Empty(c, c.PlacesOfMarked())
		c.ExpectCommand(0, "key verify "+file+" Hal", "except")
		c.ExpectCommand(0, "key get t hal")
	})
}

func TestAnUnknownTopicMakesTheReceiptIncomplete(t *testing.T) {
	onOneBroker(t, func(c *harness.Cluster, cl *kgo.Client, file string) {
		putIn(c, cl, 0, "1004="+harness.MarkedValue)
		c.ExpectCommand(0, "topic create empty keyless names --partitions 1")
		require.NoError(c, cl.ProduceSync(c.Context(), &kgo.Record{Topic: "keyless", Value: []byte{1, 2}},
			&kgo.Record{Topic: "names", Key: []byte("alice"), Value: []byte("v")}).FirstErr())
		c.ExpectCommand(4, "key find keyless 1004", "its records have no keys")
		rc := eraseInto(c, file, 4, "--topics .* 1004", "Incomplete: values may remain in keyless, names. Erased 1 key in 1 topic.")
		for i, want := range []keyview.Coverage{keyview.Searched, keyview.Unknown, keyview.Unknown, keyview.Matched} {
			require.Equal(c, want, rc.Topics[i].Coverage)
		}
		require.Equal(c, []keys.FormCount{{Form: "text", Records: 1}}, rc.Topics[2].ReadAs)
		require.Empty(c, c.PlacesOfMarked())
		c.ExpectCommand(4, "key verify "+file+" 1004", "empty no value", "keyless it cannot be searched", "names its keys do not look like")
		eraseInto(c, file, 0, "--topics .* 1004 --ignore form", "keep their values in keyless, names")
		c.ExpectCommand(0, "key verify "+file+" 1004")
	})
}

// Debezium has written these records. Customer 1004 has the orders 1001, 1002 and 1005, and order 1004 is that of customer 1001.
func TestAnOrderIsNotACustomer(t *testing.T) {
	onOneBroker(t, func(c *harness.Cluster, cl *kgo.Client, file string) {
		c.ExpectCommand(0, "topic create shop.customers shop.orders --partitions 1 --config cleanup.policy=compact")
		content, err := os.ReadFile(filepath.Join("testdata", "realkeys", "shop.jsonl"))
		require.NoError(c, err)
		for line := range strings.Lines(string(content)) {
			var r struct{ Topic, Key, Value string }
			require.NoError(c, json.Unmarshal([]byte(line), &r))
			require.NoError(c, cl.ProduceSync(c.Context(), &kgo.Record{Topic: r.Topic, Key: []byte(r.Key), Value: append([]byte(nil), r.Value...)}).FirstErr())
		}
		const both, warning = `key erase --topics shop\..* --field id=1004`, "shop.orders: the same id is a whole key in another topic"
		c.ExpectCommand(2, both, "(shop.public.customers.Key)", "(shop.public.orders.Key)", warning)
		c.ExpectCommand(2, both+" --yes", "nothing was erased", warning, "add --ignore types")
		c.ExpectCommand(0, `key find --topics shop\..* --field id=1004`, warning)

		eraseInto(c, file, 0, "shop.orders --value-field customer_id=1003", "Erased 0 keys in 1 topic. Removed older values of 1 other key.")
		eraseInto(c, file, 0, "shop.orders --value-field customer_id=1004", "Erased 3 keys in 1 topic.")
		c.ExpectCommand(0, "key verify "+file+" --value-field customer_id=1004")
		c.ExpectCommand(3, "key verify "+file+" --field customer_id=1004")
		c.ExpectCommand(0, "key find shop.orders --value-field after.customer_id=1001", `{"id":1004}`)
		c.ExpectCommand(0, both+" --yes --wait --ignore types", "Erased 2 keys in 2 topics.")
	})
}

func TestOnlyTheNewestCommittedValueSelectsAKey(t *testing.T) { // keys.Q6
	onOneBroker(t, func(c *harness.Cluster, cl *kgo.Client, file string) {
		const hers, his = `={"customer":7,"address":"` + harness.MarkedValue + `"}`, `={"customer":8}`
		txn := placingClient(c, kgo.TransactionalID("x"))
		defer txn.Close()
		putIn(c, cl, 0, "hers"+hers, "his"+his, "moved"+hers, "moved"+his)
		require.NoError(c, txn.BeginTransaction())
		putIn(c, txn, 0, "hers"+his, "his"+hers)
		c.ExpectCommand(4, "key erase t --value-field customer=7 --yes", "nothing was erased", "an open transaction")
		require.NoError(c, txn.EndTransaction(c.Context(), kgo.TryAbort))
		c.ExpectCommand(0, "key get t hers")

		eraseInto(c, file, 0, "t --value-field customer=7", "Erased 1 key in 1 topic. Removed older values of 2 other keys.")
		require.Empty(c, c.PlacesOfMarked())
		for key, code := range map[string]int{"hers": 3, "his": 0, "moved": 0} {
			c.ExpectCommand(code, "key get t "+key)
		}
	})
}

func TestValuesAreDecodedWithTheirSchemas(t *testing.T) {
	onOneBroker(t, func(c *harness.Cluster, cl *kgo.Client, _ string) {
		for _, s := range recordedShapes(c) {
			if s.Schema == nil || !s.Erases {
				continue
			}
			c.ExpectCommand(0, "topic create --partitions 1 "+s.Name)
			id := slices.Min(slices.Collect(maps.Keys(s.Keys)))
			require.NoError(c, cl.ProduceSync(c.Context(), &kgo.Record{Topic: s.Name, Value: s.Keys[id]}).FirstErr())
			c.ExpectCommand(0, "key find "+s.Name+" --value-field id="+id, "keeps 1 matching record")
		}
	})
}
