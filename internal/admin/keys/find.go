package keys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/keyview"
	"github.com/kbroker/kbroker/protocol/record"
)

// Findings says where the keys of a request are. Unlike a receipt, it has keys.
type Findings struct {
	// Found counts the matches. Complete is set if all topics were searched, and no doubt is left that was not ignored.
	Found    int  `json:"found"`
	Complete bool `json:"complete"`
	// NotFound are the values of the selector without any match. The first value is 1.
	NotFound []int            `json:"notFound"`
	Topics   []*TopicFindings `json:"topics"`
}

// TopicFindings is the result for one topic.
type TopicFindings struct {
	Topic string `json:"topic"`
	// Coverage is unknown if it is so for any value of the selector.
	Coverage keyview.Coverage `json:"coverage"`
	// Records were read. Keyless of them have no key, so nothing is known about them.
	Records int64               `json:"records"`
	Keyless int64               `json:"keyless"`
	Forms   []keyview.FormCount `json:"forms"`
	Matches []*Match            `json:"matches"`
	Doubts  []Doubt             `json:"doubts"`
	Tally
	// Problem says why the topic was not searched to its end.
	Problem string `json:"problem,omitempty"`
	// Retention is set if the topic has matching values and is not compacted.
	Retention *Retention `json:"retention,omitempty"`

	err     error
	policy  policy
	absence absence
	// lookedUp is set if the leaders have searched for exact bytes, so that the other keys were not read.
	lookedUp bool
}

// Match is a key in one partition, with its newest record.
type Match struct {
	Key   keyview.View `json:"key"`
	Bytes []byte       `json:"keyBase64"`
	Place
	// Values counts its records with a value, also those that are overwritten, deleted or aborted but still in the log.
	// The plan of an erasure of exact bytes counts only the newest record.
	Values int `json:"values"`
	// KeyStays is set in a search by value if the key's newest record does not match. Compaction alone then removes the values.
	// Place and Values describe only the matching records in such a search.
	KeyStays bool  `json:"keyStays,omitempty"`
	Owner    Owner `json:"owner,omitempty"`

	// ownerOffset is the offset of the value that Owner describes.
	ownerOffset int64
	// selectedBy are the positions of the selector's values.
	selectedBy []int
	// identity is that of keyview.Decoder.Identity.
	identity string
	// headers are those that a consumer needs to read the key.
	headers []record.KeyValue
	// deleted is set if the newest record is a tombstone outside of a transaction, which might have been aborted.
	deleted bool
	// erased is set if the newest record is the tombstone of an erasure.
	erased bool
	// deletedInSource is set if a mirror has copied that tombstone.
	deletedInSource bool
	// firstValueOffset and lastValueTime describe the records that Values counts.
	firstValueOffset, lastValueTime int64
}

// Values counts the records with a value of all matches.
func (f *TopicFindings) Values() (n int) {
	for _, m := range f.Matches {
		n += m.Values
	}
	return n
}

// Find reads each topic once. It needs only Kafka's protocol, and the permission READ.
func (r *Request) Find(ctx context.Context) (*Findings, error) {
	c, err := r.catalog(ctx)
	if err != nil {
		return nil, err
	}
	names, err := r.selectTopics(c)
	if err != nil {
		return nil, err
	}
	return r.find(ctx, c, names, toList)
}

// purpose says what a search must find out about a key.
type purpose uint8

const (
	// toList needs all records of a key, because a tombstone may hide values that are still in the log.
	toList purpose = iota
	// toErase needs only the newest record in a compacted topic, because the erasure removes all that are older.
	toErase
)

func (r *Request) find(ctx context.Context, c catalog, names []string, why purpose) (*Findings, error) {
	var topics []*TopicFindings
	room := r.newRoom()
	for _, name := range names {
		f, err := r.search(ctx, name, room, why)
		if err != nil {
			return nil, err
		}
		topics = append(topics, f)
	}
	doubts := sharedIDs(topics, r.sharedIDEffect())
	if r.Topic != "" {
		doubts[r.Topic] = topicsTakenForKeys(r.Selector, r.sumUp(topics).NotFound, c.topics)
	}
	hasPlace := slices.ContainsFunc(topics, func(f *TopicFindings) bool { return f.absence.hasPlace })
	for _, f := range topics {
		doubts[f.Topic] = append(doubts[f.Topic], f.absence.raise(&f.Coverage, hasPlace)...)
		f.Doubts = append(f.Doubts, r.weigh(doubts[f.Topic])...)
	}
	return r.sumUp(topics), nil
}

