//go:build upgrade

package upgrade

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A request is right if it removes exactly the values with the first of these words.
const theirs, kept = "theirs", "kept"

// erasureRequest is a row of the table that every release answers.
type erasureRequest struct {
	name string
	// level is that of the first release that understands the request.
	level int
	// command is key or record. In the selector, FILE stands for a file with the content of file. Only the erasure gets the flags.
	command, selector, file, flags string
	// records go into the first topic, and beside into a second one. That has no compaction if its first record has no key.
	records, beside []kgo.Record
	// before and after are commands of an operator around the erasure. TOPIC stands for the first topic.
	before, after string
	// want is the outcome in this tree. Drawn requests have none, and are only compared with the releases.
	want string
	// exception says why this tree need not accept what a release did. The changelog or old-releases.md has each.
	exception string
}

// recordsOf takes texts of the form KEY=VALUE. An empty key stands for none.
func recordsOf(texts ...string) (records []kgo.Record) {
	for _, text := range texts {
		key, value, _ := strings.Cut(text, "=")
		r := kgo.Record{Value: []byte(value)}
		if key != "" {
			r.Key = []byte(key)
		}
		records = append(records, r)
	}
	return records
}

const (
	byCustomer = "--value-field customer_id=1004"
	theirOrder = `o1={"customer_id":1004,"of":"theirs"}`
	otherOrder = `o2={"customer_id":1005,"of":"kept"}`
)

var (
	orders     = recordsOf(theirOrder, otherOrder)
	manyOrders = append(slices.Repeat(recordsOf(theirOrder), 1500), recordsOf(otherOrder)...)
	people     = recordsOf("alice=theirs", "bob=kept")
	byAddress  = recordsOf(`p1={"email":"alice@example.com","of":"theirs"}`)
)

