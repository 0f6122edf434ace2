package pipelines

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func compileSpark(t *testing.T) javaProgram {
	var artifacts []string
	for _, name := range []string{"sql", "sql-kafka-0-10", "streaming", "streaming-kafka-0-10"} {
		artifacts = append(artifacts, "org.apache.spark:spark-"+name+"_2.13:4.3.0")
	}
	p := compileJava(t, "SparkJobs", mavenJars(t, "spark", artifacts...))
	for _, name := range []string{"java.lang", "java.lang.invoke", "java.net", "java.nio", "java.util", "sun.nio.ch", "sun.util.calendar"} {
		p.flags = append(p.flags, "--add-opens=java.base/"+name+"=ALL-UNNAMED")
	}
	return p
}

// toFiles is the output of a sparkJob that writes files. That sink is exactly-once, whereas Spark's sink for Kafka is not.
const toFiles = ""

// sparkJob is a query of Structured Streaming that copies lines. It keeps its checkpoint between runs, and fails on data loss.
type sparkJob struct {
	spark    *engine
	site     *site
	from, to string
	dir      string
	// options are those of Spark's source for Kafka.
	options []string
}

func (e engines) newSpark(s *site, from, to string, options ...string) *sparkJob {
	if to != toFiles {
		s.create(to, linePartitions)
	}
	return &sparkJob{spark: e.spark, site: s, from: from, to: to, dir: s.T.TempDir(), options: options}
}

func (j *sparkJob) try(verb string, options ...string) (string, error) {
	return j.spark.try("%s kafka.bootstrap.servers=%s kafka.isolation.level=read_committed subscribe=%s to=%s dir=%s %s",
		verb, j.site.Bootstrap(), j.from, j.to, j.dir, strings.Join(slices.Concat(j.options, options), " "))
}

// do runs a command of SparkJobs.java, and returns the lines of its result.
func (j *sparkJob) do(verb string, options ...string) []string {
	j.site.T.Helper()
	result, err := j.try(verb, options...)
	require.NoError(j.site.T, err)
	return strings.Fields(result)
}

// runOnce processes what the input has now, and requires the output of all runs so far.
func (j *sparkJob) runOnce(want []string, options ...string) {
	j.site.T.Helper()
	j.do("run", options...)
	require.ElementsMatch(j.site.T, want, j.output(), "Spark's output for %s", j.from)
}

// start runs the query in the background.
func (j *sparkJob) start() {
	j.do("start")
	j.site.T.Cleanup(func() { j.try("stop") })
}

func (j *sparkJob) failure() error {
	_, err := j.try("check")
	return err
}

func (j *sparkJob) output() []string {
	if j.to == toFiles {
		return j.do("files")
	}
	return j.site.values(j.to)
}

func (j *sparkJob) awaitCount(count int) {
	j.site.T.Helper()
	awaitJob(j.site, j.failure, "Spark's output", func() error { return atLeast(count, len(j.output())) })
}

// finish requires an output of a query that runs in the background, and stops it.
func (j *sparkJob) finish(want []string) {
	j.site.T.Helper()
	j.awaitCount(len(want))
	j.do("stop")
	require.ElementsMatch(j.site.T, want, j.output(), "Spark's output for %s", j.from)
}
