package rest

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/admin/schemas"
	"github.com/kbroker/kbroker/internal/schema/state"
)

// copySide is a registry that a copy reads or writes.
type copySide struct {
	*testing.T
	backend *memory
	server  *Server
	// changesLeft counts down to a change that does not arrive.
	changesLeft int
}

func newCopySide(t *testing.T, script string) *copySide {
	s := &copySide{T: t, backend: newMemory(), changesLeft: -1}
	s.server = openServer(s.backend)
	s.run(script)
	return s
}

// run returns the answers to lines of requests, which must succeed.
func (s *copySide) run(script string) (answers string) {
	for line := range strings.Lines(script) {
		words, w := append(strings.Fields(line), ""), httptest.NewRecorder()
		s.server.ServeHTTP(w, httptest.NewRequest(words[0], words[1], strings.NewReader(words[2])))
		require.Equal(s, http.StatusOK, w.Code, "%s: %s", line, w.Body)
		answers += w.Body.String() + "\n"
	}
	return answers
}

func (s *copySide) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodGet {
		if s.changesLeft--; s.changesLeft == -1 {
			return nil, io.ErrUnexpectedEOF
		}
	}
	return s.server.TransportAs(CallerAt("")).RoundTrip(r)
}

func (s *copySide) copyFrom(from *copySide, o schemas.CopyOptions) (schemas.CopyReport, error) {
	client := func(side *copySide) *schemas.Client {
		c, err := schemas.New(schemas.Options{URLs: []*url.URL{{Scheme: "http", Host: "localhost"}}, Transport: side})
		require.NoError(s, err)
		return c
	}
	o.Timeout, s.backend.written = time.Minute, nil
	return client(s).Copy(s.Context(), client(from), o)
}

const copiedRegistry = `POST /subjects/z%2Funit/versions {"schema":"{\"type\":\"fixed\",\"name\":\"U\",\"size\":1}"}
	POST /subjects/a/versions {"schema":"[\"U\"]","references":[{"name":"U","subject":"z/unit","version":1}]}
	POST /subjects/b/versions {"schema":"\"int\""}
	POST /subjects/b/versions {"schema":"\"long\"","metadata":{"properties":{"owner":"x"}}}
	POST /subjects/:.test:b/versions {"schemaType":"JSON","schema":"{}"}
	POST /subjects/gone/versions {"schema":"\"bytes\""}
	DELETE /subjects/gone
	DELETE /subjects/gone?permanent=true
	DELETE /subjects/a
	DELETE /subjects/z%2Funit
	DELETE /subjects/b/versions/1
	PUT /config {"compatibility":"FULL"}
	PUT /config/b {"compatibility":"NONE","normalize":true}
	PUT /config/:.test: {"compatibilityPolicy":"LENIENT"}
	PUT /mode/b {"mode":"READONLY"}
	PUT /mode {"mode":"READONLY"}`

func TestCopyCanBeInterruptedAnywhereAndRepeated(t *testing.T) {
	const content = "GET /schemas?deleted=true&subjectPrefix=:*:\nGET /config\nGET /config/b\nGET /config/:.test:\nGET /mode/b"
	from := newCopySide(t, copiedRegistry)
	for changes, interrupted := 0, true; interrupted; changes++ {
		to := newCopySide(t, "")
		to.changesLeft = changes
		report, err := to.copyFrom(from, schemas.CopyOptions{})
		if interrupted, to.changesLeft = err != nil, -1; interrupted {
			report, err = to.copyFrom(from, schemas.CopyOptions{})
		}
		require.NoError(t, err)
		require.True(t, report.Verified, "after %d changes: %+v", changes, report)
		require.Equal(t, from.run(content), to.run(content))

		report, err = to.copyFrom(from, schemas.CopyOptions{})
		require.NoError(t, err)
		require.Equal(t, schemas.CopyReport{Subjects: 4, Versions: 5, Verified: true, Problems: []string{}, Warnings: []string{}}, report)
		require.Empty(t, to.backend.written)
		require.Contains(t, to.run(`POST /subjects/a/versions {"schema":"\"float\""}`), `"id":6`, "the source has used id 5")
	}
}

func TestCopyWritesNothingInADryRunOrAfterAConflict(t *testing.T) {
	from, to := newCopySide(t, copiedRegistry), newCopySide(t, "")
	report, err := to.copyFrom(from, schemas.CopyOptions{DryRun: true})
	require.NoError(t, err)
	require.Equal(t, []int{5, 3, 5}, []int{report.Imported, report.Deleted, report.Settings})
	require.Empty(t, to.backend.written)

	to.run(`POST /subjects/b/versions {"schema":"\"int\""}`)
	report, err = to.copyFrom(from, schemas.CopyOptions{})
	require.NoError(t, err)
	require.Equal(t, []string{
		"id 1 of z/unit@1 stands for another schema in the target, that of b@1",
		"b@1 has id 3 in the source, and id 1 in the target: delete it there permanently, and copy with --force",
	}, report.Problems)
	require.Empty(t, to.backend.written)
}

func TestCopyReportsWhatTheTargetRefuses(t *testing.T) {
	from, to := newCopySide(t, `POST /subjects/b/versions {"schema":"\"int\""}`), newCopySide(t, "")
	from.backend.append(
		state.Record{Key: []byte(`{"keytype":"SCHEMA","subject":"a","version":1}`), Value: []byte(`{"id":2,"schema":"{"}`)},
		state.Record{Key: []byte(`{"keytype":"CONFIG"}`), Value: []byte(`{"validateFields":true}`)})
	report, err := to.copyFrom(from, schemas.CopyOptions{})
	require.NoError(t, err)
	require.Equal(t, 1, report.Imported)
	require.Regexp(t, `^\[a@1: .*--force`, fmt.Sprint(report.Problems))
	report, err = to.copyFrom(from, schemas.CopyOptions{Force: true})
	require.NoError(t, err)
	require.True(t, report.Verified)
	require.Contains(t, fmt.Sprint(report.Warnings), "validateFields of the default context is not copied")
}

func TestCopyIsNotVerifiedIfTheLatestVersionsDiffer(t *testing.T) {
	const first = `POST /subjects/b/versions {"schema":"\"int\""}`
	from, to := newCopySide(t, first), newCopySide(t, first)
	to.run(`POST /subjects/b/versions {"schema":"\"long\""}`)
	from.backend.append(state.Record{
		Key: []byte(`{"keytype":"SCHEMA","subject":"b","version":3}`), Value: []byte(`{"id":3,"schema":"\"double\"","deleted":true}`),
	})
	report, err := to.copyFrom(from, schemas.CopyOptions{})
	require.NoError(t, err)
	require.False(t, report.Verified)
	require.Contains(t, fmt.Sprint(report.Problems), "only the target has b@2")
}
