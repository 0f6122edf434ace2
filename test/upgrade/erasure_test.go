//go:build upgrade

package upgrade

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

// leastPermissions has a user for each command, with the least that any release's manual or help has asked for on the topics. Each
// also has DESCRIBE on the cluster.
var leastPermissions = map[string][]string{
	"key-erase":     {"read", "write", "alter"},
	"key-verify":    {"read"},
	"record-erase":  {"read", "delete", "alter"},
	"record-verify": {"read", "alter"},
}

const plainLogin = "org.apache.kafka.common.security.plain.PlainLoginModule required"

// erasingNode runs one binary. Its listener USERS has the users of leastPermissions.
type erasingNode struct {
	*cluster
	requests int
}

func startErasingNode(t *testing.T, binary string) *erasingNode {
	users := plainLogin
	for user := range leastPermissions {
		users += fmt.Sprintf(` user_%s="secret"`, user)
	}
	options := kafka.Options{Binary: binary, Listeners: []string{"PLAINTEXT", "USERS"}, Config: map[string]string{
		"listener.security.protocol.map":             "PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
		"sasl.enabled.mechanisms":                    "PLAIN",
		"listener.name.users.plain.sasl.jaas.config": users + ";",
		"log.cleaner.backoff.ms":                     "100",
	}}
	c := newCluster(t, kit.Prepare(t, workspace, options, withAuthorizer...), binary)
	c.start(binary, c.Nodes()...)
	for user, operations := range leastPermissions {
		c.run("acl create --allow-principal User:%s --topic * --operation %s", user, strings.Join(operations, " --operation "))
		c.run("acl create --allow-principal User:%s --cluster --operation describe", user)
	}
	if hasLevel6(binary) {
		c.run("config alter broker default --set record.erasure.enable=true")
	}
	return &erasingNode{cluster: c}
}

