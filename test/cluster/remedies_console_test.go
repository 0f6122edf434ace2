package cluster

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
)

func TestRemediesForTheConsole(t *testing.T) {
	followInTurn(t, showMetricsOfASecuredNode, giveTheConsoleARegistry, checkAnUnacknowledgedRecord, correctRequestsToTheConsole,
		nameTheContentType, openTheConsoleOfABroker)
}

// localhostListener has a loopback address, which the in-memory network lacks.
type localhostListener struct{ net.Listener }

func (localhostListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv6loopback, Port: 9644} }

func (n *clusterNode) restartWithLocalConsole(settings ...string) {
	const local = "localhost:9644"

	require.NoError(n.c, n.stop())
	o, err := n.options(append(settings, "http.listener="+local, "http.console.access=write", "http.console.listener.name=PLAINTEXT")...)
	require.NoError(n.c, err)
	listen := o.Listen
	o.Listen = func(network, address string) (net.Listener, error) {
		l, err := listen(network, address)
		if address == local {
			l = localhostListener{l}
		}
		return l, err
	}
	n.node, err = node.Start(n.c.Context(), o)
	require.NoError(n.c, err)
	n.c.awaitInSync()
}

func showMetricsOfASecuredNode(s *story) {
	n, v := s.nodes[1], s.asWorld().visitor()
	n.restart("http.listener=" + consoleAddress)
	require.Contains(s, v.ask(http.StatusForbidden, "metrics", ""), "set http.auth.username and http.auth.password, or bind http.listener to localhost")
	n.restart("http.listener="+consoleAddress, "http.auth.username=u", "http.auth.password=p")
	require.Contains(s, v.ask(http.StatusUnauthorized, "metrics", ""), "log in with http.auth.username and http.auth.password")
	resp, err := v.http.Get("http://u:p@" + consoleAddress + "/metrics")
	require.NoError(s, err)
	require.NoError(s, resp.Body.Close())
	require.Equal(s, http.StatusOK, resp.StatusCode)

	n.restartWithLocalConsole()
	s.terminal().typeIn(typedLine{"kafka-jmx", 1, "read /metrics on its http.listener"})
	require.Contains(s, v.ask(http.StatusOK, "metrics", ""), "kbroker_")
}

func giveTheConsoleARegistry(s *story) {
	n, v := s.nodes[1], s.asWorld().visitor()
	n.restartWithLocalConsole("schema.registry.listener=")
	require.Contains(s, v.ask(http.StatusNotFound, "api/schemas", ""), "set schema.registry.listener or http.console.schema.registry.url")
	s.nodes[2].registry().register("events-value", 2)
	for _, settings := range [][]string{{"schema.registry.listener=", "http.console.schema.registry.url=http://" + hostOf(2) + ":8081"}, nil} {
		n.restartWithLocalConsole(settings...)
		time.Sleep(3 * time.Second)
		require.Contains(s, v.ask(http.StatusOK, "api/schemas", ""), `"events-value"`)
	}
}

// The leader has the record but no follower, so either outcome is possible.
func checkAnUnacknowledgedRecord(s *story) {
	const produce, record = "api/topic/produce?name=plain", `{"key":"aw==","value":"dg=="}`

	v := s.asWorld().visitor()
	s.mustRun("reassign start plain:0=1,2,3")
	s.mustRun("leader elect plain")
	s.net.Cut(hostOf(2), hostOf(1))
	s.net.Cut(hostOf(3), hostOf(1))
	require.Contains(s, v.ask(http.StatusGatewayTimeout, produce, record), "check the topic before you send it again")
	s.net.HealAll()
	s.awaitInSync()
	time.Sleep(time.Second)
	if strings.Contains(v.ask(http.StatusOK, "api/records?name=plain", ""), `"records":[]`) {
		v.ask(http.StatusOK, produce, record)
	}
	require.Len(s, s.committedRecords("plain"), 1)
}

