package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/cli/command"
)

// fake starts a cluster of one broker on a port of the system's choice.
func fake(t *testing.T, opts ...kfake.Opt) *kfake.Cluster {
	t.Helper()
	c, err := kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(1)}, opts...)...)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// shell runs commands against one address.
type shell struct {
	t         *testing.T
	bootstrap string
	client    []kgo.Opt
	env       command.Environment
}

func shellFor(t *testing.T, c *kfake.Cluster) *shell {
	return &shell{t: t, bootstrap: strings.Join(c.ListenAddrs(), ",")}
}

type result struct {
	out, err string
	code     int
}

func (s *shell) runIn(ctx context.Context, in string, args ...string) result {
	s.t.Helper()
	var out, errs bytes.Buffer
	root := &cobra.Command{Use: "kbroker", RunE: func(*cobra.Command, []string) error { return nil }}
	AddTo(root, command.Options{
		In: strings.NewReader(in), Out: &out, Err: &errs, Client: s.client, Env: s.env,
		Version: command.Version{Version: "1.2.3", Go: "go1.26", System: "linux/amd64", Commit: "abc"},
	})
	root.SetOut(&out)
	root.SetErr(&errs)
	if s.bootstrap != "" && args[0] != "version" {
		args = append(args, "--bootstrap", s.bootstrap)
	}
	root.SetArgs(args)
	code := command.Report(&errs, root.ExecuteContext(ctx))
	return result{out.String(), errs.String(), code}
}

func (s *shell) run(args ...string) result {
	s.t.Helper()
	return s.runIn(s.t.Context(), "", args...)
}

// ok runs a command that must succeed and returns its output.
func (s *shell) ok(args ...string) string {
	s.t.Helper()
	r := s.run(args...)
	require.Zero(s.t, r.code, "%v: %s", args, r.err)
	return r.out
}

// json runs a command that must succeed and reads its output.
func (s *shell) json(into any, args ...string) {
	s.t.Helper()
	require.NoError(s.t, json.Unmarshal([]byte(s.ok(append(args, "--json")...)), into))
}

func (s *shell) fill(topic string, lines ...string) {
	s.t.Helper()
	r := s.runIn(s.t.Context(), strings.Join(lines, "\n"), "produce", topic)
	require.Zero(s.t, r.code, r.err)
}

func TestVersion(t *testing.T) {
	s := &shell{t: t}
	require.Equal(t, "kbroker 1.2.3 commit abc (go1.26, linux/amd64)\n", s.ok("version"))
	require.Equal(t, "kbroker version 1.2.3 commit abc (go1.26, linux/amd64)\n", s.ok("--version"))
	var v command.Version
	s.json(&v, "version")
	require.Equal(t, "1.2.3", v.Version)
	require.NotEmpty(t, command.BuildVersion("").Go)
	require.Equal(t, "9.9", command.BuildVersion("9.9").Version)
}

