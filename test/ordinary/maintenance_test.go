package ordinary

import (
	"flag"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/apps"
	"github.com/kbroker/kbroker/test/internal/kit"
	"github.com/kbroker/kbroker/test/mutate"
)

var (
	maintenanceCases   = flag.String("maintenance", "", "compare kbroker and Apache Kafka in the events whose names match")
	maintenanceClients = flag.String("maintenance.clients", "", "the libraries, separated by commas; by default all")
)

// contest takes the same applications through events on both brokers.
type contest struct {
	workspace *kafka.Workspace
	binary    string
	libraries []apps.Library
}

func newContest(t *testing.T, libraries ...string) *contest {
	return &contest{workspace: kit.Workspace(t), binary: *kbroker, libraries: apps.Install(t, libraries...)}
}

// matchingEvents skips the test unless make maintenance runs it.
func matchingEvents(t *testing.T) []maintenanceEvent {
	if *maintenanceCases == "" {
		t.Skip("make maintenance runs this test")
	}
	pattern, err := regexp.Compile(*maintenanceCases)
	require.NoError(t, err)
	events := slices.DeleteFunc(slices.Clone(maintenanceEvents), func(e maintenanceEvent) bool { return !pattern.MatchString(e.name) })
	require.NotEmpty(t, events, "no event matches %q", *maintenanceCases)
	return events
}

func TestMaintenance(t *testing.T) {
	events, libraries := matchingEvents(t), apps.LibraryNames()
	if *maintenanceClients != "" {
		libraries = strings.Split(*maintenanceClients, ",")
	}
	c := newContest(t, libraries...)
	summary := []string{"| Event | Fail only on Kafka | Fail on both | Fail only on kbroker |", "|---|---|---|---|"}
	for _, e := range events {
		t.Run(e.name, func(t *testing.T) {
			result := c.compare(t, e)
			summary = append(summary, result.summary(e.name))
			if e.hangsRarely && slices.Contains(libraries, "kafkajs") {
				assert.False(t, newContest(t, "kafkajs").hangsRepeatedly(t, e), "KafkaJS consumers hang on kbroker")
			}
			for _, library := range result.suspects() {
				t.Errorf("%s is worse off on kbroker in %d rounds: %v", library, decisiveRounds, result[library].worse())
			}
		})
	}
	t.Logf("the first round of each event:\n%s", strings.Join(summary, "\n"))
}

// compare plays an event on both brokers, and repeats it for the libraries that look worse off on kbroker.
func (c *contest) compare(t *testing.T, e maintenanceEvent) comparison {
	result, libraries := comparison{}, c.libraries
	for i := 1; i <= decisiveRounds && len(libraries) > 0; i++ {
		own, kafkas := c.playOnBoth(t, e, i, libraries)
		played := comparison{}
		for _, l := range libraries {
			result[l.Name] = append(result[l.Name], round{own[l.Name], kafkas[l.Name]})
			played[l.Name] = result[l.Name]
		}
		t.Logf("the writers and groups that were harmed, up to round %d:\n%s", i, played)
		libraries = slices.DeleteFunc(slices.Clone(libraries), func(l apps.Library) bool { return !slices.Contains(result.suspects(), l.Name) })
	}
	return result
}

// CI has no time for Apache Kafka, where a stop of the coordinator crashes about one KafkaJS consumer in eight. Without the wait after the
// handover, it crashes most of them on kbroker.
func TestRollingRestartSparesKafkaJS(t *testing.T) {
	const attempts, tolerated = 3, 7 // A busy machine can crash some of the 30 groups through their timeouts.
	e, c := matchingEvents(t)[0], newContest(t, "kafkajs")
	for i := 1; i <= attempts; i++ {
		harm := c.play(t, e, kafka.KBroker, i, c.libraries)
		require.NotNil(t, harm, "inconclusive: %s could not be played", e.name)
		victims := harm["kafkajs"].Victims
		harmed := slices.Concat(victims[apps.Crash], victims[apps.Silence])
		t.Logf("%d applications have crashed or fallen silent: %v", len(harmed), harmed)
		if len(harmed) <= tolerated {
			return
		}
	}
	t.Errorf("each of %d rolling restarts has harmed more than %d applications", attempts, tolerated)
}

