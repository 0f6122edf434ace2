package remedies

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/reading"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestRemediesForAdministration(t *testing.T) {
	harness.FollowEach(t, map[string]func(*harness.Story){
		"in one cluster":          harness.InTurn(makeRoomForReportsOfMisses, raiseTheThrottles, importSchemas, deleteSchemasInOrder, deleteACLsInParts),
		"drains and long reports": harness.InTurn(drainAgain, askAboutOneGroup, listAllOverdueErasures),
	})
}

// Copies of the report about one client fill the table of a partition, which is cheaper than a thousand clients.
func makeRoomForReportsOfMisses(s *harness.Story) {
	s.SetTopicConfigs("state", "delete.retention.ms=5000", "max.compaction.lag.ms="+harness.DistantDeadline)
	s.AppendRecords("state", "k=v")
	first, unlisted, later := &clientCopy{id: "first"}, &clientCopy{id: "unlisted-global-consumer"}, &clientCopy{id: "later-global-consumer"}
	resume := func(c *clientCopy) {
		require.NoError(s, c.catchUp(s))
		time.Sleep(5 * time.Second)
	}
	for _, c := range []*clientCopy{first, unlisted, later} {
		c.discard()
		require.NoError(s, c.catchUp(s))
	}
	s.AppendRecords("state", "k")
	s.Write(2)
	s.AwaitRemovalOfTombstone("state")
	resume(first)
	controller := s.ActiveController().Node.Parts()
	notes := slices.DeleteFunc(slices.Collect(controller.Metadata.Image().ReaderNotes), func(n reading.Note) bool { return n.Miss.Grade == reading.None })
	require.Len(s, notes, 1)
	require.Equal(s, reading.Skipped, notes[0].Miss.Grade)
	var copies []metadata.Record
	time.Sleep(harness.UntilStopNoted)
	for n := range controller.Metadata.Image().ReaderNotes { // A client that has a note needs no more room.
		if n.Miss.Grade == reading.None {
			copies = append(copies, &metadata.ReaderNoteRecord{Note: reading.Note{Key: n.Key}})
		}
	}
	for i := range 1023 {
		notes[0].Host = fmt.Sprint("host", i)
		copies = append(copies, &metadata.ReaderNoteRecord{Note: notes[0]})
	}
	controller.Quorum.Propose(s.Context(), copies)
	awaitWarning := s.WatchLog()
	s.RestartAllWith()
	time.Sleep(65 * time.Second) // A new leader is lenient at first, and the copies may use up a minute's lines in the log.
	resume(unlisted)
	awaitWarning("unlisted")
	s.ExpectFinding(0, "tombstones-missed", "more reports")
	health := s.ExpectFinding(0, "tombstone-reports-dropped", "kbroker compaction acknowledge")
	s.Follow(s.Follow(health, "compaction describe state", "host1022"), "compaction acknowledge state --client first")
	resume(later)
	s.ExpectFinding(0, "tombstones-missed", `client "later-global-consumer"`)
}

