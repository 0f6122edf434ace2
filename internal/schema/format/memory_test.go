package format

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/schema/memory"
	"github.com/kbroker/kbroker/test/long"
)

// numbered repeats a pattern in which # stands for a number from 1.
func numbered(count int, pattern, separator string) string {
	parts := make([]string, count)
	for i := range parts {
		parts[i] = strings.ReplaceAll(pattern, "#", strconv.Itoa(i+1))
	}
	return strings.Join(parts, separator)
}

// peakOf returns by how much the live heap and the stacks grow while work runs.
func peakOf(work func()) (peak int64) {
	live := func() int64 {
		samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
		metrics.Read(samples)
		return int64(samples[0].Value.Uint64() + samples[1].Value.Uint64())
	}
	defer debug.SetGCPercent(debug.SetGCPercent(15))
	runtime.GC()
	runtime.GC() // the second one empties the pools
	before := live()
	var done atomic.Bool
	go func() {
		defer done.Store(true)
		work()
	}()
	for ; !done.Load(); time.Sleep(time.Millisecond) {
		peak = max(peak, live()-before)
	}
	return peak
}

// A budget of just the memory that a registration really takes must be too small for it.
func TestEstimatesCoverTheMemory(t *testing.T) {
	long.Search(t)
	const proto3 = `syntax="proto3";`
	name := strings.Repeat("n", 1000)
	fields := proto3 + numbered(100, "message M#{"+numbered(40, "string field_#=#;", "")+"}", "")
	parsed, err := Parse(Source{Type: Protobuf, Text: fields}, nil)
	require.NoError(t, err)
	descriptor, _ := parsed.Serialized()
	for format, texts := range map[Type]map[string]string{
		Protobuf: {
			"fields": fields, "descriptor": descriptor,
			"messages":   proto3 + numbered(4000, "message M#{}", ""),
			"maps":       proto3 + "package p;" + numbered(40, "message M#{"+numbered(40, "map<int32,M1> f#=#;", "")+"}", ""),
			"long names": proto3 + "message " + name + name + "{message A{}" + numbered(1000, "A f#=#;", "") + "}",
			"comments":   proto3 + strings.Repeat("//\n", 100_000),
			"string":     proto3 + `option go_package="` + strings.Repeat("\x01", 300_000) + `";`,
			"options":    proto3 + "option (confluent.file_meta)={rules:[" + numbered(3000, "{}", ",") + "]};",
		},
		Avro: {
			"fields":  `{"type":"record","name":"R","fields":[` + numbered(5000, `{"name":"f#","type":["null","int"]}`, ",") + "]}",
			"numbers": `{"type":"int","x":[` + numbered(40_000, "1", ",") + "]}",
			"aliases": `{"type":"fixed","size":1,"name":"` + name + `.F","aliases":[` + numbered(10_000, `"a#"`, ",") + "]}",
			"pairs":   "[" + numbered(300, `{"type":"fixed","size":#,"name":"n#.F"}`, ",") + "]",
		},
		JSON: {
			"properties":   `{"properties":{` + numbered(5000, `"p#":{"type":"string"}`, ",") + "}}",
			"subschemas":   `{"allOf":[` + numbered(20_000, "true", ",") + "]}",
			"dependencies": `{"dependencies":{` + numbered(3000, `"p#":[]`, ",") + "}}",
			"exponents":    `{"enum":[` + numbered(4000, "#e399", ",") + "]}",
			"addresses":    `{"$id":"http://a/` + name + `/","allOf":[` + numbered(3000, `{"$id":"#"}`, ",") + "]}",
		},
	} {
		for what, text := range texts {
			register := func(account *memory.Account) error {
				s, err := ParseWithin(account, Source{Type: format, Text: text}, nil)
				if err != nil {
					return err
				}
				runtime.KeepAlive([]any{s.Identity(), s.Validate(), Check(s, s), s.Text(false), s})
				return nil
			}
			peak := peakOf(func() { assert.NoError(t, register(nil), what) })
			assert.ErrorIs(t, memory.NewBudget(peak).Do(t.Context(), register), memory.ErrExceeded, "%s with many %s takes %d bytes", format, what, peak)
		}
	}
}