func correctRequestsToTheConsole(s *story) {
	const search, erase = "api/records?name=state&match=regex&text=", "api/topic/erase?name=state"

	v := s.asWorld().visitor()
	require.Contains(s, v.ask(http.StatusBadRequest, search+strings.Repeat("a{0,1000}", 20)+"last", ""), "lower the counts of its repetitions")
	require.Contains(s, v.ask(http.StatusOK, search+strings.Repeat("a{0,2}", 20)+"last", ""), `"last"`)

	var refusal string
	for attempt := 0; !strings.Contains(refusal, "an audit is running on this node: wait for it"); attempt++ { // An audit takes only a moment.
		require.Less(s, attempt, 100, "%s", refusal)
		refusal = v.post(consoleAddress+"/api/audit/start", "application/json", "{}")
	}
	s.follow(refusal, "audit", "all replicas agree")
	s.await("the audit", func() bool { return !strings.Contains(v.ask(http.StatusOK, "api/audit", ""), "running") })
	v.ask(http.StatusOK, "api/audit/start?name=state", "{}")

	s.appendRecords("state", "alice="+markedValue)
	require.Contains(s, v.ask(http.StatusBadRequest, erase, `{"key":"alice"}`), "type the name state to confirm")
	require.Contains(s, v.ask(http.StatusBadRequest, erase, `{"key":"alice ","confirm":"state"}`), "correct the spelling, or write the key in hexadecimal")
	eraseKey := func(key string) {
		answer := struct{ Progress json.RawMessage }{json.RawMessage("null")}
		s.await("the erasure", func() bool {
			time.Sleep(5 * time.Second)
			body := fmt.Sprintf(`{%s,"confirm":"state","progress":%s}`, key, answer.Progress)
			require.NoError(s, json.Unmarshal([]byte(v.ask(http.StatusOK, erase, body)), &answer))
			return strings.Contains(string(answer.Progress), `"erased":true`)
		})
	}
	eraseKey(`"key":"616c69636520","format":"hex"`)
	s.expectCommand(0, "key get state alice", markedValue)
	eraseKey(`"key":"alice"`)
	require.Empty(s, s.placesOfMarked())
}

// post returns the answer, whatever its status.
func (v *visitor) post(target, contentType, body string) string {
	resp, err := v.http.Post("http://"+target, contentType, strings.NewReader(body))
	require.NoError(v, err)
	answer, err := io.ReadAll(resp.Body)
	require.NoError(v, errors.Join(err, resp.Body.Close()))
	return string(answer)
}

// The wrong type is the default of curl.
func nameTheContentType(s *story) {
	v := s.asWorld().visitor()
	for _, c := range []struct{ target, body, proof string }{
		{consoleAddress + "/api/topic/create?name=typed", "{}", "topic describe typed"},
		{hostOf(1) + ":8081/subjects/typed/versions", schemaRequest(1), "schema show typed"},
	} {
		require.Contains(s, v.post(c.target, "application/x-www-form-urlencoded", c.body), "Content-Type: application/json")
		s.expectCommand(1, c.proof)
		v.post(c.target, "application/json", c.body)
		time.Sleep(time.Second)
		s.mustRun(c.proof)
	}
}

func openTheConsoleOfABroker(s *story) {
	s.makeDynamic()
	s.useBootstrapServer()
	n, v := &clusterNode{c: s.cluster, id: 4, roles: controllerOnly, disk: memfs.New()}, s.asWorld().visitor()
	require.NoError(s, n.start("http.listener="+hostOf(4)+":9644", "http.auth.username=u", "http.auth.password=p"))
	answer := v.post("u:p@"+hostOf(4)+":9644/api/login", "application/json", "{}")
	require.NoError(s, n.stop())
	require.Contains(s, answer, "open the console of a broker")
	require.Contains(s, v.ask(http.StatusOK, "api/records?name=state", ""), `"k0"`)
}

// Lookups in the tier take all turns while the store is away.
func TestRemedyForABusyConsole(t *testing.T) {
	const lookUp, key = "api/topic/key?name=state", `{"key":"k0"}`

	followInTurn(t, func(s *story) {
		v, answers := s.asWorld().visitor(), make([]string, 40)
		s.crashAll() // It empties the caches.
		s.nodes[1].restartWithLocalConsole()
		s.setStoreAway(true)
		var visitors sync.WaitGroup
		for i := range answers {
			visitors.Go(func() { answers[i] = v.post(consoleAddress+"/"+lookUp, "application/json", key) })
		}
		visitors.Wait()
		require.Contains(s, fmt.Sprint(answers), "the console is busy: try again")
		s.setStoreAway(false)
		s.mustRun("health --wait 2m")
		require.Contains(s, v.ask(http.StatusOK, lookUp, key), `"k0"`)
	})
}
