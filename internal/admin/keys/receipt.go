package keys

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/compaction"
	"github.com/kbroker/kbroker/internal/admin/keyview"
	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
)

// ErrOtherSelector means that a receipt is for other people, or that they were selected in another way.
var ErrOtherSelector = errors.New("the receipt is not for these keys")

var errDamagedReceipt = errors.New("the receipt is damaged, or is not that of this topic")

// Receipt is the progress of an erasure, and in the end its proof. It has no key and no value (keys.Q5).
type Receipt struct {
	Summary string `json:"summary"`
	// Receipt is set once nothing is left to wait for. It is then the same as ID, which the lines in the audit logs have.
	Receipt   string `json:"receipt,omitempty"`
	ID        string `json:"id"`
	Reference string `json:"reference,omitempty"`
	// Complete is set if no topic has a matching value from before Began, and Erased if no key was written again either.
	Complete bool      `json:"complete"`
	Erased   bool      `json:"erased"`
	Began    time.Time `json:"began"`
	Ended    time.Time `json:"ended,omitzero"`
	// Keys counts the values of the selector, and Found the keys that have matched.
	Keys  int `json:"keys"`
	Found int `json:"found"`
	// NotFound are the values without a match, and WrittenAgain those that have got a new record. The first value is 1.
	NotFound     []int `json:"notFound"`
	WrittenAgain []int `json:"writtenAgain"`

	Cluster    string                       `json:"clusterId"`
	Selector   HashedSelector               `json:"selector"`
	Topics     []*TopicErasure              `json:"topics"`
	Obstacles  []compaction.ErasureObstacle `json:"obstacles"`
	NotCovered []string                     `json:"notCovered"`
	// TombstoneNote says how long the erased keys stay in their tombstones. It is empty if there are none.
	TombstoneNote string `json:"tombstoneNote,omitempty"`
}

// HashedSelector is what a receipt says about its request.
type HashedSelector struct {
	Kind string `json:"kind"`
	Salt string `json:"salt"`
	Hash string `json:"hash"`
	Note string `json:"note"`
	// Patterns and Decoders are those of the request.
	Patterns []string          `json:"topics,omitempty"`
	Decoders map[string]string `json:"decoders,omitempty"`
	// Excluded are the topics that match a pattern, but that the user has left out.
	Excluded []string `json:"excludedTopics,omitempty"`
}

// FormCount says how many records with a value were read in one form.
type FormCount struct {
	Form    string `json:"form"`
	Records int64  `json:"records"`
}

// TopicErasure is the part of a receipt about one topic.
type TopicErasure struct {
	Topic string `json:"topic"`
	// Coverage is what the search has shown, and ReadAs how it has read the keys, or in a search by value the values. With LookedUp, the
	// leaders have searched for exact bytes, and only the matches were read.
	Coverage keyview.Coverage `json:"coverage"`
	ReadAs   []FormCount      `json:"readAs"`
	LookedUp bool             `json:"lookedUp,omitempty"`
	Tally
	// Found counts the matches, and Types are their record types. KeysKept of them lose only older values.
	Found    int      `json:"found"`
	Types    []string `json:"types,omitempty"`
	KeysKept int      `json:"keysKept,omitempty"`
	// Orphans are among KeysKept.
	Orphans Orphans `json:"orphans,omitzero"`
	// Unknown says why somebody who was not found may be in the topic all the same. It makes the receipt incomplete.
	Unknown string `json:"unknown,omitempty"`
	// Problem says why the topic could not be searched or erased, and Retention how long it keeps values without compaction.
	// Either makes the receipt incomplete.
	Problem   string     `json:"problem,omitempty"`
	Retention *Retention `json:"retention,omitempty"`
	// Ignored are the doubts that the user has set aside, and Warnings those that needed no decision.
	Ignored  []DoubtKind `json:"ignored,omitempty"`
	Warnings []DoubtKind `json:"warnings,omitempty"`
	// NotFound counts the values of the selector without a match in this topic.
	NotFound int `json:"notFoundCount"`

	// Tombstones counts them by partition. Below has the offset of each partition below which the values go. Starts are the log
	// starts after the search, which has not seen the records below them.
	Tombstones map[int32]int   `json:"tombstones"`
	Below      map[int32]int64 `json:"below,omitempty"`
	Starts     map[int32]int64 `json:"logStarts,omitempty"`
	// TombstonesBelow has the offset after the last tombstone of an erased key, by partition. Those tombstones have the keys, and stay for
	// consumers that are away. TombstonesRemovedBy is when they will be gone, or zero if the brokers have not said.
	TombstonesBelow     map[int32]int64 `json:"tombstonesBelow,omitempty"`
	TombstonesRemovedBy time.Time       `json:"tombstonesRemovedBy,omitzero"`
	// Compaction is nil if nothing is erased from the topic.
	Compaction *compaction.Run `json:"compaction,omitempty"`
	// TopicID and Partitions are set in an erasure of records. ErasedBefore counts the records of earlier requests, which the search
	// has not seen. The brokers confirm those too, which an erasure of keys notes in ErasedBeforeConfirmed.
	TopicID               string              `json:"topicId,omitempty"`
	Partitions            []*PartitionErasure `json:"partitions,omitempty"`
	ErasedBefore          int64               `json:"erasedBefore,omitempty"`
	ErasedBeforeConfirmed bool                `json:"erasedBeforeConfirmed,omitempty"`
	// Confirmed is set once Brokers have searched their copies, and found nothing in the way.
	Confirmed bool    `json:"confirmed"`
	Brokers   []int32 `json:"brokers"`

	// lastQuery is what the brokers were last asked about erased records, without the receipt for their audit log.
	lastQuery *copies.RecordQuery
}