func TestWrongUsage(t *testing.T) {
	s := &shell{t: t}
	for _, tc := range []struct{ args, want string }{
		{"topic create", "want the names of the topics, got 0 arguments (see kbroker topic create --help)"},
		{"topic crate x", `unknown command "crate"; there are create, list, describe, alter, delete`},
		{"topic list --intern", "unknown flag: --intern (see kbroker topic list --help)"},
		{"topic create x --partitions many", `--partitions "many": want a whole number`},
		{"topic create x --config retention", `--config "retention" is not of the form key=value`},
		{"topic alter x", "nothing to do: want --partitions, --config or --delete-config"},
		{"produce x --acks 2", `--acks "2": want all, 1 or 0`},
		{"produce x --compression rar", `--compression "rar"`},
		{"produce x --header y", `--header "y" is not of the form key=value`},
		{"produce x --partition -2", "--partition -2: want 0 or more, or -1 for a choice by key"},
		{"produce", "want the name of a topic"},
		{"consume x --format xml", `--format "xml": want value, text or json`},
		{"consume x --isolation none", `--isolation "none"`},
		{"consume x --offset soon", `--offset "soon": want earliest, latest, a number, or -N`},
		{"consume x --group g --offset 5", "--group goes on where the group is"},
		{"consume x --group g --partition 0", "--group goes on where the group is"},
		{"consume x --from-beginning --offset 5", "contradict each other"},
		{"consume x --count -1", "--count -1"},
		{"group reset g --topic t", "want one of --to-earliest"},
		{"group reset g --topic t --to-earliest --to-latest", "want one of --to-earliest"},
		{"group reset g --to-earliest", "want --topic or --all-topics"},
		{"group reset g --to-earliest --topic t --all-topics", "want --topic or --all-topics"},
		{"group reset g --topic t:x --to-earliest", `"x" is no partition`},
		{"group reset g --topic t --to-offset -5", "--to-offset -5: want 0 or more"},
		{"group reset g --topic t --shift-by 9223372036854775807", "is too far"},
		{"group reset g --topic t --to-datetime yesterday", `--to-datetime "yesterday": want a time such as`},
		{"config describe topic", "want topic NAME, broker ID, broker default, group NAME, client-metrics NAME or broker-logger ID"},
		{"config describe planet earth", `"planet" is no kind of resource`},
		{"config alter broker x --set a=b", `"x" is no broker id`},
		{"config alter topic x", "nothing to do"},
		{"config alter topic x --append y", `--append "y" is not of the form key=value`},
		{"frobnicate", `unknown command "frobnicate"; there are acl, apply, audit,`},
		{"config/server.properties", "a configuration file is named with --config: kbroker --config config/server.properties"},
		{"--frobnicate", "unknown flag: --frobnicate (see kbroker --help)"},
		{"topic list --bootstrap ,", "--bootstrap is empty"},
		{"topic list --timeout 0s", "--timeout 0s: want a time such as 30s"},
	} {
		r := s.run(strings.Fields(tc.args)...)
		require.Equal(t, command.ExitUsage, r.code, "%s: %s", tc.args, r.err)
		require.Contains(t, r.err, "kbroker: ", tc.args)
		require.Contains(t, r.err, tc.want, tc.args)
		require.Empty(t, r.out, tc.args)
	}
}

func TestGroupsOfCommandsShowTheirHelp(t *testing.T) {
	s := &shell{t: t}
	for _, name := range []string{"topic", "group", "config"} {
		require.Contains(t, s.ok(name), "Available Commands")
	}
}

// nobody is an address without a listener. The kernel never assigns this port.
const nobody = "127.0.0.1:1"

func TestUnreachableBootstrap(t *testing.T) {
	r := (&shell{t: t, bootstrap: nobody}).run("topic", "list")
	require.Equal(t, command.ExitFailed, r.code)
	require.Contains(t, r.err, "no broker answers at "+nobody)
	require.Contains(t, r.err, "connection refused")
	require.Contains(t, r.err, "start one with `kbroker`")
	require.Contains(t, r.err, "if one is still starting, `kbroker ready` on its machine says why")
}

func TestSomethingElseAnswers(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	served := make(chan struct{})
	go func() {
		defer close(served)
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			_, _ = conn.Write([]byte("HTTP/1.1 400 Bad Request\r\n\r\n"))
			_ = conn.Close()
		}
	}()
	t.Cleanup(func() { _ = ln.Close(); <-served })
	r := (&shell{t: t, bootstrap: ln.Addr().String()}).run("topic", "list")
	require.Equal(t, command.ExitFailed, r.code)
	require.Contains(t, r.err, "does not speak Kafka's protocol")
}

func TestUnknownHost(t *testing.T) {
	dns := &net.DNSError{Err: "no such host", Name: "nowhere.invalid", IsNotFound: true}
	s := &shell{t: t, bootstrap: "nowhere.invalid", client: []kgo.Opt{
		kgo.Dialer(func(context.Context, string, string) (net.Conn, error) { return nil, dns }),
	}}
	r := s.run("topic", "list")
	require.Equal(t, command.ExitFailed, r.code)
	require.Contains(t, r.err, "the host of nowhere.invalid:9092 is not known")
}

// Users of Kafka's tools type --bootstrap-server.
func TestBootstrapServerIsTheSameFlag(t *testing.T) {
	r := (&shell{t: t}).run("topic", "list", "--bootstrap-server", " , ")
	require.Equal(t, command.ExitUsage, r.code)
	require.Contains(t, r.err, "--bootstrap is empty")
}

func TestCancelledCommandIsSilent(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	r := shellFor(t, fake(t)).runIn(ctx, "", "topic", "list")
	require.Empty(t, r.err)
	require.Equal(t, command.ExitFailed, r.code)
}

func waitLimit(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	t.Cleanup(cancel)
	return ctx
}
