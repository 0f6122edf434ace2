package keys

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/admin/keyview"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/schema/format"
	"github.com/kbroker/kbroker/protocol/record"
)

// The prefixes of the schemas of jsonRegistry. It has no others.
const (
	customer    = "\x00\x00\x00\x00\x01"
	order       = "\x00\x00\x00\x00\x02"
	unreachable = "\x00\x00\x00\x00\x03"
)

// jsonRegistry has schemas whose payload is its own JSON. The tests in test/cluster use real ones.
type jsonRegistry struct{}

func (jsonRegistry) DecodeKey(_ context.Context, _ string, key, _ []byte) (format.DecodedKey, error) {
	types := map[string]format.RecordType{customer: {Name: "Customer", Defaults: `{"region":"eu"}`}, order: {Name: "Order"}}
	switch t, known := types[string(key[:5])]; {
	case string(key[:5]) == unreachable:
		return format.DecodedKey{}, errors.New("no answer")
	case known && strings.ContainsAny(string(key[len(key)-1:]), `}"`):
		return format.DecodedKey{Type: format.Avro, JSON: key[5:], Record: t}, nil
	}
	return format.DecodedKey{}, format.ErrOtherEncoding
}

func long(n int64) string { return string(binary.BigEndian.AppendUint64(nil, uint64(n))) }

func decimal(encoded string) string {
	return `{"schema":{"type":"struct","fields":[{"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","field":"id"}]},` +
		`"payload":{"id":"` + encoded + `"}}`
}

func whole(values ...string) keyview.Query { return keyview.Query{Values: values} }

func prefix(text string) keyview.Query { return keyview.Query{Values: []string{text}, Prefix: true} }

func orKey(q keyview.Query) keyview.Query {
	q.OrKey = true
	return q
}

func fields(conditions ...string) (q keyview.Query) {
	if err := q.SetFields(conditions); err != nil {
		panic(err)
	}
	return q
}

// collect searches one partition. A key that begins with "DELETE " has a tombstone, and one with "TXN " has it in a transaction.
func collect(t *testing.T, q keyview.Query, decoderName string, keys []string) *TopicFindings {
	selector, err := keyview.NewSelector(q)
	require.NoError(t, err)
	c, err := newCollector("t", decoderName, selector, jsonRegistry{}, nil, (&Request{Selector: selector}).newRoom())
	require.NoError(t, err)
	for offset, key := range keys {
		key, deletes := strings.CutPrefix(key, "DELETE ")
		key, inTransaction := strings.CutPrefix(key, "TXN ")
		r := &record.Record{Offset: int64(offset), Key: []byte(key), Value: []byte("v")}
		if deletes || inTransaction {
			r.Value = nil
		}
		require.NoError(t, c.add(t.Context(), 0, r, inTransaction))
	}
	return c.conclude(false, false)
}

// outcome lists the offsets of the matches, and then the kinds of the doubts.
func outcome(f *TopicFindings) string {
	var words []string
	for _, m := range f.Matches {
		words = append(words, fmt.Sprint(m.Offset))
	}
	lists.Sort(words)
	for _, d := range f.Doubts {
		words = append(words, string(d.Kind)+map[Effect]string{Warns: "-warning", LeavesIncomplete: "-unknown"}[d.Effect])
	}
	return strings.Join(words, " ")
}

