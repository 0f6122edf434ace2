package compaction

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/printable"
	"github.com/kbroker/kbroker/internal/metadata"
)

// ReaderAdvice says what to do about a group's or a client's partitions of one topic that are in the same state.
type ReaderAdvice struct {
	Group   string      `json:"group"`
	Topic   string      `json:"topic"`
	State   ReaderState `json:"state"`
	Problem string      `json:"problem"`
	Remedy  string      `json:"remedy"`
	// Command carries out the last step of the remedy in a POSIX shell. It is empty if it cannot name the group.
	Command string `json:"command,omitempty"`
	// Acknowledge is the command that ends the report of a miss without a change to the reader.
	Acknowledge string `json:"acknowledge,omitempty"`
	// ClientID and Host are set instead of Group.
	ClientID string `json:"clientId,omitempty"`
	Host     string `json:"host,omitempty"`
}

// IsNotice reports whether the reader is a client that shows no sign of an old copy, such as a tool that browses the topic.
func (r Reader) IsNotice() bool { return r.Host != "" && r.State == ReaderPossiblyMissed }

// IsSummedUp reports whether the advice has one entry for all such readers of a topic, so that tables leave them out.
func (r Reader) IsSummedUp() bool { return r.IsNotice() || r.Expired }

// adviseExpired returns one entry for each topic, because a cache may take a new group id at every start.
func adviseExpired(readers []Reader) (advice []ReaderAdvice) {
	byTopic := map[string]map[string]bool{}
	for _, r := range readers {
		if !r.Expired {
			continue
		}
		if byTopic[r.Topic] == nil {
			byTopic[r.Topic] = map[string]bool{}
		}
		byTopic[r.Topic][r.Group] = true
	}
	for _, topic := range lists.SortedKeys(byTopic) {
		groups := lists.SortedKeys(byTopic[topic])
		a := ReaderAdvice{Group: groups[0], Topic: topic, State: ReaderMissed,
			Problem: fmt.Sprintf("At least %d groups, such as %s, had missed tombstones of %s when their offsets expired.", len(groups), groups[0], topic),
			Remedy:  "Nothing is needed unless such a group comes back with its old local state. This report ends 30 days after the miss."}
		if len(groups) == 1 {
			a.Problem = fmt.Sprintf("Group %s had missed tombstones of %s when its offsets expired.", a.Group, topic)
			a.Acknowledge = commandLine("compaction acknowledge", topic, "--group", a.Group)
		}
		advice = append(advice, a)
	}
	return advice
}

// adviseNotices returns one entry for each topic, because a web UI may use a new client id for every page.
func adviseNotices(readers []Reader) (advice []ReaderAdvice) {
	byTopic := map[string][]Reader{}
	for _, r := range readers {
		if r.IsNotice() {
			byTopic[r.Topic] = append(byTopic[r.Topic], r)
		}
	}
	for _, topic := range lists.SortedKeys(byTopic) {
		last := slices.MaxFunc(byTopic[topic], func(a, b Reader) int { return a.Missed.Compare(b.Missed.Time) })
		advice = append(advice, ReaderAdvice{Topic: topic, State: ReaderPossiblyMissed, ClientID: last.ClientID, Host: last.Host,
			Problem: fmt.Sprintf("Clients have read %s below removed tombstones, most recently %s on %s. Browsing a topic does that.",
				topic, last.ClientID, last.Host),
			Remedy: "Nothing is needed unless one of them has resumed from state that is older than those tombstones. This notice ends after a day."})
	}
	return advice
}

// adviseReaders takes readers that are sorted by state, group and topic.
func adviseReaders(all []Reader) []ReaderAdvice {
	advice, readers := []ReaderAdvice{}, slices.DeleteFunc(slices.Clone(all), Reader.IsSummedUp)
	for len(readers) > 0 {
		first := readers[0]
		n := slices.IndexFunc(readers, func(r Reader) bool {
			return r.State != first.State || r.Group != first.Group || r.Topic != first.Topic || r.ClientID != first.ClientID || r.Host != first.Host
		})
		if n < 0 {
			n = len(readers)
		}
		advice, readers = append(advice, advise(readers[:n])), readers[n:]
	}
	advice = append(advice, adviseExpired(all)...)
	return append(advice, adviseNotices(all)...)
}

