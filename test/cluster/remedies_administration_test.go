package cluster

import (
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

	"github.com/kbroker/kbroker/internal/base/reading"
	"github.com/kbroker/kbroker/internal/metadata"
)

func TestRemediesForAdministration(t *testing.T) {
	followEach(t, map[string]func(*story){
		"in one cluster": inTurn(makeRoomForReportsOfMisses, raiseTheThrottles, importSchemas, deleteSchemasInOrder, deleteACLsInParts),
	})
}

// Copies of the report about one client fill the table of a partition, which is cheaper than a thousand clients.
func makeRoomForReportsOfMisses(s *story) {
	s.setTopicConfigs("state", "delete.retention.ms=5000")
	s.appendRecords("state", "k=v")
	first, unlisted, later := &clientCopy{id: "first"}, &clientCopy{id: "unlisted"}, &clientCopy{id: "later"}
	resume := func(c *clientCopy) {
		require.NoError(s, c.catchUp(s))
		time.Sleep(5 * time.Second)
	}
	for _, c := range []*clientCopy{first, unlisted, later} {
		c.discard()
		require.NoError(s, c.catchUp(s))
	}
	s.appendRecords("state", "k")
	s.write(2)
	s.awaitRemovalOfTombstone("state")
	resume(first)
	controller := s.activeController().node.Parts()
	notes := slices.Collect(controller.Metadata.Image().ReaderNotesFrom(reading.Key{}))
	require.Len(s, notes, 1)
	require.Equal(s, reading.Skipped, notes[0].Miss.Grade)
	var copies []metadata.Record
	for i := range 1023 {
		notes[0].Host = fmt.Sprint("host", i)
		copies = append(copies, &metadata.ReaderNoteRecord{Note: notes[0]})
	}
	controller.Quorum.Propose(s.Context(), copies)
	awaitWarning := s.watchLog()
	s.restartAllWith()
	time.Sleep(65 * time.Second) // A new leader is lenient at first, and the copies may use up a minute's lines in the log.
	resume(unlisted)
	awaitWarning("unlisted")
	health := s.expectCommand(0, "health", "there are more reports", "read its log, and make room with kbroker compaction acknowledge")
	s.follow(s.follow(health, "compaction describe state", "host1022"), "compaction acknowledge state --client first")
	resume(later)
	s.expectCommand(0, "health", `client "later"`)
}

// The partitions of a busy topic are spread by the command, and then by the balancer.
func raiseTheThrottles(s *story) {
	const partitions = 4

	awaitWarning := s.watchLog()
	s.restartAllWith()
	s.createTopic("busy", partitions, 1)
	cl := s.tierProducer(kgo.RecordPartitioner(kgo.ManualPartitioner()))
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
		return slices.ContainsFunc([]int32{0, 1, 2, 3}, func(p int32) bool { return s.leader("busy", p).id != 1 })
	}
	s.mustRun(crowd)
	s.expectCommand(1, "balance --execute --throttle 1000", "raise --throttle")
	s.mustRun("balance --execute --throttle 1000000")
	require.True(s, spread())

	s.mustRun(crowd)
	s.mustRun("config alter broker default --set balancer.enable=true --set balancer.interval.ms=5000 --set balancer.throttled.rate=1000")
	awaitWarning("balancer.throttled.rate allows; raise it")
	s.mustRun("config alter broker default --set balancer.throttled.rate=1000000")
	s.await("the moves", spread)
	s.mustRun("config alter broker default --set balancer.enable=false")
	s.mustRun("reassign wait")
	stop()
	count := <-written
	s.expectCommand(0, fmt.Sprint("consume busy --from-beginning --count ", count*partitions))
	require.Len(s, s.consume("busy", count), count)
}

// refuses requires that the registry answers a request with a remedy.
func (r registryClient) refuses(method, path, body, remedy string) {
	r.Helper()
	status, answer := r.do(method, path, body)
	require.NotEqual(r, http.StatusOK, status, answer)
	require.Contains(r, answer, remedy)
}

func importSchemas(s *story) {
	const versions, importing = "/subjects/imported/versions", `{"mode":"IMPORT"}`

	r := s.nodes[1].registry()
	version := func(number, id, schema int) string {
		return fmt.Sprintf(`{"version":%d,"id":%d,"schema":%q}`, number, id, numberedSchema(schema))
	}
	force := func(method, path, body string) {
		r.refuses(method, path, body, "Add force=true")
		r.want(http.StatusOK, method+" "+path+"?force=true", body)
	}
	deleted := r.register("imported", 2)
	force(http.MethodPut, "/mode", importing)
	r.refuses(http.MethodPost, versions, version(1, 50, 3), "Delete it permanently first")
	r.deleteForGood("imported")
	r.want(http.StatusOK, "POST "+versions, version(1, 50, 3))
	force(http.MethodPost, versions, version(2, deleted, 2))
	force(http.MethodPost, versions, version(3, math.MaxInt32, 4))
	s.awaitHealthSays("Register new schemas in another context, or import them with unused ids")
	r.want(http.StatusOK, "POST "+versions, version(4, 60, 5))

	r.want(http.StatusOK, "PUT /mode", `{"mode":"READONLY"}`)
	r.refuses(http.MethodPost, "/subjects/next/versions", schemaRequest(6), "Set its mode to READWRITE first")
	r.want(http.StatusOK, "PUT /mode", `{"mode":"READWRITE"}`)
	r.refuses(http.MethodPost, "/subjects/next/versions", schemaRequest(6), "Use another context")
	r.register(":.other:next", 6)
	for id, schema := range map[int]int{deleted: 2, 50: 3, math.MaxInt32: 4, 60: 5} {
		s.nodes[4].registry().wantSchema(id, schema)
	}
}

func deleteSchemasInOrder(s *story) {
	const base, user = "/subjects/:.old:base", "/subjects/:.old:user"

	r := s.nodes[1].registry()
	r.want(http.StatusOK, "POST "+base+"/versions", fmt.Sprintf(`{"schema":%q}`, `{"type":"fixed","name":"F","size":1}`))
	r.want(http.StatusOK, "POST "+user+"/versions",
		fmt.Sprintf(`{"schema":%q,"references":[{"name":"F","subject":"base","version":1}]}`, `{"type":"array","items":"F"}`))
	r.refuses(http.MethodDelete, "/contexts/.old", "", "Delete them permanently first")
	r.refuses(http.MethodDelete, base, "", "Delete it first")
	for _, path := range []string{user + "/versions/1", base} {
		r.want(http.StatusOK, "DELETE "+path, "")
		r.refuses(http.MethodDelete, path, "", "Add permanent=true")
		r.want(http.StatusOK, "DELETE "+path+"?permanent=true", "")
	}
	r.want(http.StatusNoContent, "DELETE /contexts/.old", "")
}

func deleteACLsInParts(s *story) {
	var topics []string
	for i := range 5001 {
		topics = append(topics, fmt.Sprint("t", i))
	}
	count := func() int {
		time.Sleep(time.Second)
		return s.nodes[4].node.Parts().Metadata.Image().ACLCount()
	}
	s.admin(func(ctx context.Context, a *kadm.Client) {
		reading := func(users ...string) *kadm.ACLBuilder {
			return kadm.NewACLs().Allow(users...).AllowHosts("*").Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral)
		}
		for _, user := range []string{"User:a", "User:b"} {
			_, err := a.CreateACLs(ctx, reading(user).Topics(topics...))
			require.NoError(s, err)
		}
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
