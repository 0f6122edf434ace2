package remedies

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/node"
	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestRemediesForTheConsole(t *testing.T) {
	harness.FollowInTurn(t, showMetricsOfASecuredNode, giveTheConsoleARegistry, checkAnUnacknowledgedRecord, correctRequestsToTheConsole,
		nameTheContentType, openTheConsoleOfABroker)
}

// localhostListener has a loopback address, which the in-memory network lacks.
type localhostListener struct{ net.Listener }

func (localhostListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv6loopback, Port: 9644} }

// consoleLogin adds the login of restartWithLocalConsole to the requests for that console.
type consoleLogin struct{ http.RoundTripper }

func (c consoleLogin) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host == harness.ConsoleAddress {
		r = r.Clone(r.Context())
		r.SetBasicAuth("u", "p")
	}
	return c.RoundTripper.RoundTrip(r)
}

func loggedIn(v *harness.Visitor) *harness.Visitor {
	v.HTTP.Transport = consoleLogin{v.HTTP.Transport}
	return v
}

func restartWithLocalConsole(n *harness.Node, settings ...string) {
	const local = "localhost:9644"

	require.NoError(n.Cluster, n.Stop())
	o, err := n.Options(append([]string{"http.listener=" + local, "http.console.access=write", "http.console.listener.name=PLAINTEXT",
		"http.auth.username=u", "http.auth.password=p"}, settings...)...)
	require.NoError(n.Cluster, err)
	listen := o.Listen
	o.Listen = func(network, address string) (net.Listener, error) {
		l, err := listen(network, address)
		if address == local {
			l = localhostListener{l}
		}
		return l, err
	}
	n.Node, err = node.Start(n.Cluster.Context(), o)
	require.NoError(n.Cluster, err)
	n.Cluster.AwaitInSync()
}

func showMetricsOfASecuredNode(s *harness.Story) {
	n, v := s.Nodes[1], asWorld(s).Visitor()
	n.Restart("http.listener=" + harness.ConsoleAddress)
	require.Contains(s, v.Ask(http.StatusForbidden, "metrics", ""), "set http.auth.username and http.auth.password")
	restartWithLocalConsole(n, "http.auth.username=", "http.auth.password=")
	require.Contains(s, v.Ask(http.StatusForbidden, "metrics", ""), "set http.auth.username and http.auth.password")
	restartWithLocalConsole(n)
	require.Contains(s, v.Ask(http.StatusUnauthorized, "metrics", ""), "log in with http.auth.username and http.auth.password")
	s.Terminal().TypeIn(harness.TypedLine{Line: "kafka-jmx", Code: 1, Says: "read /metrics on its http.listener"})
	require.Contains(s, loggedIn(v).Ask(http.StatusOK, "metrics", ""), "kbroker_")
}

func giveTheConsoleARegistry(s *harness.Story) {
	n, v := s.Nodes[1], loggedIn(asWorld(s).Visitor())
	restartWithLocalConsole(n, "schema.registry.listener=")
	require.Contains(s, v.Ask(http.StatusNotFound, "api/schemas", ""), "set schema.registry.listener or http.console.schema.registry.url")
	s.Nodes[2].Registry().Register("events-value", 2)
	for _, settings := range [][]string{{"schema.registry.listener=", "http.console.schema.registry.url=http://" + harness.HostOf(2) + ":8081"}, nil} {
		restartWithLocalConsole(n, settings...)
		time.Sleep(3 * time.Second)
		require.Contains(s, v.Ask(http.StatusOK, "api/schemas", ""), `"events-value"`)
	}
}

// The leader has the record but no follower, so either outcome is possible.
func checkAnUnacknowledgedRecord(s *harness.Story) {
	const produce, record = "api/topic/produce?name=plain", `{"key":"aw==","value":"dg=="}`

	v := loggedIn(asWorld(s).Visitor())
	s.MustRun("reassign start plain:0=1,2,3")
	s.MustRun("leader elect plain")
	s.Net.Cut(harness.HostOf(2), harness.HostOf(1))
	s.Net.Cut(harness.HostOf(3), harness.HostOf(1))
	require.Contains(s, v.Ask(http.StatusGatewayTimeout, produce, record), "check the topic before you send it again")
	s.Net.HealAll()
	s.AwaitInSync()
	time.Sleep(time.Second)
	if strings.Contains(v.Ask(http.StatusOK, "api/records?name=plain", ""), `"records":[]`) {
		v.Ask(http.StatusOK, produce, record)
	}
	require.Len(s, s.CommittedRecords("plain"), 1)
}

