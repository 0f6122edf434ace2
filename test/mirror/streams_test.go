package mirror

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

const (
	// These names are also in testdata/Totals.java.
	paymentsTopic, totalsTopic = "streams-payments", "streams-totals"

	schemasTopic  = "_schemas"
	paymentSchema = `{"type":"record","name":"Payment","fields":[{"name":"account","type":"string"},{"name":"amount","type":"long"}]}`
	// firstSchemaID is one that an empty registry would not give.
	firstSchemaID = 41
	accounts      = 10
)

// An exactly-once application with a repartition topic, a RocksDB store and Avro schemas moves to two mirrors. On the first it keeps
// its state directory, and on the second it restores its state. Each payment must be counted once.
func (c *trial) moveStreams() {
	k, app := c.kafka, c.compileTotals()
	k.create(paymentsTopic, 2, "")
	k.create(totalsTopic, 2, "")
	registry := startOldRegistry(k)
	var targets []*target
	for range 2 {
		g := startTarget(c.t, kafka.Options{}, "schema.registry.listener=127.0.0.1:0")
		g.run(createMirror, c.source.fast.Addr().String(), "--config topics=streams-.*,_schemas --config groups=streams-.*")
		targets = append(targets, g)
	}
	oldState := c.t.TempDir()
	k.pay(0, 300)
	app.run(k, registry, oldState, func() {
		k.awaitTotals(300)
		k.pay(300, 600)
		k.awaitTotals(600)
	})
	k.pay(600, 800) // These wait for the application during the switch.

	for i, g := range targets {
		g.run("mirror wait prod")
		g.run("mirror verify prod")
		g.run(promote)
		state := []string{oldState, c.t.TempDir()}[i]
		out := app.run(g.site, g.Nodes()[0].SchemaRegistryURL(), state, func() {
			g.pay(800, 1000)
			g.awaitTotals(1000)
		})
		require.Equal(c.t, state == oldState, strings.Contains(out, "restored 0 records"), out)
		g.requireExactTotals(1000)
	}
}

// pay writes the payments with the amounts [from, to) twice, and aborts the first attempt.
func (s *site) pay(from, to int) {
	producer := s.connect(kgo.TransactionalID(paymentsTopic))
	for _, outcome := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		var records []*kgo.Record
		for amount := from; amount < to; amount++ {
			records = append(records, payment(amount))
		}
		s.must(producer.BeginTransaction())
		s.produce(producer, records...)
		s.must(producer.EndTransaction(s.ctx, outcome))
	}
}

// payment relies on Avro encoding numbers as Kafka does.
func payment(amount int) *kgo.Record {
	value := kbin.AppendVarintString(kbin.AppendInt32([]byte{0}, firstSchemaID), fmt.Sprint(amount%accounts))
	return &kgo.Record{Topic: paymentsTopic, Partition: int32(amount % 2), Value: kbin.AppendVarlong(value, int64(amount))}
}

func (s *site) awaitTotals(payments int) {
	awaitValue(s, true, func() bool { return len(s.read(totalsTopic, readCommitted)) >= payments })
}

// requireExactTotals expects one running total for each payment. An account's payments are in one partition, so their order is known.
func (s *site) requireExactTotals(payments int) {
	want, got, sums := map[string][]int64{}, map[string][]int64{}, map[string]int64{}
	for amount := range payments {
		account := fmt.Sprint(amount % accounts)
		sums[account] += int64(amount)
		want[account] = append(want[account], sums[account])
	}
	for _, r := range s.read(totalsTopic, readCommitted) {
		value := kbin.Reader{Src: r.Value[1:]}
		require.EqualValues(s.t, firstSchemaID+1, value.Int32(), "the id of the schema")
		got[string(r.Key)] = append(got[string(r.Key)], value.Varlong())
	}
	require.Equal(s.t, want, got)
}

// totalsApp is the compiled application.
type totalsApp struct{ classpath string }

func (c *trial) compileTotals() totalsApp {
	k := c.kafka
	streams, err := kafka.InstallStreams(k.ctx, c.source.version)
	k.must(err)
	registry, err := kafka.InstallRegistryClient(k.ctx, "2.3.0", "7.2.2")
	k.must(err)
	return totalsApp{kit.CompileJava(c.t, []string{streams, registry}, filepath.Join("testdata", "Totals.java"))}
}

// run starts the application, shuts it down after meanwhile, and returns its output.
func (a totalsApp) run(s *site, registry, stateDir string, meanwhile func()) string {
	var out bytes.Buffer
	cmd := kafka.Java(s.ctx, a.classpath, "Totals", s.Bootstrap(), registry, stateDir)
	cmd.Stdout, cmd.Stderr = &out, &out
	input, err := cmd.StdinPipe()
	s.must(cmp.Or(err, cmd.Start()))
	func() {
		defer func() { // A failed wait should also show the output.
			input.Close()
			if !assert.NoError(s.t, cmd.Wait()) || s.t.Failed() {
				s.t.Logf("the application has printed:\n%s", &out)
			}
		}()
		meanwhile()
	}()
	return out.String()
}

// oldRegistry stands in for Confluent's server, which Maven Central does not have. It stores the first version of each subject in
// Kafka, in that server's format.
type oldRegistry struct {
	kafka   *site
	mu      sync.Mutex
	schemas []string
}

func startOldRegistry(k *site) (url string) {
	k.create(schemasTopic, 1, compacted)
	k.put(schemasTopic, `{"keytype":"NOOP","magic":0}`)
	r, routes := &oldRegistry{kafka: k}, http.NewServeMux()
	r.register(paymentsTopic+"-value", paymentSchema)
	routes.HandleFunc("POST /subjects/{subject}/versions", func(w http.ResponseWriter, req *http.Request) {
		var body struct{ Schema string }
		assert.NoError(k.t, json.NewDecoder(req.Body).Decode(&body))
		fmt.Fprintf(w, `{"id":%d}`, r.register(req.PathValue("subject"), body.Schema))
	})
	routes.HandleFunc("GET /schemas/ids/{id}", func(w http.ResponseWriter, req *http.Request) {
		id, err := strconv.Atoi(req.PathValue("id"))
		assert.NoError(k.t, err)
		r.mu.Lock()
		defer r.mu.Unlock()
		fmt.Fprintf(w, `{"schema":%q}`, r.schemas[id-firstSchemaID])
	})
	server := httptest.NewServer(routes)
	k.t.Cleanup(server.Close)
	return server.URL
}

func (r *oldRegistry) register(subject, schema string) (id int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Contains(r.schemas, schema) {
		r.schemas = append(r.schemas, schema)
	}
	id = firstSchemaID + slices.Index(r.schemas, schema)
	assert.NoError(r.kafka.t, r.kafka.client.ProduceSync(r.kafka.ctx, &kgo.Record{
		Topic: schemasTopic,
		Key:   fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":%q,"version":1,"magic":1}`, subject),
		Value: fmt.Appendf(nil, `{"subject":%q,"version":1,"id":%d,"schema":%q,"deleted":false}`, subject, id, schema),
	}).FirstErr())
	return id
}