// erasureRequests has a row for each request that some release has answered differently.
var erasureRequests = []erasureRequest{
	{
		name: "events that know the person by address", level: 6, command: "record", selector: byCustomer,
		records: orders, beside: byAddress, want: "exit 0, warning, data stay",
	},
	{
		name: "a table that knows the person by address", level: 6, command: "key", selector: byCustomer,
		records: orders, beside: byAddress, want: "exit 0, warning, data stay",
	},
	{
		name: "an id with a prefix in another field", level: 6, command: "record", selector: byCustomer,
		records: orders, beside: recordsOf(`p1={"customer":"C1004","of":"theirs"}`), want: "exit 0, warning, data stay",
	},
	{
		name: "a cloud event in base64", level: 6, command: "record", selector: byCustomer, records: orders,
		beside: recordsOf(`p1={"data_base64":"eyJjdXN0b21lcl9pZCI6MTAwNH0=","of":"theirs"}`), want: "exit 0, warning, data stay",
	},
	{
		name: "a renamed field", level: 6, command: "record", selector: byCustomer,
		records: orders, beside: recordsOf(`p1={"customerId":1004,"of":"theirs"}`), want: "exit 0, warning, data stay",
	},
	{
		name: "the person in a topic without keys", level: 5, command: "key", selector: "alice",
		records: people, beside: recordsOf(`={"user":7,"of":"theirs"}`), want: "exit 0, warning, data stay",
	},
	{
		name: "a mistyped field", level: 6, command: "record", selector: "--value-field custmer_id=1004",
		records: orders, want: "exit 2, data stay",
	},
	{
		name: "a key in another case", level: 4, command: "key", selector: "alice",
		records: recordsOf("alice=theirs", "Alice=theirs", "bob=kept"), want: "exit 0, warning, data stay",
	},
	{
		name: "an absent key of a thousand digits", level: 4, command: "key", selector: "--file FILE", file: "alice\n" + strings.Repeat("0", 1022) + "7\n",
		records: recordsOf("alice=theirs", "k7=kept", "8=kept"), want: "exit 0",
	},
	{
		name: "a blanked row", level: 6, command: "key", selector: byCustomer,
		records: recordsOf(theirOrder, otherOrder, `o1={"customer_id":null,"of":"kept"}`), want: "exit 0, warning",
	},
	{
		name: "a row that has lost only its customer", level: 6, command: "key", selector: byCustomer,
		records: recordsOf(theirOrder, otherOrder, `o1={"customer_id":null,"of":"theirs"}`), want: "exit 0, warning, data stay",
	},
	{
		name: "a guest's order with the person's number", level: 6, command: "key", selector: byCustomer, flags: "--strict",
		records: recordsOf(theirOrder, otherOrder, `o3={"order":1004,"of":"kept"}`), want: "exit 2, data stay",
		exception: "--strict refuses at every warning, also at those that a later release adds",
	},
	{
		name: "an order with the person's number as its key", level: 5, command: "key", selector: "--field id=1004",
		records: recordsOf(`{"id":1004}=theirs`), beside: recordsOf(`{"id":1004}=kept`), want: "exit 2, data stay",
	},
	{
		name: "two tables that share the person's id", level: 5, command: "key", selector: "--field id=1004",
		records: recordsOf(`{"id":1004}=theirs`), beside: recordsOf(`{"id":1004}=theirs`), want: "exit 2, data stay",
		exception: "they cannot be told from customers and orders, so they need --ignore types",
	},
	{
		name: "an audit after an unrelated erasure", level: 6, command: "key", selector: "alice",
		records: people, beside: recordsOf("=unrelated", "bob=kept"),
		after: "record erase TOPIC-beside --offset 0:0 --yes --wait", want: "exit 0",
	},
	{
		name: "a repetition with a compulsory number", level: 6, command: "record", selector: byCustomer, flags: "--expect 1500",
		records: manyOrders, before: "record erase TOPIC --expect 1500 --yes " + byCustomer, want: "exit 0, warning",
	},
	{
		name: "a mistyped id after a large erasure", level: 6, command: "record", selector: "--key o7", flags: "--expect 1500",
		records: slices.Concat(slices.Repeat(recordsOf("o3=unrelated"), 1500), orders),
		before:  "record erase TOPIC --key o3 --expect 1500 --yes", want: "exit 0, warning, data stay",
	},
	{
		name: "a repetition with a voluntary number", level: 6, command: "record", selector: byCustomer, flags: "--expect 1",
		records: orders, before: "record erase TOPIC --yes " + byCustomer, want: "exit 2",
		exception: "since 0.7.0, such a number catches a mistyped id also in a topic with earlier erasures",
	},
	{
		name: "a space after a secret", level: 7, command: "record", selector: "--contains-file FILE", file: "hunter2 \r\n",
		records: recordsOf("=theirs:hunter2", "=kept"), want: "exit 2, data stay",
	},
	{
		name: "a space that ends an id", level: 7, command: "record", selector: "--contains-file FILE", file: "user:12 \n",
		records: recordsOf("=user:12 theirs", "=user:120 kept"), want: "exit 0, warning",
	},
	{
		name: "a space that the record has too", level: 7, command: "record", selector: "--contains-file FILE", file: "hunter2 \r\n",
		records: recordsOf("=hunter2 theirs", "=kept"), want: "exit 0",
	},
}

// drawnErasures combines layouts, kinds of ids and other people's records. A short run takes every fifth.
func drawnErasures() (requests []erasureRequest) {
	rng := rand.New(rand.NewPCG(1, 2))
	drawn := 0
	for _, name := range slices.Sorted(maps.Keys(erasureSurroundings)) {
		for _, idKind := range []string{"number", "name", "address", "UUID"} {
			for _, layout := range []erasureLayout{erasureLayouts[0], erasureLayouts[1+rng.IntN(len(erasureLayouts)-1)]} {
				r := drawErasure(rng, layout, idKind)
				erasureSurroundings[name](r)
				r.name = fmt.Sprintf("%s, %s, %s erase %s", name, idKind, r.command, layout.selector)
				if r.beside != nil { // That needs --topics.
					r.level = max(r.level, fifth.level)
				}
				drawn++
				if !testing.Short() || drawn%5 == 0 {
					requests = append(requests, r.erasureRequest)
				}
			}
		}
	}
	return requests
}