// The partitions of a busy topic are spread by the command, and then by the balancer.
func raiseTheThrottles(s *harness.Story) {
	const partitions = 4

	awaitWarning := s.WatchLog()
	s.RestartAllWith()
	s.CreateTopic("busy", partitions, 1)
	cl := s.TierProducer(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer cl.Close()
	ctx, stop := context.WithCancel(s.Context())
	defer stop()
	written := make(chan int, 1)
	go func() {
		count := 0
		for ; ctx.Err() == nil || count%partitions != 0; count++ {
			cl.ProduceSync(s.Context(), &kgo.Record{Topic: "busy", Partition: int32(count % partitions), Value: make([]byte, 3000)})
			time.Sleep(250 * time.Millisecond)
		}
		written <- count / partitions
	}()
	const crowd = "reassign start busy:0=1 busy:1=1 busy:2=1 busy:3=1"
	spread := func() bool {
		return slices.ContainsFunc([]int32{0, 1, 2, 3}, func(p int32) bool { return s.Leader("busy", p).ID != 1 })
	}
	s.MustRun(crowd)
	s.ExpectCommand(1, "balance --execute --throttle 1000", "raise --throttle")
	s.MustRun("balance --execute --throttle 1000000")
	require.True(s, spread())

	s.MustRun(crowd)
	s.MustRun("config alter broker default --set balancer.enable=true --set balancer.interval.ms=5000 --set balancer.throttled.rate=1000")
	awaitWarning("balancer.throttled.rate allows; raise it")
	s.MustRun("config alter broker default --set balancer.throttled.rate=1000000")
	s.Await("the moves", spread)
	s.MustRun("config alter broker default --set balancer.enable=false")
	s.MustRun("reassign wait")
	stop()
	count := <-written
	s.ExpectCommand(0, fmt.Sprint("consume busy --from-beginning --count ", count*partitions))
	require.Len(s, s.Consume("busy", count), count)
}

// refuses requires that the registry answers a request with a remedy.
func refuses(r harness.RegistryClient, method, path, body, remedy string) {
	r.Helper()
	status, answer := r.Do(method, path, body)
	require.NotEqual(r, http.StatusOK, status, answer)
	require.Contains(r, answer, remedy)
}

func importSchemas(s *harness.Story) {
	const versions, importing = "/subjects/imported/versions", `{"mode":"IMPORT"}`

	r := s.Nodes[1].Registry()
	version := func(number, id, schema int) string {
		return fmt.Sprintf(`{"version":%d,"id":%d,"schema":%q}`, number, id, harness.NumberedSchema(schema))
	}
	force := func(method, path, body string) {
		refuses(r, method, path, body, "Add force=true")
		r.Want(http.StatusOK, method+" "+path+"?force=true", body)
	}
	deleted := r.Register("imported", 2)
	force(http.MethodPut, "/mode", importing)
	refuses(r, http.MethodPost, versions, version(1, 50, 3), "Delete it permanently first")
	r.DeleteForGood("imported")
	r.Want(http.StatusOK, "POST "+versions, version(1, 50, 3))
	force(http.MethodPost, versions, version(2, deleted, 2))
	force(http.MethodPost, versions, version(3, math.MaxInt32, 4))
	s.AwaitFinding("schema-ids-low")
	r.Want(http.StatusOK, "POST "+versions, version(4, 60, 5))

	r.Want(http.StatusOK, "PUT /mode", `{"mode":"READONLY"}`)
	refuses(r, http.MethodPost, "/subjects/next/versions", harness.SchemaRequest(6), "Set its mode to READWRITE first")
	r.Want(http.StatusOK, "PUT /mode", `{"mode":"READWRITE"}`)
	refuses(r, http.MethodPost, "/subjects/next/versions", harness.SchemaRequest(6), "Use another context")
	r.Register(":.other:next", 6)
	for id, schema := range map[int]int{deleted: 2, 50: 3, math.MaxInt32: 4, 60: 5} {
		s.Nodes[4].Registry().WantSchema(id, schema)
	}
}

func deleteSchemasInOrder(s *harness.Story) {
	const base, user = "/subjects/:.old:base", "/subjects/:.old:user"

	r := s.Nodes[1].Registry()
	r.Want(http.StatusOK, "POST "+base+"/versions", fmt.Sprintf(`{"schema":%q}`, `{"type":"fixed","name":"F","size":1}`))
	r.Want(http.StatusOK, "POST "+user+"/versions",
		fmt.Sprintf(`{"schema":%q,"references":[{"name":"F","subject":"base","version":1}]}`, `{"type":"array","items":"F"}`))
	refuses(r, http.MethodDelete, "/contexts/.old", "", "Delete them permanently first")
	refuses(r, http.MethodDelete, base, "", "Delete it first")
	for _, path := range []string{user + "/versions/1", base} {
		r.Want(http.StatusOK, "DELETE "+path, "")
		refuses(r, http.MethodDelete, path, "", "Add permanent=true")
		r.Want(http.StatusOK, "DELETE "+path+"?permanent=true", "")
	}
	r.Want(http.StatusNoContent, "DELETE /contexts/.old", "")
}

func deleteACLsInParts(s *harness.Story) {
	var topics []string
	for i := range 5001 {
		topics = append(topics, fmt.Sprint("t", i))
	}
	count := func() int {
		time.Sleep(time.Second)
		return s.Nodes[4].Node.Parts().Metadata.Image().ACLCount()
	}
	s.Admin(func(ctx context.Context, a *kadm.Client) {
		reading := func(users ...string) *kadm.ACLBuilder {
			return kadm.NewACLs().Allow(users...).AllowHosts("*").Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral)
		}
		for _, user := range []string{"User:a", "User:b"} {
			_, err := a.CreateACLs(ctx, reading(user).Topics(topics...))
			require.NoError(s, err)
		}
		sendAFilterAlone(s)
		results, err := a.DeleteACLs(ctx, reading().Topics())
		require.NoError(s, err)
		require.Contains(s, results[0].ErrMessage, "use narrower filters")
		for i, user := range []string{"User:a", "User:b"} {
			require.Equal(s, (2-i)*len(topics), count())
			_, err = a.DeleteACLs(ctx, reading(user).Topics())
			require.NoError(s, err)
		}
		require.Zero(s, count())
	})
}

