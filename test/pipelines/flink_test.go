package pipelines

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// namings are the ways in which Flink chooses transactional ids. The first is its default.
var namings = []string{"INCREMENTING", "POOLING"}

// newSink has the options that restore a job without the transactions of its sink.
const newSink = "sinkUid=moved-sink allowNonRestoredState=true"

func compileFlink(t *testing.T) javaProgram {
	var artifacts []string
	for _, name := range []string{"clients", "streaming-java", "connector-base", "table-api-java-bridge", "table-planner-loader", "table-runtime"} {
		artifacts = append(artifacts, "org.apache.flink:flink-"+name+":2.2.0")
	}
	artifacts = append(artifacts, "org.apache.flink:flink-connector-kafka:5.0.0-2.2", "org.slf4j:slf4j-simple:1.7.36")
	p := compileJava(t, "FlinkJobs", mavenJars(t, "flink", artifacts...))
	p.flags = []string{"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"}
	return p
}

// flinkJob copies lines to a topic exactly once. It adds how often it has seen each key, so its output also shows a wrong state.
// Without the option interval it makes a checkpoint only when the test asks, and without restarts its first failure ends it.
type flinkJob struct {
	flink *engine
	site  *site
	// to is the output topic, and the prefix of the transactional ids.
	to      string
	options []string
	// id and dir belong to the latest start.
	id, dir string
}

// counted returns the output of a flinkJob for an input.
func counted(lines []string) (output []string) {
	counts := map[string]int{}
	for _, line := range lines {
		key, _, _ := strings.Cut(line, "=")
		counts[key]++
		output = append(output, fmt.Sprintf("%s#%d", line, counts[key]))
	}
	return output
}

// startFlink creates the output topic, and starts a job without state. The options also apply when it is restored.
func (e engines) startFlink(s *site, from, to string, options ...string) *flinkJob {
	s.create(to, linePartitions)
	j := &flinkJob{flink: e.flink, to: to, options: append([]string{"from=" + from}, options...)}
	j.start(s)
	return j
}

func (j *flinkJob) start(s *site, options ...string) {
	s.T.Helper()
	j.site = s
	j.dir = s.T.TempDir()
	id := j.flink.run(s.T, "start bootstrap=%s to=%s dir=%s %s", s.Bootstrap(), j.to, j.dir, strings.Join(slices.Concat(j.options, options), " "))
	j.id = id
	s.T.Cleanup(func() { j.flink.try("cancel id=%s", id) }) // It may have ended already.
}

// restore starts the job from a savepoint or a checkpoint.
func (j *flinkJob) restore(s *site, path string, options ...string) {
	s.T.Helper()
	j.start(s, append([]string{"restore=" + path}, options...)...)
}

// failure returns why the job has ended, or nil while it runs.
func (j *flinkJob) failure() error {
	_, err := j.flink.try("check id=%s", j.id)
	return err
}

// control repeats a command until it succeeds, because Flink refuses checkpoints while tasks are starting.
func (j *flinkJob) control(verb string) (result string) {
	j.site.T.Helper()
	awaitJob(j.site, j.failure, "the "+verb+" of "+j.to, func() (err error) {
		result, err = j.flink.try("%s id=%s dir=%s", verb, j.id, j.dir)
		return err
	})
	return result
}

func (j *flinkJob) checkpoint() { j.control("checkpoint") }
func (j *flinkJob) cancel()     { j.control("cancel") }

// stop commits the last transaction and ends the job, as flink stop does.
func (j *flinkJob) stop() (savepoint string) { return j.control("stop") }

// saveAndCancel leaves the last transaction open, for a restore to commit.
func (j *flinkJob) saveAndCancel() (savepoint string) {
	savepoint = j.control("savepoint")
	j.cancel()
	require.Contains(j.site.T, j.site.command("transaction list --state Ongoing"), j.to)
	return savepoint
}

// lastCheckpoint returns the newest complete checkpoint of a job that has ended.
func (j *flinkJob) lastCheckpoint() string {
	files, err := filepath.Glob(filepath.Join(j.dir, j.id, "chk-*", "_metadata"))
	require.NoError(j.site.T, err)
	require.NotEmpty(j.site.T, files)
	// The paths differ only in a number, so a longer one is newer.
	return slices.MaxFunc(files, func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) })
}

// awaitWritten waits until the output for an input is in the log, whether it is committed or not.
func (j *flinkJob) awaitWritten(input []string) {
	j.site.T.Helper()
	awaitJob(j.site, j.failure, "writes to "+j.to, func() error {
		distinct := map[string]bool{}
		for _, r := range j.site.Read(j.to, false) {
			distinct[string(r.Value)] = true
		}
		return atLeast(len(input), len(distinct))
	})
}

func (j *flinkJob) awaitCommitted(count int) {
	j.site.T.Helper()
	awaitJob(j.site, j.failure, "commits in "+j.to, func() error { return atLeast(count, len(j.site.values(j.to))) })
}

// awaitOutput makes checkpoints until enough is committed, and then requires exactly that output.
func (j *flinkJob) awaitOutput(want []string) {
	j.site.T.Helper()
	awaitJob(j.site, j.failure, "the output in "+j.to, func() error {
		j.checkpoint()
		return atLeast(len(want), len(j.site.values(j.to)))
	})
	j.site.awaitValues(j.to, want)
}

// finish requires an output and stops the job. No transaction may stay open, because it could hide further records.
func (j *flinkJob) finish(want []string) (savepoint string) {
	j.site.T.Helper()
	j.awaitOutput(want)
	savepoint = j.stop()
	require.NoError(j.site.T, j.site.Wait().Until(j.site.T.Context(), "the transactions of "+j.to+" have ended", func() bool {
		return !strings.Contains(j.site.command("transaction list --state Ongoing,PrepareCommit,PrepareAbort"), j.to)
	}))
	j.site.awaitValues(j.to, want)
	return savepoint
}

// requireRefusedCommit restores the job in a cluster that does not know its last transaction. If that cluster acknowledged the commit,
// Flink would go on without knowing whether those records exist.
func (j *flinkJob) requireRefusedCommit(s *site, path string) {
	s.T.Helper()
	j.restore(s, path)
	require.NoError(s.T, s.Wait().Until(s.T.Context(), j.to+" has failed", func() bool { return j.failure() != nil }))
	require.ErrorContains(s.T, j.failure(), "InvalidPidMappingException")
}