// hangsRepeatedly looks for a fault that hits only one restart in three, which is too rare for compare. It plays an event on kbroker alone,
// and reports whether KafkaJS consumers have fallen silent twice. On Apache Kafka they report a crash and recover.
func (c *contest) hangsRepeatedly(t *testing.T, e maintenanceEvent) bool {
	const attempts, atOnce = 18, 3
	var hangs atomic.Int32
	for first := 1; first <= attempts && hangs.Load() < 2; first += atOnce {
		var playing sync.WaitGroup
		for i := range atOnce {
			playing.Go(func() {
				harm := c.play(t, e, kafka.KBroker, first+i, c.libraries)["kafkajs"]
				if harm != nil && len(harm.Victims[apps.Silence]) > 0 {
					t.Logf("in round %d: %v", first+i, harm.Victims[apps.Silence])
					hangs.Add(1)
				}
			})
		}
		playing.Wait()
	}
	return hangs.Load() >= 2
}

// playOnBoth ends the test if the event cannot be played, because a missing result must not count as a good one. One library leaves
// the machine room for both clusters at once.
func (c *contest) playOnBoth(t *testing.T, e maintenanceEvent, round int, libraries []apps.Library) (own, kafkas harmByLibrary) {
	var playing sync.WaitGroup
	playing.Go(func() { own = c.play(t, e, kafka.KBroker, round, libraries) })
	if len(libraries) > 1 {
		playing.Wait()
	}
	kafkas = c.play(t, e, kafka.ApacheKafka, round, libraries)
	playing.Wait()
	require.True(t, own != nil && kafkas != nil, "inconclusive: %s could not be played on both brokers", e.name)
	return own, kafkas
}

// play returns nil if the event cannot be played.
func (c *contest) play(t *testing.T, e maintenanceEvent, software kafka.Software, round int, libraries []apps.Library) (harm harmByLibrary) {
	t.Run(fmt.Sprint(software, "-", round), func(t *testing.T) {
		o := kafka.Options{Software: software, Binary: c.binary}
		if software == kafka.ApacheKafka {
			var err error
			o.JVM, err = c.workspace.QuickJVM(t.Context(), kafka.DefaultVersion)
			require.NoError(t, err)
		}
		harm = e.play(t, c.workspace, o, round, libraries)
	})
	return harm
}

// portFaults take the remedies of internal/node/ports.go out. Each names an event and a library that must then be worse off.
// The prefix of their names keeps the simulator from taking their marks for its own.
var portFaults = []struct {
	name, file     string
	mutation       mutate.Mutation
	event, library string
	harm           apps.HarmKind
}{
	{"ports/close-after-handover", "internal/node/ports.go", mutate.ConditionFalse, "rolling-restart", "kafkajs", apps.Crash},
	{"ports/close-with-last-answer", "internal/server/conn.go", mutate.ConditionFalse, "full-restart", "kafkajs", apps.Silence},
	{"ports/accept-while-starting", "internal/server/sockets/sockets.go", mutate.ConditionFalse, "waiting-start", "platformatic-2", apps.Pause},
}

func TestDeliberateFaultsOfPortsAreFound(t *testing.T) {
	events, binary := matchingEvents(t), buildWithPortFaults(t)
	for _, fault := range portFaults {
		i := slices.IndexFunc(events, func(e maintenanceEvent) bool { return e.name == fault.event })
		if i < 0 {
			continue
		}
		t.Run(path.Base(fault.name), func(t *testing.T) {
			t.Setenv(mutate.Switch, fault.name)
			c := newContest(t, fault.library)
			c.binary = binary
			if events[i].hangsRarely {
				assert.True(t, c.hangsRepeatedly(t, events[i]))
				return
			}
			assert.Contains(t, c.compare(t, events[i])[fault.library].worse(), fault.harm)
		})
	}
}

// buildWithPortFaults returns a kbroker in which mutate.Switch selects a fault.
func buildWithPortFaults(t *testing.T) (binary string) {
	root, err := kafka.ModuleRoot()
	require.NoError(t, err)
	sources := mutate.Sources{}
	for _, fault := range portFaults {
		require.Equal(t, 1, sources.Add(t, filepath.Join(root, fault.file), fault.name, fault.mutation), "lines marked with %s", fault.name)
	}
	dir := t.TempDir()
	overlay, err := sources.Overlay(dir)
	require.NoError(t, err)
	binary = filepath.Join(dir, "kbroker")
	build := kafka.Command(t.Context(), "go", "build", "-overlay", overlay, "-o", binary, "./cmd/kbroker")
	build.Dir = root
	require.NoError(t, kafka.Run(build, io.Discard))
	return binary
}