// erasureLayout says where records have an ID, and how a list of ids is selected.
type erasureLayout struct {
	command, key, value, selector string
	// level is that of the first release with this selector.
	level int
}

var erasureLayouts = []erasureLayout{
	{"key", "ID", `{"of":"WHOSE"}`, "", 4},
	{"key", `{"id":"ID"}`, `{"of":"WHOSE"}`, "--field id", 5},
	{"key", "SERIAL", `{"id":"ID","of":"WHOSE"}`, "--value-field id", 6},
	{"record", "SERIAL", `{"id":"ID","of":"WHOSE"}`, "--value-field id", 6},
}

// drawnErasure names a person who has records, and one who has none.
type drawnErasure struct {
	erasureRequest
	layout                 erasureLayout
	idKind, person, absent string
}

func (r *drawnErasure) record(id, whose string) kgo.Record {
	fill := strings.NewReplacer("ID", id, "WHOSE", whose, "SERIAL", fmt.Sprint("order", len(r.records)+len(r.beside)))
	return kgo.Record{Key: []byte(fill.Replace(r.layout.key)), Value: []byte(fill.Replace(r.layout.value))}
}

func (r *drawnErasure) addOthers(to *[]kgo.Record, ids ...string) {
	for _, id := range ids {
		*to = append(*to, r.record(id, kept))
	}
}

// erasureSurroundings add other people's records.
var erasureSurroundings = map[string]func(r *drawnErasure){
	"longer id beside a match": func(r *drawnErasure) { r.addOthers(&r.records, "john."+r.person) },
	"topic of countries":       func(r *drawnErasure) { r.addOthers(&r.beside, "DE", "FR") },
	"topic without keys":       func(r *drawnErasure) { r.beside = []kgo.Record{{Value: []byte(`{"of":"kept"}`)}} },
	"id as another record's sum": func(r *drawnErasure) {
		r.records = append(r.records, *kgo.KeyStringRecord("total", `{"sum":"`+r.person+`","of":"kept"}`))
	},
	"longer id without a match": func(r *drawnErasure) {
		r.addOthers(&r.records, "john."+r.absent)
		if r.idKind == "name" {
			r.exception = "john.smith cannot be told from cart.smith, which 0.5.0 left silently"
		} else if r.idKind != "address" && r.level == 4 {
			r.exception = "since 0.5.0, a key with a label before the id is taken for the person's"
		}
	},
	"longer address in a second topic": func(r *drawnErasure) {
		if r.idKind == "address" {
			r.addOthers(&r.beside, "mary."+r.person)
		}
	},
	"topic of names": func(r *drawnErasure) {
		r.addOthers(&r.beside, "alice", "carol")
		if r.idKind == "number" {
			r.exception = "such text has room for the number in another encoding"
		}
	},
}

func drawErasure(rng *rand.Rand, layout erasureLayout, idKind string) *drawnErasure {
	format := map[string]string{"number": "%d", "name": "smith%dx", "address": "smith%d@example.com", "UUID": "123e4567-e89b-42d3-a456-42661417%d"}[idKind]
	var ids []string
	for _, n := range rng.Perm(9000)[:4+rng.IntN(8)] {
		ids = append(ids, fmt.Sprintf(format, 1000+n))
	}
	r := &drawnErasure{layout: layout, idKind: idKind, person: ids[0], absent: ids[1]}
	r.erasureRequest = erasureRequest{
		level: layout.level, command: layout.command, selector: layout.selector + " --file FILE", file: r.person + "\n" + r.absent,
	}
	for range 1 + rng.IntN(3) {
		r.records = append(r.records, r.record(r.person, theirs))
	}
	r.addOthers(&r.records, ids[2:]...)
	return r
}