func (c *cluster) fileWith(content string) string {
	path := filepath.Join(c.t.TempDir(), "file")
	require.NoError(c.t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// tryAsUser runs a command as the user who is named after it.
func (n *erasingNode) tryAsUser(format string, a ...any) (string, error) {
	args := kit.Words(format, a...)
	login := n.fileWith(fmt.Sprintf("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"+
		`sasl.jaas.config=%s username="%s-%s" password="secret";`, plainLogin, args[0], args[1]))
	return execute(n.t.Context(), n.founder, "", append(args, "--bootstrap", n.Nodes()[0].Listener("USERS"), "--command-config", login)...)
}

// erasureOutcome is what a script sees of a request, and what has really happened.
type erasureOutcome struct {
	exitCode int
	// warns is set if the receipt has warnings, or is incomplete.
	warns bool
	// stays is set if the person's data are still there, and harms if those of others are gone.
	stays, harms bool
	// unverified is set if the erasure has succeeded and its verification has not. err has the output of the one that has failed.
	unverified bool
	err        error
}

func (o erasureOutcome) isRightSuccess() bool { return o.err == nil && !o.stays && !o.harms }

func (o erasureOutcome) tellsUser() bool { return o.exitCode != 0 || o.warns }

func (o erasureOutcome) String() string {
	text := fmt.Sprint("exit ", o.exitCode)
	add := func(applies bool, words string) {
		if applies {
			text += ", " + words
		}
	}
	add(o.warns, "warning")
	add(o.stays, "data stay")
	add(o.harms, "others lose data")
	add(o.unverified, "verification fails")
	return text
}

// fill creates the topics of a request, and returns their names and how many values belong to others.
func (n *erasingNode) fill(r erasureRequest) (topics []string, others int) {
	n.requests++
	cl := n.client()
	defer cl.Close()
	create := func(name string, records []kgo.Record) {
		policy := "delete"
		if r.command == "key" && records[0].Key != nil {
			policy = "compact"
		}
		n.run("topic create %s --partitions 1 --config cleanup.policy=%s", name, policy)
		var batch []*kgo.Record
		for _, record := range records {
			record.Topic = name
			batch = append(batch, &record)
			others += strings.Count(string(record.Value), kept)
		}
		require.NoError(n.t, cl.ProduceSync(n.t.Context(), batch...).FirstErr())
		topics = append(topics, name)
	}
	create(fmt.Sprint("t", n.requests), r.records)
	if r.beside != nil {
		create(topics[0]+"-beside", r.beside)
	}
	return topics, others
}

// erase sends a request on new topics, and verifies its receipt. This tree must be able to verify a right one too.
func (n *erasingNode) erase(r erasureRequest) erasureOutcome {
	topics, others := n.fill(r)
	operate := func(line string) {
		if line != "" {
			n.run("%s", strings.ReplaceAll(line, "TOPIC", topics[0]))
		}
	}
	scope := topics[0]
	if len(topics) > 1 {
		scope = "--topics " + strings.Join(topics, "|")
	}
	selector := strings.ReplaceAll(r.selector, "FILE", n.fileWith(r.file))
	operate(r.before)
	receipt, err := n.tryAsUser("%s erase %s %s %s --yes --wait --json", r.command, scope, selector, r.flags)
	operate(r.after)

	var left string
	for _, name := range topics {
		left += strings.Join(values(n.read(name, true)), " ")
	}
	o := erasureOutcome{stays: strings.Contains(left, theirs), harms: strings.Count(left, kept) != others, err: err}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		o.exitCode = exit.ExitCode()
		assert.Contains(n.t, []int{2, 4}, o.exitCode, "%s: %v", r.name, err)
		return o
	}
	require.NoError(n.t, err)
	if n.founder == fourth.binary { // Its receipts have no warnings and no hash.
		return o
	}
	o.warns = receiptWarns(n.t, receipt)
	verify := fmt.Sprintf("%s verify %s %s", r.command, n.fileWith(receipt), selector)
	_, o.err = n.tryAsUser("%s", verify)
	o.unverified = o.err != nil
	served := n.founder == eighth.binary || n.founder == ninth.binary || n.founder == tenth.binary
	if o.isRightSuccess() && served && r.exception == "" {
		_, err := n.try(current, "%s", verify)
		assert.NoError(n.t, err, "%s: this tree does not verify the receipt", r.name)
	}
	return o
}

func receiptWarns(t *testing.T, text string) bool {
	type topic struct{ Warnings []string }
	var receipt struct {
		Complete bool
		Topics   []topic
	}
	require.NoError(t, json.Unmarshal([]byte(text), &receipt))
	return !receipt.Complete || slices.ContainsFunc(receipt.Topics, func(t topic) bool { return len(t.Warnings) > 0 })
}

// Each release answers one table of requests with its own broker and command line, and two rules hold (keys.Q10). What was a right
// success stays one. Where a release refused or warned and data really stay, this tree does so too, and --strict refuses.
func TestErasuresKeepTheRightAnswersOfEachRelease(t *testing.T) {
	requests := slices.Concat(erasureRequests, drawnErasures())
	now := make([]erasureOutcome, len(requests))
	strict := make([]erasureOutcome, len(requests))
	n := startErasingNode(t, current)
	for i, r := range requests {
		now[i] = n.erase(r)
		assert.False(t, now[i].harms, r.name)
		if r.want != "" {
			assert.Equal(t, r.want, now[i].String(), "%s: %v", r.name, now[i].err)
		}
		if now[i].stays {
			r.flags += " --strict"
			strict[i] = n.erase(r)
		}
	}
	n.stop(n.Nodes()...)
	for _, old := range releases[slices.Index(releases, fourth):] {
		t.Run(old.name, func(t *testing.T) {
			t.Parallel()
			n := startErasingNode(t, old.binary)
			rightSuccesses := 0
			for i, r := range requests {
				if old.level < r.level {
					continue
				}
				then := n.erase(r)
				change := fmt.Sprintf("%s: from (%s) to (%s)", r.name, then, now[i])
				if then.String() != now[i].String() {
					t.Log(change, r.exception)
				}
				if then.isRightSuccess() && r.exception == "" {
					rightSuccesses++
					assert.True(t, now[i].isRightSuccess(), "%s: %v", change, now[i].err)
				}
				if then.tellsUser() && now[i].stays {
					assert.True(t, now[i].tellsUser(), change)
					assert.Equal(t, 2, strict[i].exitCode, "%s, with --strict", r.name)
					assert.ErrorContains(t, strict[i].err, "nothing was erased", r.name)
				}
			}
			t.Logf("%d requests were right successes", rightSuccesses)
			assert.Positive(t, rightSuccesses)
		})
	}
}

func TestErasuresOf600000PeopleStillSucceed(t *testing.T) {
	r := drawErasure(rand.New(rand.NewPCG(1, 2)), erasureLayouts[1], "number")
	var absent strings.Builder
	for i := range 600_000 - 1 {
		fmt.Fprintln(&absent, 10_000+i)
	}
	r.file = r.person + "\n" + absent.String()
	for _, binary := range []string{fifth.binary, current} {
		o := startErasingNode(t, binary).erase(r.erasureRequest)
		require.True(t, o.isRightSuccess(), "%s: %v", o, o.err)
	}
}
