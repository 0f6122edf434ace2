package keys

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/admin/keyview"
	"github.com/kbroker/kbroker/protocol/record"
)

// People who are often told "unknown" learn to add --ignore, and then miss the case that matters.
func TestAnAbsentPersonIsRarelyUnknown(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	pick := func(words string) string { all := strings.Fields(words); return all[rng.IntN(len(all))] }
	number := func(from, count int64) func() string {
		return func() string { return fmt.Sprint(from + rng.Int64N(count)) }
	}
	random := func(alphabet string, length int) string {
		return strings.Join(numbered(length, func(int) string { return string(alphabet[rng.IntN(len(alphabet))]) }), "")
	}
	hex := func(length int) string { return random("0123456789abcdef", length) }
	name := func() string {
		return pick("anna ben carla dev eva finn gita hugo ida jon kim lea") + pick(". _ x") + pick("smith li berg khan rossi silva") + random("0123456789", rng.IntN(3))
	}
	const base62 = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
	ids := []func() string{
		number(1000, 9000), number(1, 2e9), number(1e18, 1e17), name,
		func() string { return name() + pick("@example.com @example.org") },
		func() string { return hex(8) + "-" + hex(4) + "-4" + hex(3) + "-a" + hex(3) + "-" + hex(12) },
		func() string { return hex(24) }, func() string { return "auth0|" + hex(24) },
		func() string { return random(base62, 28) }, func() string { return "cus_" + random(base62, 14) },
		func() string { return "C" + random("0123456789", 6) }, func() string { return "+47" + random("0123456789", 8) },
	}
	searches, unknown := 0, 0
	for _, newID := range ids {
		for _, layout := range []string{"ID", `{"id":"ID","line":1}`, "user:ID", "ID-cart", "ID" + long(1_700_000_000_000), "long"} {
			for _, size := range []int{1, 3, 10, 30, 100} {
				people, absent := numbered(size, func(int) string { return newID() }), newID()
				if _, err := strconv.ParseUint(absent, 10, 63); slices.Contains(people, absent) || (layout == "long" && err != nil) {
					continue
				}
				for i, id := range people {
					if people[i] = strings.Replace(layout, "ID", id, 1); layout == "long" {
						n, _ := strconv.ParseUint(id, 10, 63)
						people[i] = string(binary.BigEndian.AppendUint64(nil, n))
					}
				}
				q := whole(absent)
				if layout[0] == '{' {
					q = fields("id=" + absent)
				}
				if searches++; collect(t, q, "auto", people).Coverage != keyview.Searched {
					unknown++
					t.Logf("%s is unknown among %d keys such as %q", absent, size, people[0])
				}
			}
		}
	}
	t.Logf("%d of %d searches are unknown", unknown, searches)
	require.Less(t, 100*unknown, searches)
}

// valueCollector searches for the values that have 7 in a field.
func valueCollector(t *testing.T, topic, field string) *collector {
	selector, err := keyview.NewSelector(keyview.Query{Field: field, Values: []string{"7"}, InValue: true})
	require.NoError(t, err)
	request := &Request{Selector: selector}
	c, err := request.newCollector(topic, request.newRoom())
	require.NoError(t, err)
	return c
}

func TestValueFields(t *testing.T) {
	const hers, his = `{"customer_id":7}`, `{"customer_id":8,"id":7}`
	for _, c := range []struct {
		values, want string
		stays        bool
	}{
		{hers, "0", false}, {his, "", false}, {his + " " + hers, "1", false}, {hers + " " + his, "0", true}, {hers + " -", "0", true},
		{his + ` {"id":7}`, "mention-warning", false},
		{his + ` {"order":{"customerId":7}}`, "mention-warning", false},
		{his + ` {"customer_id":[6,7]}`, "mention-warning", false},
		{`{"customerId":7} ` + his, "mention-warning", false},
		{`{"id":1}`, "form", false},
		{"customer_id=7", "undecodable mention-warning", false},
		{`{"op":"d","before":` + hers + `,"after":null}`, "0", false},
		{hers + ` {"op":"u","before":` + hers + `,"after":` + his + `}`, "0 mention-warning", true},
	} {
		collector := valueCollector(t, "t", "customer_id")
		for offset, value := range strings.Fields(c.values) {
			r := &record.Record{Offset: int64(offset), Key: []byte("order")}
			if value != "-" {
				r.Value = []byte(value)
			}
			require.NoError(t, collector.add(t.Context(), 0, r, false))
		}
		f := collector.conclude(false, false)
		f.Doubts = append(f.Doubts, f.absence.raise(&f.Coverage, false)...)
		assert.Equal(t, c.want, outcome(f), c.values)
		assert.Equal(t, c.stays, len(tombstonesFor(f.Matches)) < len(f.Matches), c.values)
	}
}

func TestAnIDInValuesMayNameSeveralThings(t *testing.T) {
	for field, warnings := range map[string]int{"id": 2, "customer_id": 0} {
		var topics []*TopicFindings
		for _, name := range []string{"invoices", "orders"} {
			collector := valueCollector(t, name, field)
			require.NoError(t, collector.add(t.Context(), 0, &record.Record{Key: []byte(`{"id":7}`), Value: []byte(`{"id":7,"customer_id":7}`)}, false))
			f := collector.conclude(false, false)
			f.Topic, topics = name, append(topics, f)
		}
		assert.Len(t, sharedIDs(topics, Refuses), warnings, field)
	}
}

func TestIgnoringADoubtDoesNotCompleteAnUnknownTopic(t *testing.T) { // keys.Q4
	for _, exact := range []bool{false, true} {
		rc := &Receipt{Topics: []*TopicErasure{{Topic: "t", Coverage: keyview.Unknown, Ignored: []DoubtKind{DoubtForm}}}}
		rc.issue(time.Now(), exact)
		assert.Equal(t, exact, rc.Complete)
		assert.Equal(t, exact, rc.Erased)
		assert.Empty(t, rc.Topics[0].Shortfall(), "the exit code stays 0")
	}
}

func TestTheRowBeforeAChangeIsAMentionForAFieldOfAfter(t *testing.T) {
	for after, want := range map[string]string{`{"customer_id":7}`: "1", `{"customer_id":8}`: "0 mention-warning", "null": "0 mention-warning"} {
		collector := valueCollector(t, "t", "after.customer_id")
		for offset, value := range []string{`{"after":{"customer_id":7},"op":"c"}`, `{"before":{"customer_id":7},"after":` + after + `,"op":"u"}`} {
			require.NoError(t, collector.add(t.Context(), 0, &record.Record{Offset: int64(offset), Key: []byte("order"), Value: []byte(value)}, false))
		}
		assert.Equal(t, want, outcome(collector.conclude(false, false)), after)
	}
}