func advise(readers []Reader) ReaderAdvice {
	var names []string
	for _, r := range readers {
		names = append(names, admin.PartitionName(r.Topic, r.Partition))
	}
	r := slices.MinFunc(readers, func(a, b Reader) int { return a.Deadline.Compare(b.Deadline.Time) })
	if r.Host != "" {
		return adviseClient(r, admin.AbridgePartitions(names))
	}
	return adviseGroup(r, admin.AbridgePartitions(names))
}

func adviseClient(r Reader, partitions string) ReaderAdvice {
	a := ReaderAdvice{ClientID: r.ClientID, Host: r.Host, Topic: r.Topic, State: r.State,
		Acknowledge: commandLine("compaction acknowledge", r.Topic, "--client", r.ClientID)}
	a.Problem = fmt.Sprintf("Client %s on %s has resumed below removed tombstones in %s", r.ClientID, r.Host, partitions)
	switch r.State {
	case ReaderReset:
		a.Problem += ", and was told to start over."
		a.Remedy = "Check that it has discarded its copy. A GlobalKTable needs a restart of its application."
	default:
		a.Problem += ", so it may keep keys that were deleted."
		a.Remedy = "Discard what it has stored from the topic, and have it read the topic again. If it stores nothing, add it to " +
			metadata.IgnoredReadersKey + "."
	}
	return a
}

func adviseGroup(r Reader, partitions string) ReaderAdvice {
	a := ReaderAdvice{Group: r.Group, Topic: r.Topic, State: r.State}
	if !r.Missed.IsZero() {
		a.Acknowledge = commandLine("compaction acknowledge", r.Topic, "--group", r.Group)
	}
	forget := commandLine("group delete-offsets", r.Group, "--topic", r.Topic)
	switch r.State {
	case ReaderMissed:
		a.Problem = fmt.Sprintf("Group %s has missed tombstones in %s, so it may keep keys that were deleted.", r.Group, partitions)
		a.Remedy = "Stop its consumers, discard what they have stored from the topic, and have them read it again."
		// A reset alone clears the record only in a log that starts at offset 0.
		if forget != "" && r.Committed >= 0 {
			a.Command = forget + " && " + commandLine("group reset", r.Group, "--topic", r.Topic, "--to-earliest", "--execute")
		}
	case ReaderHeld:
		a.Problem = fmt.Sprintf("Tombstones in %s are kept until group %s has read them.", partitions, r.Group)
		if !r.Deadline.IsZero() {
			a.Problem += fmt.Sprintf(" From %s on, %s ends that hold.", r.Deadline, metadata.HoldTimeoutKey)
		}
		a.Remedy = "Let the group catch up. If it no longer reads the topic, delete its offsets."
		if a.Command = forget; r.Committed < 0 {
			a.Remedy, a.Command = "The group has members but no offset there. Let it commit, or stop its members.", ""
		}
	case ReaderPossiblyMissed, ReaderReset:
		a.Problem = fmt.Sprintf("Tombstones in %s were removed while group %s was behind them, probably without harm.", partitions, r.Group)
		a.Remedy = "Nothing is needed if it was reading from the beginning into an empty copy, or had read them before."
	}
	return a
}

var plainWord = regexp.MustCompile(`^[\w.-][\w.=:/@-]*$`)

// commandLine returns a kbroker command that is safe to paste, although any client can choose the name of a group. It returns ""
// if a word cannot be shown as it is.
func commandLine(subcommand, operand string, flags ...string) string {
	words := append([]string{operand}, flags...)
	if strings.HasPrefix(operand, "-") {
		words = slices.Concat(flags, []string{"--", operand})
	}
	for i, word := range words {
		if printable.Escape(word) != word {
			return ""
		}
		if !plainWord.MatchString(word) {
			words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return "kbroker " + subcommand + " " + strings.Join(words, " ")
}
