package keys

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/compaction"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
)

// One person has unusually many keys in a topic if they are more than manyKeys, or more than severalKeys with most of its values.
const (
	manyKeys    = 100
	severalKeys = 10
)

// ErrUnsearched means that an erasure has not begun, because some partition may have the key and cannot be searched.
var ErrUnsearched = errors.New("nothing was erased")

// Plan is the preview of an erasure. Its Findings and its Receipt have the same topics in the same order.
type Plan struct {
	Findings *Findings `json:"findings"`
	Receipt  *Receipt  `json:"receipt"`
}

// CountError refuses an erasure until Request.Expect is the number of the keys that were found.
type CountError struct {
	Found, Expected int
	// splitsWord is set if the reason is a prefix that may select other people too.
	splitsWord bool
}

func (e *CountError) Error() string {
	if e.Expected == 0 && e.splitsWord {
		return "nothing was erased: the prefix ends inside a word or number, as user-1 does in user-10, so some keys may be other people's"
	}
	if e.Expected == 0 {
		return fmt.Sprintf("nothing was erased: %d keys match, which is unusually many", e.Found)
	}
	return fmt.Sprintf("nothing was erased: found %s, but expected %d", plural(e.Found, "key"), e.Expected)
}

// Plan finds out where tombstones are needed, and whether the cluster can and will do the rest. It changes nothing.
func (r *Request) Plan(ctx context.Context, withProof bool) (*Plan, error) {
	began := time.Now()
	c, err := r.catalog(ctx)
	if err != nil {
		return nil, err
	}
	mirrors := r.Client.MirroredTopics(ctx)
	names, err := r.selectTopics(c)
	if err == nil && r.Topic != "" { // A refusal should not wait for the search.
		err = r.topic(r.Topic).checkErasable(ctx, withProof)
	}
	if err != nil {
		return nil, err
	}
	findings, err := r.find(ctx, c, names, toErase)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnsearched, err)
	}
	rc := r.newReceipt(c.cluster, began, findings)
	for _, f := range findings.Topics {
		e := r.newTopicErasure(f)
		err := relyOnSource(f, mirrors[f.Topic])
		if r.endsRequest(err) {
			return nil, err
		}
		if err == nil {
			err = r.planTopic(ctx, f, e, withProof)
		}
		if r.endsRequest(err) {
			return nil, fmt.Errorf("%w: %w", ErrUnsearched, err)
		}
		if err != nil {
			e.Problem = err.Error()
		}
		rc.addTopic(e, f)
	}
	return &Plan{findings, rc}, nil
}

// Without returns a plan that leaves some topics alone. Its receipt names them.
func (r *Request) Without(p *Plan, topics []string) (*Plan, error) {
	isExcluded := map[string]bool{}
	for _, name := range topics {
		isExcluded[name] = true
	}
	kept := slices.DeleteFunc(slices.Clone(p.Findings.Topics), func(f *TopicFindings) bool { return isExcluded[f.Topic] })
	switch {
	case len(kept)+len(isExcluded) != len(p.Findings.Topics):
		return nil, errors.New("a topic to leave out is not in the preview")
	case len(kept) == 0:
		return nil, errors.New("choose at least one topic")
	}
	findings := r.sumUp(kept)
	rc := r.newReceipt(p.Receipt.Cluster, p.Receipt.Began, findings)
	for i, e := range p.Receipt.Topics {
		if isExcluded[e.Topic] {
			rc.Selector.Excluded = append(rc.Selector.Excluded, e.Topic)
			rc.addLimits("the topic " + e.Topic + ", which was left out")
		} else {
			rc.addTopic(e, p.Findings.Topics[i])
		}
	}
	return &Plan{findings, rc}, nil
}

// endsRequest reports whether it makes no sense to go on with other topics after the error of one.
func (r *Request) endsRequest(err error) bool {
	if r.Topic != "" {
		return err != nil
	}
	return errors.Is(err, context.Canceled) || errors.Is(err, compaction.ErrNoErasure) || errors.Is(err, peer.ErrUnsupported) ||
		errors.Is(err, kerr.ClusterAuthorizationFailed)
}

