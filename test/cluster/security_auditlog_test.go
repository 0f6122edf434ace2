package cluster

import (
	"encoding/json"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	kgoplain "github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/kbroker/kbroker/config"
)

// auditLines returns the distinct audit lines in the node's log, each reduced to a few words.
func (w *world) auditLines() map[string]bool {
	synctest.Wait()
	lines := map[string]bool{}
	for _, e := range w.logs.FilterMessage("audit").All() {
		text := e.ContextMap()["audit"].(json.RawMessage)
		require.NotContains(w, string(text), secretMark)
		var l struct{ Principal, Action, Resource, Outcome string }
		require.NoError(w, json.Unmarshal(text, &l))
		lines[fmt.Sprintf("%s %s(%s) %s", l.Principal, l.Action, l.Resource, l.Outcome)] = true
	}
	return lines
}

func TestAuditLogRecordsChangesAndLogins(t *testing.T) {
	settings := []string{
		"audit.log.level=denied", "authorizer.class.name=" + config.StandardAuthorizer, "super.users=User:admin;User:ANONYMOUS",
		"topic.policy.max.partitions=2",
	}
	inSASLWorld(t, settings, func(w *world) {
		admin, alice := w.client(plainAs("admin")), w.client(plainAs("alice"))
		defer admin.Close()
		defer alice.Close()
		_, err := kadm.NewClient(admin).CreateTopic(w.Context(), 1, 1, nil, "t")
		require.NoError(w, err)
		_, err = kadm.NewClient(admin).CreateTopic(w.Context(), 3, 1, nil, "wide")
		require.ErrorContains(w, err, "POLICY_VIOLATION")
		_, err = kadm.NewClient(alice).DeleteTopic(w.Context(), "t")
		require.Error(w, err)
		require.Error(w, w.tryLogin(kgo.SASL(kgoplain.Auth{User: "bob", Pass: secretMark}.AsMechanism())))
		require.Error(w, w.tryLogin(kgo.SASL(kgoplain.Auth{User: secretMark, Pass: "bob"}.AsMechanism())))
		lines := w.auditLines()
		for _, want := range []string{
			"User:admin Authenticate() success", "User:admin CreateTopics(t) success", "User:admin CreateTopics(wide) failure",
			"User:alice DeleteTopics(t) denied", "User:bob Authenticate() failure", " Authenticate() failure",
		} {
			require.Contains(w, lines, want)
		}
	})
}

func TestLogLevelsChangeWhileTheNodeRuns(t *testing.T) {
	inSASLWorld(t, []string{"logging.levels=audit=off"}, func(w *world) {
		c := w.client(plainAs("admin"))
		defer c.Close()
		loggedRequests := func(op kmsg.IncrementalAlterConfigOp) int {
			req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeBrokerLogger, ResourceName: "1",
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "kafka.request.logger", Op: op, Value: new("DEBUG")}},
			}}}
			resp, err := req.RequestWith(w.Context(), c)
			require.NoError(w, err)
			require.Zero(w, resp.Resources[0].ErrorCode)
			synctest.Wait()
			before := w.logs.FilterMessage("Completed request").Len()
			require.NoError(w, c.Ping(w.Context()))
			synctest.Wait()
			return w.logs.FilterMessage("Completed request").Len() - before
		}
		require.Positive(w, loggedRequests(kmsg.IncrementalAlterConfigOpSet))
		require.Zero(w, loggedRequests(kmsg.IncrementalAlterConfigOpDelete))
		require.Empty(w, w.auditLines())
	})
}