func TestMatchesAndDoubts(t *testing.T) {
	const uuid, uuidBytes = "123e4567-e89b-42d3-a456-426614174000", "\x12\x3e\x45\x67\xe8\x9b\x42\xd3\xa4\x56\x42\x66\x14\x17\x40\x00"
	type keys = []string
	noon := long(1_700_000_000_000)
	for name, c := range map[string]struct {
		query keyview.Query
		keys  keys
		want  string
	}{
		"text":                  {whole("alice"), keys{"alice", "alice2", "malice", `"alice"`}, "0 3"},
		"absent":                {whole("c-7"), keys{"c-70", "cc-7", "1"}, ""},
		"decomposed":            {whole("Zoë"), keys{"Zoe\u0308", "Zoë", "Zoe"}, "0 1"},
		"case":                  {whole("alice"), keys{"alice", "Alice"}, "0 near"},
		"deleted near match":    {whole("alice"), keys{"Alice", "DELETE Alice"}, ""},
		"delete may be aborted": {whole("alice"), keys{"Alice", "TXN Alice"}, "near"},
		"lost zeros":            {whole("42"), keys{"00042"}, "near"},
		"row of a CSV file":     {whole("a@b.c,Alice"), keys{"a@b.c"}, "near"},
		"escaped":               {whole(`a\tb`), keys{"a\tb"}, "near"},
		"only a part":           {whole("1004"), keys{"Struct{id=1004}"}, "near"},
		"also a part":           {whole("alice"), keys{"alice", "alice:cart"}, "0 near-warning"},
		"Latin-1":               {whole("jörg"), keys{"alice", "j\xf6rg"}, "undecodable"},
		"binary":                {whole("alice"), keys{"alice", "\x01\x02"}, "0 undecodable"},
		"binary tombstone":      {whole("alice"), keys{"alice", "DELETE \x01\x02"}, "0"},

		"JSON":              {whole(`{"a":1,"b":"é"}`), keys{`{"b": "\u00e9", "a": 1}`, `{"a":1,"b":"é","c":null}`, `{"a":1,"b":"e"}`}, "0 1"},
		"large numbers":     {fields("id=9007199254740993"), keys{`{"id":9007199254740992}`, `{"id":9007199254740993}`}, "1"},
		"swapped values":    {whole(`[1,2]`), keys{`[2,1]`, `[1, 2]`}, "1"},
		"empty object":      {whole(`{}`), keys{`{}`, `{"a":1}`}, "0"},
		"further field":     {whole(`{"id":7}`), keys{`{"id":7}`, `{"id":7,"line":1}`}, "0 near"},
		"no envelope":       {fields("payload=7"), keys{`{"schema":"public","payload":7}`}, "0"},
		"field":             {fields("id=7"), keys{`{"id":7,"line":1}`, `{"id":1,"line":7}`, `{"id":70}`}, "0"},
		"several fields":    {fields("t=a", "c.id=7", "c.id=8"), keys{`{"t":"a","c":{"id":7}}`, `{"t":"b","c":{"id":7}}`, `{"t":"a","c":{"id":8}}`}, "0 2"},
		"renamed field":     {fields("id=7"), keys{`{"id":7}`, `{"ID":7}`}, "0 mention-warning"},
		"unknown field":     {fields("email=a"), keys{`{"id":7}`}, "form"},
		"text for a number": {fields("id=#N/A"), keys{`{"id":7}`}, "form"},
		"absent number":     {fields("id=8"), keys{`{"id":7}`}, ""},
		"value for a field": {whole("7"), keys{`{"id":7}`}, "near form"},

		"field or key":          {orKey(fields("id=7")), keys{`{"id":7,"line":1}`, long(7), "7", long(7) + noon, long(8), `{"id":8,"line":7}`}, "0 1 2 3"},
		"field or absent key":   {orKey(fields("id=7")), keys{long(8)}, ""},
		"neither field nor key": {orKey(fields("id=7")), keys{`{"sku":"s7"}`}, "form"},

		"number with a label":   {whole("7"), keys{"customer-7"}, "near"},
		"padded, with a label":  {whole("0007"), keys{"k7"}, "near"},
		"too long for a number": {whole("alice", strings.Repeat("0", 1022)+"7"), keys{"alice", "k7", "7"}, "0"},
		"field with a label":    {fields("id=7"), keys{`{"id":"C007"}`}, "near"},
		"UUID with a label":     {whole(uuid), keys{"user_" + uuid}, "near"},
		"other labeled numbers": {whole("7"), keys{"customer-70", "-7", "a7b7"}, ""},
		"label beside a match":  {whole("7"), keys{"7", "order-7"}, "0 near-warning"},
		"address with a name":   {whole("Al <a@b.c>"), keys{"a@b.c"}, "near"},
		"name for an address":   {whole("Alice"), keys{"a@b.c"}, "form"},
		"address for an id":     {whole("a@b.c"), keys{"7", "user-8"}, "form"},
		"absent address":        {whole("a@b.c"), keys{"b@b.c", "admin"}, ""},
		"heading of addresses":  {whole("email", "a@b.c"), keys{"a@b.c"}, "0"},

		"decimal":               {fields("id=1004"), keys{decimal("A+w="), decimal("A+0=")}, "0"},
		"decimal as stored":     {whole(`{"id":"A+w="}`), keys{decimal("A+w=")}, "0"},
		"absent decimal":        {fields("id=7"), keys{decimal("A+w=")}, ""},
		"undeclared decimal":    {fields("id=1004"), keys{`{"id":"A+w="}`}, "near form-unknown"},
		"column changed type":   {fields("id=1004"), keys{`{"id":1004}`, `{"id":"A+w="}`}, "0 near"},
		"tombstone as typed":    {fields("id=1004"), keys{`{"id":"AYgw"}`, `DELETE {"id":1004}`}, "1 form-unknown"},
		"double":                {fields("id=10000004"), keys{`{"id":1.0000004E7}`}, "0"},
		"time as in SQL":        {fields("at=2026-01-04 12:00:00"), keys{`{"at":"2026-01-04T12:00:00Z"}`}, "near"},
		"number among names":    {whole("1004"), keys{"alice", "bob77", "carol"}, "form-unknown"},
		"erased among names":    {whole("1004"), keys{"alice", "DELETE 1004"}, "1"},
		"UUID among names":      {whole(uuid), keys{"alice", "a name with room for it"}, "form-unknown"},
		"UUID among codes":      {whole(uuid), keys{"DE", "alice"}, ""},
		"number among codes":    {fields("id=1004"), keys{`{"id":"DE"}`, `{"id":"FR"}`}, ""},
		"UUID before a label":   {whole(uuid), keys{uuid + "-cart"}, "near"},
		"digits of a UUID":      {whole("426614174000"), keys{uuid + "-cart", "1"}, ""},
		"name before a label":   {whole("c-7"), keys{"eu.c-7_1"}, "near"},
		"longer address":        {whole("b@c.d"), keys{"ab@c.d", "b@c.de"}, ""},
		"address after a dot":   {whole("a@b.c"), keys{"john.a@b.c"}, "near-warning"},
		"address before a dot":  {whole("a@b.c"), keys{"a@b.c.uk"}, "near-warning"},
		"address with a label":  {whole("a@b.c"), keys{"a@b.c-cart"}, "near"},
		"typed in groups":       {whole("+47 123 45 678"), keys{"+4712345678"}, "near"},
		"typed with a sign":     {fields("tel=+4712345678"), keys{`{"tel":"4712345678"}`, `{"tel":"none"}`}, "near"},
		"stored in groups":      {whole("123456789"), keys{"123-45-6789"}, "near"},
		"same groups":           {whole("+4712345678"), keys{"+4712345678", "+4712345679"}, "0"},
		"other groups":          {whole("10.1.12.123"), keys{"10.11.2.123"}, ""},
		"short groups":          {whole("1004"), keys{"100-4"}, ""},
		"typed without dashes":  {whole(strings.ReplaceAll(uuid, "-", "")), keys{"user:" + uuid}, "near"},
		"escaped as in a URL":   {whole("auth0|anna"), keys{"users/auth0%7Canna"}, "near"},
		"part with padding":     {whole("q83vEjRWeJA="), keys{"user:q83vEjRWeJA="}, "near"},
		"typed with a label":    {whole("C1004"), keys{"1004", "1005"}, "form-unknown"},
		"name among digits":     {whole("alice"), keys{"1004"}, ""},
		"part in other tenant":  {fields("id=7", "t=a"), keys{`{"t":"b","id":"c-7"}`}, ""},
		"bytes that are typed":  {whole("caf\xe9s"), keys{"alice", "caf\xe9s"}, "1"},
		"text among ints":       {whole("anna"), keys{"anna", "\x01\x02\x03\x04"}, "0"},
		"join with a schema":    {fields("id=7"), keys{noon + "\x01" + customer + `{"id":7}`}, "0"},
		"either key of a join":  {whole("7"), keys{"\x00\x00\x00\x08" + long(8) + long(7)}, "near"},
		"neither key of a join": {whole("9"), keys{"\x00\x00\x00\x08" + long(8) + long(7)}, ""},
		"foreign key's field":   {fields("foreignKey.id=7"), keys{"\x00\x00\x00\x0d" + customer + `{"id":7}` + order + `{"id":8}`}, "0"},

		"added default":      {whole(`{"id":7,"region":"eu"}`), keys{customer + `{"id":7}`, customer + `{"id":7,"region":"us"}`}, "0"},
		"other than default": {whole(`{"id":7,"region":"us"}`), keys{customer + `{"id":7}`, customer + `{"id":7,"region":"us"}`}, "1"},
		"default alone":      {fields("region=eu"), keys{customer + `{"id":7}`, customer + `{"id":7,"region":"us"}`}, "0"},
		"two types":          {fields("id=7"), keys{customer + `{"id":7}`, order + `{"id":7}`}, "0 1 types"},
		"windowed Avro":      {fields("id=7"), keys{customer + `{"id":7}` + noon, customer + `{"id":7}` + noon + noon}, "0 1"},
		"deleted schema":     {fields("id=7"), keys{customer + `{"id":7}`, "\x00\x00\x00\x00\x09abc"}, "0 undecodable"},
		"no registry":        {whole("7"), keys{unreachable + "abc"}, "undecodable"},

		"negative long":       {whole("-5"), keys{long(-5), long(5)}, "0"},
		"large long":          {whole("420000007"), keys{long(4_200_000_000)}, ""},
		"long without answer": {whole("50331648"), keys{long(3 << 24), long(3<<24 + 1)}, "0"},
		"time as a long":      {whole("1700000000000"), keys{noon}, "0"},
		"long that fits Avro": {whole("a"), keys{long(1), customer + `"a"`}, "near form"},
		"int that is text":    {whole("1004"), keys{"\x00\x00\x03\xec", "1004"}, "0 near"},
		"name for a long":     {whole("alice"), keys{long(1), "DELETE alice"}, "1 form"},
		"UUID":                {whole(strings.ToUpper(uuid)), keys{uuidBytes}, "0"},
		"name for a UUID":     {whole("alice"), keys{uuid, uuidBytes}, "form"},

		"prefix":           {prefix("al:"), keys{"al:1", "al:2" + noon, "al", "val:1"}, "0 1"},
		"prefix, case":     {prefix("al:"), keys{"AL:1"}, "near"},
		"prefix of a long": {prefix("1"), keys{long(10)}, "form"},
		"prefix of bytes":  {keyview.Query{Values: keys{"6162"}, Prefix: true, Format: "hex"}, keys{"ab", "abc", "a", "6162"}, "0 1"},
		"exact":            {keyview.Query{Values: keys{"alice"}, Exact: true}, keys{"alice", `"alice"`, "alice" + noon}, "0"},
	} {
		t.Run(name, func(t *testing.T) { require.Equal(t, c.want, outcome(collect(t, c.query, "auto", c.keys))) })
	}
}

