package rest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/schema/registry"
	"github.com/kbroker/kbroker/internal/schema/state"
)

// memory is a Backend whose log is a slice.
type memory struct {
	builder *state.Builder
	current *state.State
	// written holds the records since it was last emptied.
	written []state.Record
	highest map[string]int32
	// grants are of the form PERMISSION:topic. Nil allows everything.
	grants  []string
	openIDs bool
}

func newMemory() *memory {
	m := &memory{builder: state.NewBuilder(), highest: map[string]int32{}}
	m.append()
	return m
}

func (m *memory) append(records ...state.Record) {
	for _, r := range records {
		m.builder.Apply(r)
	}
	m.current, m.written = m.builder.State(), append(m.written, records...)
}

func (m *memory) view() state.View {
	return state.View{State: m.current, OpenIDs: m.openIDs, Access: func(p state.Permission, topic string, _ bool) bool {
		return m.grants == nil || slices.Contains(m.grants, string(p)+":"+topic)
	}}
}

func (m *memory) Loaded() *state.State { return m.current }

func (m *memory) Read(_ context.Context, _ identity.Caller, _ registry.Freshness, fn func(state.View) error) error {
	return fn(m.view())
}

func (*memory) Compute(_ context.Context, fn func() error) error { return fn() }

func (m *memory) Change(ctx context.Context, _ identity.Caller, c *state.Change) (state.Result, error) {
	plan, err := m.view().Decide(ctx, c)
	if err != nil {
		return state.Result{}, err
	}
	m.highest[plan.Context] = max(m.highest[plan.Context], plan.UsedID)
	if plan.NeedsID() {
		m.highest[plan.Context]++
	}
	records, result := plan.Finish(m.highest[plan.Context])
	m.append(records...)
	return result, nil
}

func openServer(m *memory) *Server {
	return New(Options{Backend: func() Backend { return m }, Policy: Policy{anonymous: true}})
}

// quotedSchema matches a schema between backquotes, which stands for its text as a JSON string.
var quotedSchema = regexp.MustCompile("`[^`]*`")

// TestAPI runs scripts. Each line of "http" is a method, a path and a body; "as" limits the permissions and "records" also shows what is
// written. Each line of "append" is a key and a value from another registry.
func TestAPI(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		m := newMemory()
		server := openServer(m)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var out strings.Builder
			m.grants, m.openIDs = nil, d.HasArg("open-ids")
			d.MaybeScanArgs(t, "as", &m.grants)
			for line := range strings.Lines(d.Input) {
				first, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
				if d.Cmd == "append" {
					r := state.Record{Key: []byte(first), Value: []byte(quoteSchemas(rest))}
					m.append(r)
					continue
				}
				m.written = nil
				target, body, _ := strings.Cut(rest, " ")
				w := httptest.NewRecorder()
				server.ServeHTTP(w, httptest.NewRequest(first, target, strings.NewReader(quoteSchemas(body))))
				fmt.Fprintln(&out, strings.TrimSpace(fmt.Sprint(w.Code, " ", w.Body)))
				for i := 0; d.HasArg("records") && i < len(m.written); i++ {
					fmt.Fprintf(&out, "    %s %s\n", m.written[i].Key, cmp.Or(string(m.written[i].Value), "tombstone"))
				}
			}
			if d.Cmd == "append" {
				return strings.TrimSpace(m.view().Conflicts().String() + "\n" + m.current.Unreadable().String())
			}
			return out.String()
		})
	})
}

func quoteSchemas(body string) string {
	return quotedSchema.ReplaceAllStringFunc(body, func(quoted string) string {
		encoded, _ := state.Marshal(strings.Trim(quoted, "`"))
		return string(encoded)
	})
}

func TestBodiesAreBounded(t *testing.T) {
	server := openServer(newMemory())
	post := func(contentType string, length int64, body string) *httptest.ResponseRecorder {
		r, w := httptest.NewRequest(http.MethodPost, "/subjects/s/versions", strings.NewReader(body)), httptest.NewRecorder()
		r.Header.Set("Content-Type", contentType)
		r.ContentLength = length
		server.ServeHTTP(w, r)
		return w
	}
	const small = `{"schema":"\"int\""}`
	require.Contains(t, post("application/json", maxBodyBytes+1, small).Body.String(), "42209")
	require.Contains(t, post("application/json", -1, `{"references":[`+strings.Repeat("{},", maxBodyTokens)).Body.String(), "42209")
	padding := strings.Repeat(" ", maxBodyBytes)
	for range bodyBudget/bodyCopies/maxBodyBytes + 1 { // each returns its share of the budget
		require.Contains(t, post("application/json", -1, small+padding).Body.String(), "42209")
	}
	require.Equal(t, http.StatusOK, post("application/vnd.schemaregistry.v1+json", -1, "\ufeff"+small+padding[:smallBody]).Code)
	require.Equal(t, http.StatusUnsupportedMediaType, post("text/plain", -1, small).Code)
}

func TestLongTextsArriveWhole(t *testing.T) {
	sent := schemaBody{Subject: "~", Schema: strings.Repeat("~€\"\n<", smallBody), Deleted: true}
	var out bytes.Buffer
	require.NoError(t, writeBody(&out, new(sent)))
	var received schemaBody
	require.NoError(t, json.Unmarshal(out.Bytes(), &received))
	require.Equal(t, sent, received)
}