func (r *Request) sumUp(topics []*TopicFindings) *Findings {
	all, found := &Findings{Complete: true, NotFound: []int{}, Topics: topics}, make([]bool, len(r.Selector.Values()))
	for _, f := range topics {
		all.Found += len(f.Matches)
		all.Complete = all.Complete && f.err == nil && !slices.ContainsFunc(f.Doubts, Doubt.stands)
		for _, m := range f.Matches {
			for _, value := range m.selectedBy {
				found[value] = true
			}
		}
	}
	for i := range found {
		if !found[r.Selector.Original(i)] {
			all.NotFound = append(all.NotFound, i+1)
		}
	}
	return all
}

// search reads one topic, or has its leaders look the keys up. It returns an error only if the whole request must end.
func (r *Request) search(ctx context.Context, name string, room *room, why purpose) (*TopicFindings, error) {
	unusedRoom := *room
	collector, err := r.newCollector(name, room)
	if err != nil {
		return nil, err
	}
	topic := r.topic(name)
	policy := topic.policy(ctx)
	// Plan refuses a single topic that is not compacted, even if the user may not read its configs.
	isCompacted := r.Topic != "" || (policy.err == nil && !policy.uncompacted)
	exactKeys := r.Selector.ExactKeys()
	looksUp := why == toErase && isCompacted && exactKeys != nil
	var gaps Gaps
	if looksUp {
		gaps, err = topic.newestRecords(ctx, exactKeys, collector)
	}
	// A lookup does not show the values before an application's tombstone. While the lag keeps those, an undo could bring them back, so
	// the key needs a tombstone of the erasure too.
	if looksUp && err == nil && policy.keepsOldValues && collector.hasKeyDeletedByOthers() {
		looksUp, *room = false, unusedRoom
		collector, err = r.newCollector(name, room)
	}
	if !looksUp && err == nil {
		gaps, err = topic.everyRecord(ctx, func(partition int32, s *scan) step {
			s.visit = func(r *record.Record) error { return collector.add(ctx, partition, r, s.inTransaction) }
			return s.step
		}, r.progressOf(ctx, name))
	}
	if err != nil && (r.Topic != "" || errors.Is(err, context.Canceled) || errors.Is(err, ErrTooManyMatches)) {
		return nil, err
	}
	if err = cmp.Or(err, gaps.Err(name)); err == nil && !policy.uncompacted {
		err = topic.settleTransactions(ctx, collector)
	}
	collector.lookedUp = looksUp
	f := collector.conclude(policy.uncompacted, err != nil)
	if !policy.uncompacted {
		f.Doubts = append(f.Doubts, doubtsAboutOwners(f.Matches, why)...)
	}
	f.Topic, f.Doubts, f.policy = name, r.weigh(f.Doubts), policy
	if f.err = err; f.err != nil {
		f.Problem = f.err.Error()
	}
	if policy.uncompacted {
		f.Retention = policy.retentionOf(f.Matches)
	}
	return f, nil
}

// progressOf returns a function that takes the number of offsets that were just read.
func (r *Request) progressOf(ctx context.Context, topic string) func(offsets int64) {
	if r.Progress == nil {
		return func(int64) {}
	}
	ctx, cancel := context.WithTimeout(ctx, min(r.Patience, sideQuestionTimeout))
	defer cancel()
	var done, total int64
	starts, ends, _ := admin.OffsetRanges(ctx, r.Client.Kadm, []string{topic}) // The search itself reports what is wrong.
	ends.Each(func(end kadm.ListedOffset) {
		total += max(0, end.Offset-max(0, admin.OffsetOf(starts, topic, end.Partition)))
	})
	return func(offsets int64) {
		done += offsets
		r.Progress(topic, done, total)
	}
}

func plural[N int | int64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