func TestADecoderReadsWhatCannotBeRecognized(t *testing.T) {
	for _, c := range []struct{ decoder, typed, key string }{
		{"text", "a\x1fb", "a\x1fb" + long(1_700_000_000_000)},
		{"window-store", "alice", "alice" + long(0) + "\x00\x00\x00\x00"},
		{"session", "alice", "alice" + long(9) + long(5)},
		{"int", "1634627169", "anna"},
	} {
		require.Empty(t, collect(t, whole(c.typed), "auto", []string{c.key}).Matches, c.decoder)
		require.Equal(t, "0", outcome(collect(t, whole(c.typed), c.decoder, []string{c.key})), c.decoder)
	}
}

func numbered(count int, key func(int) string) (keys []string) {
	for i := range count {
		keys = append(keys, key(i))
	}
	return keys
}

func TestANearMatchBeyondTheLimitStillCounts(t *testing.T) {
	keys := numbered(maxNearKeys, func(i int) string { return fmt.Sprint("alice:", i) })
	require.Equal(t, "10000 near-warning", outcome(collect(t, whole("alice"), "auto", append(keys, "alice"))))
	require.Equal(t, "10000 near near-warning", outcome(collect(t, whole("alice"), "auto", append(keys, "alice", "Alice"))))
}

func TestUnusuallyManyKeys(t *testing.T) {
	people := numbered(1000, func(i int) string { return fmt.Sprintf("c-%03d", i) })
	windows := numbered(1000, func(i int) string { return "alice" + long(1_700_000_000_000+int64(i)) })
	require.False(t, collect(t, whole(people...), "auto", people).hasUnusuallyMany(), "a long list")
	require.False(t, collect(t, whole("alice"), "auto", windows).hasUnusuallyMany(), "many windows")
	require.False(t, collect(t, prefix("c-1"), "auto", people).hasUnusuallyMany())
	require.True(t, collect(t, prefix("c-1"), "auto", append(people, "c-1")).hasUnusuallyMany())
	require.True(t, collect(t, prefix("c-"), "auto", people[:11]).hasUnusuallyMany(), "all of a small topic")
}

func TestRetentionOfMatches(t *testing.T) {
	matches := []*Match{{Values: 1, lastValueTime: 5000}, {Values: 2, lastValueTime: 1000}}
	r := policy{deletes: true, retentionMs: 60_000, segmentMs: 10_000}.retentionOf(matches)
	require.Equal(t, []time.Time{time.Unix(65, 0).UTC(), time.Unix(75, 0).UTC()}, []time.Time{r.Expires, r.RemovedBy})
	for _, never := range []policy{{deletes: true, retentionMs: -1}, {deletes: true, retentionMs: 1<<63 - 1}, {retentionMs: 1}} {
		require.Contains(t, never.retentionOf(matches).Message, "3 matching records with no time limit")
	}
	require.Nil(t, policy{}.retentionOf([]*Match{{}}))
}
