package plan

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
)

// These limits keep the summary of the transactional ids small.
const (
	maxWriters = 100
	maxOpenIDs = 3
)

// Producer is a producer that has written to the source in transactions.
type Producer struct {
	// TransactionalID is empty if the source has not named it.
	TransactionalID string
	Topics          []string
	LastWriteMs     int64
	Open            bool
}

// Producers is what the source has told about the transactional producers of some topics.
type Producers struct {
	ByID map[int64]*Producer
	// Unread has a reason for each topic that may have further producers.
	Unread map[string]string
	// WhyUnnamed explains the producers without a transactional id, if there are any.
	WhyUnnamed string
}

// Summary combines the ids of each job, because Flink takes a new id for every checkpoint and subtask. The writers with open
// transactions come first, and then those that have written last.
func (p Producers) Summary() *mirrorapi.Transactions {
	var unnamed []*Producer
	byPattern := map[string][]*Producer{}
	for _, producer := range p.ByID {
		if producer.TransactionalID == "" {
			unnamed = append(unnamed, producer)
			continue
		}
		pattern := patternOf(producer.TransactionalID)
		byPattern[pattern] = append(byPattern[pattern], producer)
	}
	writers := make([]mirrorapi.TransactionalWriter, 0, len(byPattern))
	for pattern, producers := range byPattern {
		writers = append(writers, writerOf(pattern, producers))
	}
	lists.SortFunc(writers, func(a, b mirrorapi.TransactionalWriter) int {
		return cmp.Or(cmp.Compare(b.Open, a.Open), cmp.Compare(b.LastWriteMs, a.LastWriteMs), cmp.Compare(a.Name, b.Name))
	})
	shown := min(len(writers), maxWriters)
	summary := &mirrorapi.Transactions{Writers: writers[:shown], Unknown: p.describeUnread()}
	for _, w := range writers[shown:] {
		summary.OmittedIDs += w.IDs
	}
	if len(unnamed) > 0 {
		const text = "transactions were written to %s, but the source does not name %d of their producers: %s"
		summary.Unknown = append(summary.Unknown, fmt.Sprintf(text, mirrorapi.Some(topicsOf(unnamed)), len(unnamed), p.WhyUnnamed))
	}
	return summary
}

// describeUnread returns one sentence for each reason.
func (p Producers) describeUnread() []string {
	topics := map[string][]string{}
	for _, topic := range lists.SortedKeys(p.Unread) {
		reason := p.Unread[topic]
		topics[reason] = append(topics[reason], topic)
	}
	sentences := []string{}
	for _, reason := range lists.SortedKeys(topics) {
		sentences = append(sentences, fmt.Sprintf("the producers of %s could not be listed: %s", mirrorapi.Some(topics[reason]), reason))
	}
	return sentences
}

func writerOf(pattern string, producers []*Producer) mirrorapi.TransactionalWriter {
	w := mirrorapi.TransactionalWriter{Name: pattern, IDs: len(producers), Topics: topicsOf(producers), LastWriteMs: mirrorapi.Unknown}
	if len(producers) == 1 {
		w.Name = producers[0].TransactionalID
	}
	open := []string{}
	for _, producer := range producers {
		w.LastWriteMs = max(w.LastWriteMs, producer.LastWriteMs)
		if producer.Open {
			open = append(open, producer.TransactionalID)
		}
	}
	lists.Sort(open)
	w.Open = len(open)
	w.OpenIDs = open[:min(len(open), maxOpenIDs)]
	return w
}

func topicsOf(producers []*Producer) []string {
	topics := map[string]bool{}
	for _, producer := range producers {
		for _, topic := range producer.Topics {
			topics[topic] = true
		}
	}
	return lists.SortedKeys(topics)
}

var uuidPattern = regexp.MustCompile(`[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// patternOf replaces the parts of an id that frameworks generate: UUIDs, numbers between hyphens, and a number at the end. Other
// digits belong to the name of the job, so "etl2-0-17" becomes "etl2-*-*".
func patternOf(id string) string {
	parts := strings.Split(uuidPattern.ReplaceAllLiteralString(id, "*"), "-")
	for i, part := range parts {
		word := strings.TrimRight(part, "0123456789")
		if word != part && (word == "" || i == len(parts)-1) {
			parts[i] = word + "*"
		}
	}
	return strings.Join(parts, "-")
}
