package api

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/security/auditlog"
	"github.com/kbroker/kbroker/internal/security/authorizer"
	"github.com/kbroker/kbroker/protocol/private"
)

// notAudited lists the APIs that write no change to the audit log, by the reason. Describe* and List* only read.
var notAudited = map[string]string{
	"reads": "Fetch OffsetFetch OffsetForLeaderEpoch ApiVersions ReadShareGroupState ReadShareGroupStateSummary " +
		"ConsumerGroupDescribe ShareGroupDescribe StreamsGroupDescribe GetTelemetrySubscriptions FindKeys CountRecords",
	"records the topics that it creates": "Metadata FindCoordinator StreamsGroupHeartbeat",
	"the server records authentications": "SASLHandshake SASLAuthenticate",
	"the console records it":             "Console",
	"the sending broker records it":      "RestoreMetadata AlterMirror SchemaRegistry SchemaIDs",
	"the request inside is recorded":     "Envelope",
	"is refused without a Java plug-in":  "StreamsGroupTopologyDescriptionUpdate",
	"the work of producers and consumers": "Produce InitProducerID AddPartitionsToTxn AddOffsetsToTxn EndTxn TxnOffsetCommit " +
		"OffsetCommit JoinGroup SyncGroup Heartbeat LeaveGroup ConsumerGroupHeartbeat ShareGroupHeartbeat " +
		"ShareFetch ShareAcknowledge PushTelemetry",
	"the routine between nodes": "WriteTxnMarkers AlterPartition BrokerHeartbeat AllocateProducerIDs AssignReplicasToDirs UpdateRaftVoter " +
		"GroupHolds NoteReaders ReleaseTombstones " +
		"InitializeShareGroupState WriteShareGroupState DeleteShareGroupState RaftMessages FetchMetadata Probe OffsetExchange Recovery Handover",
	"its handler records it": "AcknowledgeMisses Compact Mirror ErasedRecords AlterErased DemoteBroker",
	"only verifies files":    "Scrub Tier",
}

type auditBuffer struct{ bytes.Buffer }

func (*auditBuffer) Close() error { return nil }

// audit returns the audit lines of what do asks for.
func (w *world) audit(t *testing.T, do func()) (lines []map[string]any) {
	var out auditBuffer
	var err error
	w.Audit, err = auditlog.Open(auditlog.Options{Logger: zap.NewNop(), Output: &out})
	require.NoError(t, err)
	do()
	w.Audit.Close(t.Context())
	for text := range bytes.Lines(out.Bytes()) {
		var line map[string]any
		require.NoError(t, json.Unmarshal(text, &line))
		lines = append(lines, line)
	}
	return lines
}

// withOneOfEach gives every list of a request one element, and every text a value.
func withOneOfEach(v reflect.Value) {
	switch {
	case !v.CanSet():
	case v.Kind() == reflect.String:
		v.SetString("a")
	case v.Kind() == reflect.Int8: // a valid value of every enumeration that is checked before the permissions
		v.SetInt(3)
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		withOneOfEach(v.Index(0))
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			withOneOfEach(v.Field(i))
		}
	}
}

// A new API fails here until package auditlog describes it or notAudited gives a reason.
func TestEveryChangeIsAudited(t *testing.T) {
	var excused []string
	for _, names := range notAudited {
		excused = append(excused, strings.Fields(names)...)
	}
	for _, a := range all() {
		reads := strings.HasPrefix(a.Name(), "Describe") || strings.HasPrefix(a.Name(), "List")
		require.NotEqual(t, reads || slices.Contains(excused, a.Name()), auditlog.IsChange(a.Key), a.Name())
		if !auditlog.IsChange(a.Key) {
			continue
		}
		w := newWorld(t)
		w.Authorizer = denyAll{}
		body := newRequest(a.Key)
		withOneOfEach(reflect.ValueOf(body).Elem())
		body.SetVersion(a.Max)
		caller := Caller{Principal: identity.User("alice"), Host: "10.0.0.1", Broker: 2}
		lines := w.audit(t, func() {
			_, err := w.serveForwarded(t.Context(), NewTable(min(a.At, AtControllers)).Find(a.Key), caller, body, nil)
			require.NoError(t, err, a.Name())
		})
		require.NotEmpty(t, lines, a.Name())
		require.Subset(t, lines[0], map[string]any{"principal": "User:alice", "host": "10.0.0.1", "forwarded_by": 2.0}, a.Name())
		require.Contains(t, []any{"denied", "failure"}, lines[0]["outcome"], "%s: only these are rate-limited", a.Name())
	}
}

func TestAutomaticCreationIsAudited(t *testing.T) {
	w := newWorld(t)
	w.canned[kmsg.CreateTopics.Name()] = `{"topics":[{"topic":"new"},{"topic":"old","errorcode":36}]}`
	topics := []kmsg.CreateTopicsRequestTopic{{Topic: "new"}, {Topic: "old"}}
	lines := w.audit(t, func() { w.createTopics(t.Context(), Caller{Principal: identity.User("alice")}, topics) })
	require.Len(t, lines, 1)
	require.Subset(t, lines[0], map[string]any{"action": "CreateTopics", "resource": "new", "outcome": "success"})

	lines = w.audit(t, func() { w.createTopics(t.Context(), Caller{Broker: -1}, topics[:1]) })
	require.Regexp(t, `^Broker:\d+$`, lines[0]["principal"])
}

type denyAll struct{ denyList }

func (denyAll) Allowed(Caller, authorizer.Action) bool { return false }

func TestDemotionIsAudited(t *testing.T) {
	w := newWorld(t)
	w.Authorizer = denyAll{}
	lines := w.audit(t, func() { w.ask(t, &private.DemoteBrokerRequest{BrokerID: 2, Demoted: true}) })
	require.Len(t, lines, 1)
	require.Subset(t, lines[0], map[string]any{"action": "DemoteBroker", "resource": "2", "outcome": "denied"})
}
