package ordinary

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/internal/apps"
)

// Much harm is a matter of chance on both brokers, such as a commit that is under way during an election. With a thousand counts in a run,
// some are always higher on kbroker. So an event is repeated for as long as kbroker looks worse, and fails if it still does after
// decisiveRounds. A harm that hits half of the rounds on both brokers passes that test in more than 99 runs of 100.
const (
	decisiveRounds = 6
	// worseFactor is how many times as many victims kbroker must have, over all rounds.
	worseFactor = 3
)

// round is what the applications of one library have seen of an event, on each broker.
type round struct{ kbroker, kafka *apps.Harm }

type rounds []round

// worse returns the kinds of harm that kbroker has caused in all rounds but one, and to far more applications than Kafka.
func (all rounds) worse() (kinds []apps.HarmKind) {
	for _, kind := range apps.HarmKinds {
		own, kafkas, harmless := 0, 0, 0
		for _, r := range all {
			own += len(r.kbroker.Victims[kind])
			kafkas += victimsOrCrashes(r.kafka, kind)
			if len(r.kbroker.Victims[kind]) == 0 {
				harmless++
			}
		}
		if harmless <= 1 && own > worseFactor*kafkas {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

// victimsOrCrashes counts a crash as each lesser harm too. A consumer that reads a record twice on kbroker is not worse off than one that
// crashes on Kafka before it gets that far.
func victimsOrCrashes(h *apps.Harm, kind apps.HarmKind) int {
	if kind == apps.Error || kind == apps.Pause || kind == apps.Duplicate {
		return max(len(h.Victims[kind]), len(h.Victims[apps.Crash]))
	}
	return len(h.Victims[kind])
}

// sum returns the harm of all rounds together.
func (all rounds) sum() round {
	total := round{&apps.Harm{}, &apps.Harm{}}
	for _, r := range all {
		total.kbroker.Add(r.kbroker)
		total.kafka.Add(r.kafka)
	}
	return total
}

// comparison has the rounds of one event by the names of the libraries.
type comparison map[string]rounds

// suspects returns the libraries for which kbroker looks worse.
func (c comparison) suspects() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c)), func(library string) bool { return len(c[library].worse()) == 0 })
}

// String puts both brokers side by side, and adds an example of each harm.
func (c comparison) String() string {
	var b, examples strings.Builder
	table := tabwriter.NewWriter(&b, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "library\trounds\tharmed on kbroker\tlongest pause of a writer, a group\tharmed on Kafka\tlongest pauses")
	for _, library := range slices.Sorted(maps.Keys(c)) {
		total := c[library].sum()
		fmt.Fprintf(table, "%s\t%d\t%s\t%s\n", library, len(c[library]), describe(total.kbroker), describe(total.kafka))
		for _, kind := range apps.HarmKinds {
			for _, example := range firstOf(total.kbroker.Victims[kind]) {
				fmt.Fprintf(&examples, "  kbroker, %s: %.300s\n", kind, example)
			}
			for _, example := range firstOf(total.kafka.Victims[kind]) {
				fmt.Fprintf(&examples, "  Kafka, %s: %.300s\n", kind, example)
			}
		}
	}
	table.Flush()
	return b.String() + examples.String()
}

func firstOf(examples []string) []string { return examples[:min(1, len(examples))] }

// describe returns two cells of the table.
func describe(h *apps.Harm) string {
	var counts []string
	for _, kind := range apps.HarmKinds {
		if n := len(h.Victims[kind]); n > 0 {
			counts = append(counts, fmt.Sprint(kind, "=", n))
		}
	}
	if len(counts) == 0 {
		counts = []string{"none"}
	}
	const precision = 100 * time.Millisecond
	return fmt.Sprintf("%s\t%s, %s", strings.Join(counts, " "), h.WriterPause.Round(precision), h.GroupPause.Round(precision))
}

// hasFailed leaves out pauses, which depend on the machine, and the duplicates and losses that the libraries' defaults allow.
func hasFailed(h *apps.Harm) bool {
	return len(slices.Concat(h.Victims[apps.Error], h.Victims[apps.Crash], h.Victims[apps.Silence], h.Victims[apps.Reset])) > 0
}

// summary lists the libraries that have failed in the first round of an event, for the table in docs/reference/compatibility.md.
func (c comparison) summary(event string) string {
	var onlyKafka, both, onlyKBroker []string
	for _, library := range slices.Sorted(maps.Keys(c)) {
		first := c[library][0]
		switch own, kafkas := hasFailed(first.kbroker), hasFailed(first.kafka); {
		case own && kafkas:
			both = append(both, library)
		case kafkas:
			onlyKafka = append(onlyKafka, library)
		case own:
			onlyKBroker = append(onlyKBroker, library)
		}
	}
	return fmt.Sprintf("| %s | %s | %s | %s |", event, strings.Join(onlyKafka, ", "), strings.Join(both, ", "), strings.Join(onlyKBroker, ", "))
}

func TestOnlyHarmThatRepeatsIsWorse(t *testing.T) {
	crashes := func(n int) *apps.Harm {
		return &apps.Harm{Victims: map[apps.HarmKind][]string{apps.Crash: make([]string, n)}}
	}
	for _, c := range []struct {
		kbroker, kafka []int
		worse          bool
	}{
		{kbroker: []int{0}, kafka: []int{0}},
		{kbroker: []int{1}, kafka: []int{0}, worse: true},
		{kbroker: []int{5}, kafka: []int{2}},
		{kbroker: []int{1, 0}, kafka: []int{0, 0}, worse: true},
		{kbroker: []int{30, 0, 0}, kafka: []int{0, 0, 0}},
		{kbroker: []int{4, 4, 4}, kafka: []int{0, 0, 4}},
		{kbroker: []int{23, 25, 0, 22, 20, 26}, kafka: []int{4, 0, 0, 9, 3, 5}, worse: true},
	} {
		var all rounds
		for i := range c.kbroker {
			all = append(all, round{crashes(c.kbroker[i]), crashes(c.kafka[i])})
		}
		require.Equal(t, c.worse, slices.Contains(all.worse(), apps.Crash), "%v against %v", c.kbroker, c.kafka)
	}

	others := &apps.Harm{Victims: map[apps.HarmKind][]string{apps.Duplicate: {"a", "b"}, apps.Silence: {"a"}}}
	require.Equal(t, []apps.HarmKind{apps.Silence}, rounds{{others, crashes(30)}}.worse())
}
