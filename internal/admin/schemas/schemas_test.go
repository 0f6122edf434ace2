package schemas

import (
	"encoding/hex"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/kbroker/kbroker/internal/schema/format"
)

// world is a client of a registry in memory.
type world struct {
	*Client
	handler  http.Handler
	requests int
	// failure is the status of the next answers. -1 is no answer.
	failure, failures int
}

func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	w.requests++
	recorder := httptest.NewRecorder()
	switch w.failures--; {
	case w.failures < 0:
		w.handler.ServeHTTP(recorder, r)
	case w.failure < 0:
		return nil, io.ErrUnexpectedEOF
	default:
		http.Error(recorder, "<html>"+strings.Repeat("a proxy's page ", 1000), w.failure)
	}
	return recorder.Result(), nil
}

func newWorld(t *testing.T) *world {
	w := &world{handler: srfake.NewRegistry().Handler()}
	var err error
	w.Client, err = New(Options{URLs: []*url.URL{{Scheme: "http", Host: "registry", User: url.UserPassword("u", "hush")}}, Transport: w})
	require.NoError(t, err)
	return w
}

func (w *world) register(t *testing.T, subject string, src format.Source) Version {
	v, _, err := w.Register(t.Context(), subject, src, false)
	require.NoError(t, err)
	return v
}

func TestRecordsOfAllFormats(t *testing.T) {
	w := newWorld(t)
	w.register(t, "shop/city.proto", format.Source{Type: format.Protobuf, Text: `syntax = "proto3"; message City { string name = 1; }`})
	for i, c := range []struct {
		src                        format.Source
		message, document, payload string
	}{
		{format.Source{Type: format.Avro, Text: `"string"`}, "", `"12"`, "\x0412"},
		{format.Source{Type: format.JSON, Text: `{"required":["a"]}`}, "", `{"a":1.50}`, `{"a":1.50}`},
		{format.Source{
			Type: format.Protobuf, Text: `syntax = "proto3"; import "city.proto"; message A {} message B { City city = 1; }`,
			References: []format.Reference{{Name: "city.proto", Subject: "shop/city.proto", Version: Latest}},
		}, "B", `{"city":{"name":"x"}}`, "\x02\x02\n\x03\n\x01x"},
	} {
		v := w.register(t, fmt.Sprint("subject-", i), c.src)
		encoder, err := w.NewEncoder(t.Context(), v.Subject, Latest, c.message)
		require.NoError(t, err)
		data, err := encoder.Encode([]byte("\ufeff" + strings.Trim(c.document, `"`)))
		require.NoError(t, err)
		require.Equal(t, fmt.Sprintf("\x00\x00\x00\x00%c%s", v.ID, c.payload), string(data))
		_, err = encoder.Encode([]byte(`{"other":1}`))
		require.ErrorContains(t, err, "does not fit version 1 of "+v.Subject)
		_, err = encoder.Encode([]byte(" "))
		require.ErrorContains(t, err, "it is blank")

		decoder := w.NewDecoder(time.Minute, math.MaxInt)
		require.Equal(t, &Decoded{ID: v.ID, Type: c.src.Type, JSON: []byte(c.document)}, decoder.Decode(t.Context(), "t", Value, data, nil))

		guid, err := hex.DecodeString(strings.ReplaceAll(v.GUID, "-", ""))
		require.NoError(t, err)
		header := slices.Concat([]byte{1}, guid, encoder.prefix[5:])
		require.Equal(t, &Decoded{GUID: v.GUID, Type: c.src.Type, JSON: []byte(c.document)},
			decoder.Decode(t.Context(), "t", Value, data[len(encoder.prefix):], header))
	}
}

func TestWhatCannotBeDecodedHasAReason(t *testing.T) {
	w := newWorld(t)
	w.register(t, "t-value", format.Source{Type: format.Avro, Text: `"int"`})
	decoder := w.NewDecoder(time.Minute, 3)
	decode := func(part Part, data string) *Decoded {
		return decoder.Decode(t.Context(), "t", part, []byte(data), nil)
	}
	for _, plain := range []string{"", "text", "\x00\x00\x00\x01", "\x00\x00\x00\x00\x00\x00\x00\x07", "\x00\x00\x01\x9b\x00\x00\x00\x07"} {
		require.Nil(t, decode(Key, plain))
	}
	require.ErrorContains(t, decode(Value, "\x00\x00\x00\x00\x01").Err, "schema 1: the record ends")
	require.ErrorContains(t, decoder.Decode(t.Context(), "t", Value, []byte{2}, []byte{1, 2}).Err, "__value_schema_id")
	for id := range 3 {
		require.Equal(t, http.StatusNotFound, Status(decode(Value, fmt.Sprintf("\x00\x00\x00\x09%c", id)).Err))
	}
	require.ErrorContains(t, decode(Value, "\x00\x00\x00\x08\x00").Err, "too many")
	require.Equal(t, "1", string(decode(Value, "\x00\x00\x00\x00\x01\x02").JSON))
}

func TestFailuresOfTheRegistryPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.failure, w.failures = http.StatusServiceUnavailable, 3
		w.register(t, "t-value", format.Source{Type: format.Avro, Text: `"int"`})

		decoder := w.NewDecoder(time.Minute, math.MaxInt)
		decode := func(id byte) error {
			return decoder.Decode(t.Context(), "t", Value, []byte{0, 0, 0, 0, id, 2}, nil).Err
		}
		w.failure, w.failures, w.requests = -1, 1, 0
		require.ErrorContains(t, decode(1), "does not answer")
		require.NotContains(t, decode(2).Error(), "hush")
		require.Equal(t, 1, w.requests, "a registry that is down is not asked for every record")
		time.Sleep(retryAfter)
		require.NoError(t, decode(1))

		w.failure, w.failures = http.StatusNotFound, 1
		err := w.Ping(t.Context())
		require.ErrorContains(t, err, "not as a schema registry")
		require.Less(t, len(err.Error()), 400)
	})
}

func TestDiff(t *testing.T) {
	text := func(lines int, changed ...int) Version {
		v := Version{Type: format.Protobuf}
		for i := range lines {
			v.Text += fmt.Sprintln(i+1, slices.Contains(changed, i+1))
		}
		return v
	}
	require.Empty(t, diff(text(20), text(20)))
	require.Equal(t, []string{"@@ -17,4 +17,4 @@", " 17 false", " 18 false", " 19 false", "-20 false", "+20 true"}, diff(text(20), text(20, 20)))
	require.Len(t, diff(text(10_000), text(10_000, 5000)), 9)
	require.Len(t, diff(text(10_000), text(10_000, 1, 10_000)), 20_001)
}

func TestSplitVersion(t *testing.T) {
	for text, want := range map[string]string{"a": "a 0", "a@2": "a 2", ":.c:a@b@latest": ":.c:a@b -1", "a@b": "a@b 0"} {
		subject, version := SplitVersion(text)
		require.Equal(t, want, fmt.Sprintf("%s %d", subject, version))
	}
}
