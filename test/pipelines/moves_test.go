package pipelines

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// usedProducerIDs is how many ids an old cluster has given out before its jobs start. Two new clusters could give a job the same
// producer id by chance, and its commit would then be refused with another error.
const usedProducerIDs = 200

// Jobs move from Apache Kafka with a mirror. For each naming of transactional ids, one job of Flink stops when it is idle. Another is
// first cancelled by mistake, and then stops with records in its last transaction.
func (e engines) promotion(t *testing.T) {
	old := startKafka(t)
	old.takeTransactionalIDs("earlier", usedProducerIDs)
	old.create("input", linePartitions)
	spark := e.newSpark(old, "input", "spark")
	var idle, busy []*flinkJob
	savepoints := map[*flinkJob]string{}
	for _, naming := range namings {
		idle = append(idle, e.startFlink(old, "input", "idle-"+naming, "naming="+naming))
		busy = append(busy, e.startFlink(old, "input", "busy-"+naming, "naming="+naming))
	}
	s := startKBroker(t, 1)
	s.mirror(old)
	old.writeLines("input", numberedLines(0, 100)...)
	spark.runOnce(numberedLines(0, 100))
	for _, job := range idle {
		job.awaitOutput(counted(numberedLines(0, 100)))
		job.checkpoint()
		savepoints[job] = job.stop()
	}
	for _, job := range busy {
		job.awaitWritten(numberedLines(0, 100))
		savepoints[job] = job.saveAndCancel()
	}

	_, err := s.Try("mirror promote prod --quiet-for 1s --timeout 15s")
	require.ErrorContains(t, err, "transaction")
	old.writeLines("input", numberedLines(100, 200)...)
	for _, job := range busy {
		job.restore(old, savepoints[job])
		job.awaitWritten(numberedLines(0, 200))
		savepoints[job] = job.stop()
	}
	s.promote()
	old.Node(1).Kill()

	s.writeLines("input", numberedLines(200, 300)...)
	for _, job := range idle {
		job.restore(s, savepoints[job])
	}
	for _, job := range busy {
		job.requireRefusedCommit(s, savepoints[job])
		job.restore(s, savepoints[job], newSink)
	}
	for _, job := range slices.Concat(idle, busy) {
		job.finish(counted(numberedLines(0, 300)))
	}
	spark.site = s
	spark.runOnce(numberedLines(0, 300))
}

// The first site is lost while the jobs' checkpoints are ahead of the copy, and the copy of the output is behind that of the input.
func (e engines) failover(t *testing.T) {
	var (
		early      = numberedLines(0, 50)
		repeated   = numberedLines(50, 100)
		outputLost = numberedLines(100, 150)
		inputLost  = numberedLines(150, 200)
		// These are written after the failover. The first ones get the offsets of the lost input.
		sameOffsets = numberedLines(200, 250)
		late        = numberedLines(250, 300)
	)
	east := startSite(t, kafka.Options{Nodes: 1, ClusterID: kafka.OtherClusterID})
	east.takeTransactionalIDs("earlier", usedProducerIDs)
	east.create("input", linePartitions)
	flink := e.startFlink(east, "input", "flink")
	spark := e.newSpark(east, "input", "spark")
	var processed []string
	process := func(lines []string) {
		east.writeLines("input", lines...)
		processed = append(processed, lines...)
		flink.awaitWritten(processed)
		flink.checkpoint()
		flink.awaitCommitted(len(processed))
		spark.runOnce(processed)
	}
	process(early)
	rewindTo := time.Now().UnixMilli()
	process(repeated)
	west := startKBroker(t, 1)
	west.mirror(east)
	west.command("mirror pause prod flink spark")
	process(outputLost)
	west.command("mirror wait prod input")
	west.command("mirror pause prod input")
	process(inputLost)
	east.Node(1).Kill()
	flink.cancel()
	checkpoint := flink.lastCheckpoint()

	west.command("mirror failover prod --execute")
	west.writeLines("input", slices.Concat(sameOffsets, late)...)
	copied := slices.Concat(early, repeated)
	reread := slices.Concat(repeated, outputLost, sameOffsets, late)
	// Flink's counts go on from the checkpoint, so they include the lost input and count the reread input again.
	countedAfterRestore := func(lines []string) []string { return counted(slices.Concat(processed, lines))[len(processed):] }
	flink.requireRefusedCommit(west, checkpoint)
	flink.restore(west, checkpoint, newSink, "sourceUid=moved-source", fmt.Sprint("timestamp=", rewindTo))
	flink.finish(slices.Concat(counted(copied), countedAfterRestore(reread)))
	spark.site = west
	rewound := *spark
	rewound.dir = t.TempDir()
	rewound.runOnce(slices.Concat(copied, reread), fmt.Sprint("startingTimestamp=", rewindTo), "startingOffsetsByTimestampStrategy=latest")

	// This is what the manual warns of: with the offsets of their checkpoints, both engines skip records without an error.
	e.startFlink(west, "input", "flink-skips", "restore="+checkpoint, newSink).finish(countedAfterRestore(late))
	spark.runOnce(slices.Concat(copied, reread, late))
}

// Jobs that would end at their first failure run through a live takeover. One of them commits on kbroker what it began on Kafka.
func (e engines) takeover(t *testing.T) {
	jvm, err := workspace.QuickJVM(t.Context(), kafka.DefaultVersion)
	require.NoError(t, err)
	s := startSite(t, kafka.Options{
		Software: kafka.ApacheKafka, Nodes: 3, Controllers: 1, JVM: jvm,
		Config: map[string]string{"http.listener": "", "default.replication.factor": "3", "min.insync.replicas": "2"},
	})
	s.create("input", linePartitions)
	var jobs []*flinkJob
	for _, naming := range namings {
		jobs = append(jobs, e.startFlink(s, "input", naming, "naming="+naming, "group.id="+naming, "interval=2s"))
	}
	longTransaction := e.startFlink(s, "input", "long")
	spark := e.newSpark(s, "input", "spark")
	spark.start()
	feed := s.feedLines("input")
	feed.awaitProgress(spark, jobs...)
	longTransaction.awaitWritten(numberedLines(0, feed.count()))

	replace := func(n *kafka.Node) {
		s.StopNodes(n)
		require.NoError(t, n.Use(t.Context(), kafka.KBroker))
		s.StartNodes(n)
		s.command("takeover status --wait %v", patience)
		s.awaitSuccess("leader elect")
		feed.awaitProgress(spark, jobs...)
	}
	s.awaitSuccess("takeover check")
	for _, n := range s.Nodes() {
		replace(n)
	}
	s.awaitSuccess("takeover repair")
	s.awaitSuccess("takeover controllers --no-wait")
	replace(s.Voters()[0])
	s.awaitSuccess("feature upgrade")
	feed.awaitProgress(spark, jobs...)

	input := feed.stop()
	require.Empty(t, s.values(longTransaction.to))
	for _, job := range append(jobs, longTransaction) {
		job.finish(counted(input))
	}
	spark.finish(input)
	t.Logf("each job has put out all %d records once", len(input))
}

// awaitSuccess repeats a command that rightly fails while a leader changes or a busy node lags.
func (s *site) awaitSuccess(command string) {
	s.T.Helper()
	s.Await("kbroker "+command, func(context.Context) error {
		_, err := s.Try("%s", command)
		return err
	})
}