// Shortfall says why the topic makes the receipt incomplete, or is empty.
func (e *TopicErasure) Shortfall() string { return cmp.Or(e.Hindrance(), e.Unknown) }

// Hindrance says why the matches in the topic are not erased, or is empty.
func (e *TopicErasure) Hindrance() string {
	if e.Problem == "" && e.Retention != nil {
		return e.Retention.Message
	}
	return e.Problem
}

// LacksPlace reports whether the receipt warns that no record has the selected field, key or header. No other doubt about the form is
// only a warning.
func (e *TopicErasure) LacksPlace() bool { return slices.Contains(e.Warnings, DoubtForm) }

func (e *TopicErasure) ignoresValues() bool {
	return slices.ContainsFunc(e.Ignored, DoubtKind.leavesValues)
}

func (e *TopicErasure) warnsOfSimilar() bool {
	return slices.Contains(e.Warnings, DoubtNear) || slices.Contains(e.Warnings, DoubtUndecodable)
}

func (e *TopicErasure) isPending() bool {
	return (e.Compaction != nil || e.TopicID != "") && e.Problem == "" && !e.Confirmed
}

func (r *Request) newReceipt(cluster string, began time.Time, f *Findings) *Receipt {
	rc := r.openReceipt(cluster, began, r.Selector, f.Found)
	rc.Keys, rc.NotFound, rc.NotCovered = len(r.Selector.Values()), f.NotFound, r.limitsOf(f)
	return rc
}

// hashable is a selector of keys or of records.
type hashable interface {
	Kind() string
	Hash(salt []byte) string
}

// openReceipt returns what the erasures of keys and of records have in common.
func (r *Request) openReceipt(cluster string, began time.Time, selector hashable, found int) *Receipt {
	salt := rand.Text()
	rc := &Receipt{Summary: "Not confirmed: values may remain.", ID: model.NewUUID().String(), Reference: r.Reference, Began: began.UTC(),
		Found: found, WrittenAgain: []int{}, Cluster: cluster, Obstacles: []compaction.ErasureObstacle{},
		Selector: HashedSelector{Kind: selector.Kind(), Salt: salt, Hash: selector.Hash([]byte(salt)), Patterns: r.Patterns,
			Decoders: r.Decoders, Note: "Whoever has this receipt can test guessable keys, such as numbers or addresses, against the hash."}}
	if found == 0 {
		rc.Summary = "Nothing was found. " + rc.Summary
	}
	return rc
}

func (r *Request) newTopicErasure(f *TopicFindings) *TopicErasure {
	e := &TopicErasure{Topic: f.Topic, Coverage: f.Coverage, Found: len(f.Matches), NotFound: len(r.Selector.Values()) - len(valuesOf(f.Matches, 0)),
		Tally: f.Tally, LookedUp: f.lookedUp, ReadAs: []FormCount{}, Tombstones: map[int32]int{}, Brokers: []int32{}}
	for _, form := range f.Forms {
		e.ReadAs = append(e.ReadAs, FormCount{form.Form, form.Records})
	}
	if f.Keyless > 0 {
		e.ReadAs = append(e.ReadAs, FormCount{"no key", f.Keyless})
	}
	if !f.policy.uncompacted {
		e.Orphans = orphansAmong(f.Matches)
	}
	types := map[string]bool{}
	for _, m := range f.Matches {
		if types[m.Key.Type] = true; m.KeyStays {
			e.KeysKept++
		}
	}
	delete(types, "")
	e.Types = lists.SortedKeys(types)
	return e
}

