package containers

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// patience bounds every wait. It is long, because the machine may be busy.
const patience = 3 * time.Minute

// shell runs command lines in the root of the repository.
type shell struct {
	t   *testing.T
	env []string
}

func randomName() string { return "kbroker-test-" + strings.ToLower(rand.Text()[:8]) }

// project returns a shell in which docker compose works on a new project.
func project(t *testing.T, file string, env ...string) *shell {
	s := &shell{t, append(env, "COMPOSE_FILE="+file, "COMPOSE_PROJECT_NAME="+randomName())}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(s.try("docker compose logs --tail 30"))
		}
		s.run("docker compose down --volumes --remove-orphans --timeout 0")
	})
	return s
}

// vendorProject is project for a file in testdata. Those files avoid the tag kbroker, because docker-compose.yml rebuilds it
// meanwhile, and Compose would replace their containers in the middle of a test.
func vendorProject(t *testing.T, name string, env ...string) *shell {
	return project(t, "test/containers/testdata/compose/"+name+".yml", env...)
}

func (s *shell) try(line string) (string, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.t.Context()), patience) // cleanups run commands too
	defer cancel()
	cmd := kafka.Command(ctx, "sh", "-ec", line)
	cmd.Dir, cmd.Env = repository, append(os.Environ(), s.env...)
	return kafka.Output(cmd, io.Discard)
}

// run returns the output of the last line.
func (s *shell) run(lines ...string) (out string) {
	s.t.Helper()
	for _, line := range lines {
		var err error
		out, err = s.try(line)
		require.NoError(s.t, err)
	}
	return out
}

// refused returns the output of a line that must fail.
func (s *shell) refused(line string) string {
	s.t.Helper()
	out, err := s.try(line)
	require.ErrorContains(s.t, err, "exit status", out)
	return out
}

// replace gives the project new containers and new anonymous volumes.
func (s *shell) replace() {
	s.t.Helper()
	s.run("docker compose rm --stop --force --volumes", "docker compose up --wait")
}

// produce and requireRecords run a client in the service kafka. Like produceAt and requireRecordsAt, which run it on the
// host, they use the numbers from 1 to 100 in the topic orders.
func (s *shell) produce() {
	s.t.Helper()
	s.run("seq 100 | docker compose exec -T kafka kbroker produce orders")
}

func (s *shell) requireRecords() {
	s.t.Helper()
	require.ElementsMatch(s.t, numbers(), strings.Fields(s.run("docker compose exec -T kafka kbroker consume orders --until end 2>/dev/null")))
}

func numbers() (values []string) {
	for i := range 100 {
		values = append(values, fmt.Sprint(i+1))
	}
	return values
}

func produceAt(t *testing.T, bootstrap string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.DefaultProduceTopic("orders"), kgo.AllowAutoTopicCreation(),
		kgo.RecordDeliveryTimeout(patience), kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(100*time.Millisecond))
	require.NoError(t, err)
	defer client.Close()
	var records []*kgo.Record
	for _, value := range numbers() {
		records = append(records, kgo.StringRecord(value))
	}
	require.NoError(t, client.ProduceSync(t.Context(), records...).FirstErr())
}

func requireRecordsAt(t *testing.T, bootstrap string, options ...kgo.Opt) {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(bootstrap), kgo.ConsumeTopics("orders"))...)
	require.NoError(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var values []string
	for len(values) < len(numbers()) && ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	require.ElementsMatch(t, numbers(), values)
}

func eventually(t *testing.T, check func(*assert.CollectT)) {
	t.Helper()
	require.EventuallyWithT(t, check, patience, 500*time.Millisecond)
}