func correctRequestsToTheConsole(s *harness.Story) {
	const search, erase = "api/records?name=state&match=regex&text=", "api/topic/erase?name=state"

	v := loggedIn(asWorld(s).Visitor())
	require.Contains(s, v.Ask(http.StatusBadRequest, search+strings.Repeat("a{0,1000}", 20)+"last", ""), "lower the counts of its repetitions")
	require.Contains(s, v.Ask(http.StatusOK, search+strings.Repeat("a{0,2}", 20)+"last", ""), `"last"`)

	var refusal string
	for attempt := 0; !strings.Contains(refusal, "an audit is running on this node: wait for it"); attempt++ { // An audit takes only a moment.
		require.Less(s, attempt, 100, "%s", refusal)
		refusal = post(v, harness.ConsoleAddress+"/api/audit/start", "application/json", "{}")
	}
	s.Follow(refusal, "audit", "all replicas agree")
	s.Await("the audit", func() bool { return !strings.Contains(v.Ask(http.StatusOK, "api/audit", ""), "running") })
	v.Ask(http.StatusOK, "api/audit/start?name=state", "{}")

	s.AppendRecords("state", "alice="+harness.MarkedValue)
	require.Contains(s, v.Ask(http.StatusBadRequest, erase, `{"key":"alice"}`), "type the name state to confirm")
	require.Contains(s, v.Ask(http.StatusBadRequest, erase, `{"key":"alice ","confirm":"state"}`), "correct the spelling, or write the key in hexadecimal")
	eraseKey := func(key string) {
		answer := struct{ Progress json.RawMessage }{json.RawMessage("null")}
		s.Await("the erasure", func() bool {
			time.Sleep(5 * time.Second)
			body := fmt.Sprintf(`{%s,"confirm":"state","progress":%s}`, key, answer.Progress)
			require.NoError(s, json.Unmarshal([]byte(v.Ask(http.StatusOK, erase, body)), &answer))
			return strings.Contains(string(answer.Progress), `"erased":true`)
		})
	}
	eraseKey(`"key":"616c69636520","format":"hex"`)
	s.ExpectCommand(0, "key get state alice", harness.MarkedValue)
	eraseKey(`"key":"alice"`)
	require.Empty(s, s.PlacesOfMarked())
}

// post returns the answer, whatever its status.
func post(v *harness.Visitor, target, contentType, body string) string {
	resp, err := v.HTTP.Post("http://"+target, contentType, strings.NewReader(body))
	require.NoError(v, err)
	answer, err := io.ReadAll(resp.Body)
	require.NoError(v, errors.Join(err, resp.Body.Close()))
	return string(answer)
}

// The wrong type is the default of curl.
func nameTheContentType(s *harness.Story) {
	v := loggedIn(asWorld(s).Visitor())
	for _, c := range []struct{ target, body, proof string }{
		{harness.ConsoleAddress + "/api/topic/create?name=typed", "{}", "topic describe typed"},
		{harness.HostOf(1) + ":8081/subjects/typed/versions", harness.SchemaRequest(1), "schema show typed"},
	} {
		require.Contains(s, post(v, c.target, "application/x-www-form-urlencoded", c.body), "Content-Type: application/json")
		s.ExpectCommand(1, c.proof)
		post(v, c.target, "application/json", c.body)
		time.Sleep(time.Second)
		s.MustRun(c.proof)
	}
}

func openTheConsoleOfABroker(s *harness.Story) {
	s.MakeDynamic()
	s.UseBootstrapServer()
	n, v := &harness.Node{Cluster: s.Cluster, ID: 4, Roles: harness.ControllerOnly, Disk: memfs.New()}, loggedIn(asWorld(s).Visitor())
	require.NoError(s, n.Start("http.listener="+harness.HostOf(4)+":9644", "http.auth.username=u", "http.auth.password=p"))
	answer := post(v, "u:p@"+harness.HostOf(4)+":9644/api/login", "application/json", "{}")
	require.NoError(s, n.Stop())
	require.Contains(s, answer, "open the console of a broker")
	require.Contains(s, v.Ask(http.StatusOK, "api/records?name=state", ""), `"k0"`)
}

// Lookups in the tier take all turns while the store is away.
func TestRemedyForABusyConsole(t *testing.T) {
	const lookUp, key = "api/topic/key?name=state", `{"key":"k0"}`

	harness.FollowInTurn(t, func(s *harness.Story) {
		v, answers := loggedIn(asWorld(s).Visitor()), make([]string, 40)
		s.CrashAll() // It empties the caches.
		restartWithLocalConsole(s.Nodes[1])
		s.SetStoreAway(true)
		var visitors sync.WaitGroup
		for i := range answers {
			visitors.Go(func() { answers[i] = post(v, harness.ConsoleAddress+"/"+lookUp, "application/json", key) })
		}
		visitors.Wait()
		require.Contains(s, fmt.Sprint(answers), "the console is busy: try again")
		s.SetStoreAway(false)
		s.MustRun("health --wait 2m")
		require.Contains(s, v.Ask(http.StatusOK, lookUp, key), `"k0"`)
	})
}