func (rc *Receipt) addTopic(e *TopicErasure, f *TopicFindings) {
	if e.Compaction == nil && e.Problem == "" {
		rc.addLimits(limitBelowLogStart)
	}
	rc.noteDoubts(e, f.Doubts)
	rc.Topics = append(rc.Topics, e)
}

// issue completes a receipt whose topics are no longer pending. An unknown topic leaves it incomplete even if the user has ignored
// the doubt, unless the request is only about exact bytes.
func (rc *Receipt) issue(now time.Time, exact bool) {
	var short, ignored, warned []string
	keys, kept, topics := 0, 0, 0
	for _, e := range rc.Topics {
		if e.ignoresValues() {
			ignored = append(ignored, e.Topic)
		}
		if e.warnsOfSimilar() {
			warned = append(warned, e.Topic)
		}
		if e.Shortfall() != "" || (e.Coverage == keyview.Unknown && !exact) {
			short = append(short, e.Topic)
		}
		if e.Confirmed && e.Found > 0 {
			keys, kept, topics = keys+e.Found-e.KeysKept, kept+e.KeysKept, topics+1
		}
	}
	rc.Receipt, rc.Ended, rc.Complete = rc.ID, now.UTC(), len(short) == 0
	rc.TombstoneNote = rc.describeTombstones()
	rc.Erased = rc.Complete && len(rc.WrittenAgain) == 0
	rc.Summary = fmt.Sprintf("Erased %s in %s.", plural(keys, "key"), plural(topics, "topic"))
	if rc.Found == 0 {
		rc.Summary = "Nothing was found."
	} else if n := len(rc.NotFound); n > 0 {
		rc.Summary += fmt.Sprintf(" Nothing was found for %d of the %d asked for.", n, rc.Keys)
	}
	if kept > 0 {
		rc.Summary += fmt.Sprintf(" Removed older values of %s.", plural(kept, "other key"))
	}
	rc.Summary += rc.whatStays()
	if len(warned) > 0 {
		rc.Summary += fmt.Sprintf(" Similar or undecodable keys keep their values in %s.", admin.Abridge(warned))
	}
	if len(ignored) > 0 {
		rc.Summary += fmt.Sprintf(" Keys that were ignored keep their values in %s.", admin.Abridge(ignored))
	}
	if len(rc.WrittenAgain) > 0 {
		rc.Summary += " New records were written meanwhile."
	}
	if !rc.Complete {
		rc.Summary = fmt.Sprintf("Incomplete: values may remain in %s. %s", admin.Abridge(short), rc.Summary)
	}
}

// Compaction sums up the progress of all topics.
func (rc *Receipt) Compaction() (sum compaction.Run) {
	for _, e := range rc.Topics {
		if e.Compaction != nil {
			sum.Replicas, sum.Compacted = sum.Replicas+e.Compaction.Replicas, sum.Compacted+e.Compaction.Compacted
		}
	}
	return sum
}

// checkReceipt refuses a receipt of another request. A receipt may come from a file or a browser.
func (r *Request) checkReceipt(rc *Receipt) error {
	isMalformed := func(e *TopicErasure) bool {
		if e == nil || e.TopicID != "" || (r.Topic != "" && e.Topic != r.Topic) {
			return true
		}
		return e.Compaction != nil && (e.Compaction.Topic != e.Topic || len(e.Compaction.UpTo) == 0 || len(e.Below) == 0)
	}
	if len(rc.Topics) == 0 || slices.ContainsFunc(rc.Topics, isMalformed) {
		return errDamagedReceipt
	}
	return rc.checkSelector(r.Selector, ErrOtherSelector)
}

func (rc *Receipt) checkSelector(selector hashable, mismatch error) error {
	if rc.Selector.Hash != selector.Hash([]byte(rc.Selector.Salt)) {
		return fmt.Errorf("%w: its erasure selected by %s, with %s", mismatch, rc.Selector.Kind, plural(rc.Keys, "value"))
	}
	return nil
}