// Each filter looks at all of the ten thousand ACLs, and only the last one matches any.
func sendAFilterAlone(s *harness.Story) {
	s.MustRun("acl create --allow-principal User:c --topic state --operation write")
	conn := connectToLeader(s, "events")
	defer conn.Close()
	filters := slices.Repeat([]kmsg.DeleteACLsRequestFilter{{ResourceType: kmsg.ACLResourceTypeAny,
		ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAlter, PermissionType: kmsg.ACLPermissionTypeAny}}, 501)
	filters[500].Operation = kmsg.ACLOperationWrite
	lastResult := func(filters []kmsg.DeleteACLsRequestFilter) kmsg.DeleteACLsResponseResult {
		return ask(s, conn, &kmsg.DeleteACLsRequest{Version: 3, Filters: filters}).(*kmsg.DeleteACLsResponse).Results[len(filters)-1]
	}
	require.Contains(s, *cmp.Or(lastResult(filters).ErrorMessage, new("")), "send this filter in another request")
	require.Len(s, lastResult(filters[500:]).MatchingACLs, 1)
}

// Another operator opens the broker during a slow drain, and gives it a replica.
func drainAgain(s *harness.Story) {
	s.AssignTo("1,2,3")
	s.CreateTopic("late", 1, 2)
	s.MustRun("reassign start plain:0=4,1 late:0=1,2")
	s.AppendRecords("late", "a=1")
	s.AppendInBatchesOfOne("plain", slices.Repeat([]string{"k=" + harness.Noise(600_000)}, 4)...)
	drained := make(chan string, 1)
	go func() {
		_, output := s.CommandLine("broker drain 4 --throttle 50000")
		drained <- output
	}()
	time.Sleep(3 * time.Second)
	s.MustRun("broker uncordon 4")
	s.MustRun("reassign start late:0=1,4 --detach")
	require.Contains(s, <-drained, "in the meantime; drain it again")
	s.ExpectCommand(0, "broker drain 4", "broker 4 is empty")
	s.MustRun("broker uncordon 4")
	require.Equal(s, []string{"0 a=1"}, s.CommittedRecords("late"))
	require.Len(s, s.Consume("plain", 4), 4)
}

// The report has an entry for each group and partition.
func askAboutOneGroup(s *harness.Story) {
	s.MustRun("topic create wide --partitions 50 --replication-factor 1 --config cleanup.policy=compact --config compaction.coordination.groups=* " +
		"--config max.compaction.lag.ms=1000")
	cl := s.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite())
	defer cl.Close()
	offsets := kadm.Offsets{}
	for p := range int32(50) {
		for _, value := range [][]byte{{1}, nil} {
			require.NoError(s, cl.ProduceSync(s.Context(), &kgo.Record{Topic: "wide", Partition: p, Key: []byte("k"), Value: value}).FirstErr())
		}
		offsets.AddOffset("wide", p, 1, -1)
	}
	s.Admin(func(ctx context.Context, a *kadm.Client) {
		for i := range 201 {
			require.NoError(s, a.CommitAllOffsets(ctx, fmt.Sprint("reader", i), offsets))
		}
	})
	time.Sleep(15 * time.Second)
	s.ExpectCommand(0, "compaction describe", "ask about one topic or group")
	require.NotContains(s, s.ExpectCommand(0, "compaction describe state", "state"), "left out")
	require.NotContains(s, s.ExpectCommand(0, "group describe reader200", "wide"), "left out")
	s.MustRun("topic delete wide")
}

// A broker names five topics at most, and three brokers share the sixteen.
func listAllOverdueErasures(s *harness.Story) {
	var topics []string
	for i := range 16 {
		topics = append(topics, fmt.Sprintf("erased%02d", i))
		s.MustRun("topic create " + topics[i] + " --partitions 1 --replication-factor 4 --config cleanup.policy=compact --config max.compaction.lag.ms=10000")
	}
	require.NoError(s, s.Nodes[4].Stop())
	time.Sleep(90 * time.Second) // The deadlines run from the first survey, which comes within a minute.
	returnAfterAnHourWithout(s, s.Nodes[4])
	s.AwaitFinding("erasure-overdue", "more topics", "kbroker compaction describe")
	s.ExpectCommand(0, "compaction describe", append(topics, "missed by")...)
	require.NoError(s, s.Nodes[4].Start())
}