func (r *Request) planTopic(ctx context.Context, f *TopicFindings, e *TopicErasure, withProof bool) error {
	err := f.err
	if err == nil && withProof {
		if e.ErasedBefore, err = r.topic(f.Topic).countHidden(ctx); err != nil {
			return err
		}
	}
	if err == nil && r.Topic == "" && !f.policy.uncompacted {
		err = r.topic(f.Topic).checkErasable(ctx, withProof)
	}
	// A user who may not read the configs learns of the policy from the refusal.
	if f.policy.uncompacted || errors.Is(err, kerr.PolicyViolation) {
		e.Retention = f.policy.retentionOf(f.Matches)
		if f.err == nil && e.Retention == nil {
			return r.compareTopic(ctx, f.Topic)
		}
		return f.err
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, r.Patience)
	defer cancel()
	run, starts, err := compaction.Plan(ctx, r.Client, f.Topic)
	if err != nil {
		return err
	}
	// All partitions count up to their ends: where the leader has no record any more, another copy may still have one.
	e.Compaction, e.Below, e.Starts = run, maps.Clone(run.UpTo), map[int32]int64{}
	for p := range e.Below {
		e.Starts[p] = admin.OffsetOf(starts, f.Topic, p) // keys.Q3
	}
	for p, matches := range tombstonesFor(f.Matches) {
		e.Tombstones[p] = len(matches)
	}
	return nil
}

// relyOnSource takes the name of the mirror that copies the topic, if there is one. The tombstones then have to come from the source,
// and the rest of the erasure is as in any other topic.
func relyOnSource(f *TopicFindings, mirror string) error {
	if mirror == "" || f.policy.uncompacted {
		return nil
	}
	for _, m := range f.Matches {
		m.deletedInSource = m.deleted
		if !m.deleted && !m.KeyStays {
			return fmt.Errorf("topic %s is a copy that mirror %s keeps; erase the key in the source, run "+
				"'kbroker mirror wait %[2]s %[1]s', and then erase it here again", f.Topic, mirror)
		}
	}
	return nil
}

// tombstonesFor returns the matches that need a tombstone, by partition.
func tombstonesFor(matches []*Match) map[int32][]*Match {
	needed := map[int32][]*Match{}
	for _, m := range matches {
		if !m.KeyStays && !m.deletedInSource && (m.Values > 0 || !m.deleted) {
			needed[m.Partition] = append(needed[m.Partition], m)
		}
	}
	return needed
}

// Check returns a *DoubtError or a *CountError if the plan needs the user's attention (keys.Q4).
func (r *Request) Check(p *Plan) error {
	needsCount, splitsWord := r.Expect != 0, false
	for i, f := range p.Findings.Topics {
		if f.err == nil && slices.ContainsFunc(f.Doubts, Doubt.refuses) {
			return &DoubtError{p.Findings}
		}
		if p.Receipt.Topics[i].isPending() {
			needsCount = needsCount || f.hasUnusuallyMany()
			splitsWord = splitsWord || slices.ContainsFunc(f.Matches, r.splitsWordOf)
		}
	}
	if (needsCount || splitsWord) && r.Expect != p.Findings.Found {
		return &CountError{Found: p.Findings.Found, Expected: r.Expect, splitsWord: splitsWord}
	}
	return nil
}

// splitsWordOf reports whether a key with a value has matched only by prefixes that end inside one of its words.
func (r *Request) splitsWordOf(m *Match) bool {
	return m.Values > 0 && !slices.ContainsFunc(m.selectedBy, func(value int) bool { return !r.Selector.SplitsWord(value, m.Key) })
}

// hasUnusuallyMany looks at each value of the selector by itself, since a long list of people is not unusual. All windows of a key
// count as one.
func (f *TopicFindings) hasUnusuallyMany() bool {
	type share struct {
		keys, values int64
		lastText     string
	}
	shares, allValues := map[int]share{}, int64(0)
	for _, form := range f.Forms {
		allValues += form.Records
	}
	for _, m := range f.Matches { // They are sorted by their text.
		for _, value := range m.selectedBy {
			s := shares[value]
			if s.values += int64(m.Values); m.Values > 0 && m.Key.Text != s.lastText {
				s.keys, s.lastText = s.keys+1, m.Key.Text
			}
			if s.keys > manyKeys || (s.keys > severalKeys && 2*s.values > allValues) {
				return true
			}
			shares[value] = s
		}
	}
	return false
}

func (t *Topic) checkErasable(ctx context.Context, withProof bool) error {
	if t.Name == model.SchemasTopic {
		return fmt.Errorf("topic %s belongs to the schema registry; remove a schema with kbroker schema delete --permanent, "+
			"and then run kbroker compaction run %[1]s --wait", t.Name)
	}
	if model.IsInternalTopic(t.Name) {
		return fmt.Errorf("topic %s is internal, and only the brokers write to it", t.Name)
	}
	ctx, cancel := context.WithTimeout(ctx, t.Patience)
	defer cancel()
	probe := &compaction.Run{Topic: t.Name}
	err := compaction.Compact(ctx, t.Client, probe)
	switch {
	case err != nil:
	case probe.Compacted == 0: // no broker has checked the policy and the permission
		err = fmt.Errorf("%w: %v", ErrUnsearched, probe.Obstacles)
	case withProof:
		_, err = compaction.Erasures(ctx, t.Client, t.Name)
	}
	return err
}
