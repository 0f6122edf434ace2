package keys

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/keyview"
	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata/erasedapi"
)

const (
	// manyRecords is the most records that one value may select before their number has to be confirmed.
	manyRecords = 1000
	// maxErasedRecords bounds one erasure, and so its receipt.
	maxErasedRecords = 5_000_000
	// maxEarlierRanges bounds the offsets of earlier requests in one receipt.
	maxEarlierRanges = 100_000
)

// ErrDoubtful refuses an erasure of records because of the doubts in its findings.
var ErrDoubtful = errors.New("nothing was erased, because the receipt could mislead")

// RefusedError means that a request is wrong or not allowed, and has changed nothing.
type RefusedError struct{ Err error }

func (e *RefusedError) Error() string { return e.Err.Error() }

func (e *RefusedError) Unwrap() error { return e.Err }

func refusef(format string, a ...any) error { return &RefusedError{fmt.Errorf(format, a...)} }

// RecordPlan is the preview of an erasure. Its Findings and its Receipt have the same topics in the same order.
type RecordPlan struct {
	Findings *RecordFindings
	Receipt  *Receipt
	// Notes explain selected offsets that need no erasure.
	Notes []string

	// unsent is what Submit has yet to put on the lists.
	unsent []*submission
	// begun is set once some records may be on a list.
	begun bool
	// earlierRanges counts towards maxEarlierRanges.
	earlierRanges int
	// repeated counts the records that are selected by nothing but their offsets, and that an earlier request has erased.
	repeated int
}

// Plan searches, and finds out whether the cluster will erase the matches. It changes nothing.
func (r *RecordRequest) Plan(ctx context.Context, withProof bool) (*RecordPlan, error) {
	began := time.Now()
	c, err := r.Request.catalog(ctx)
	if err != nil {
		return nil, err
	}
	names, err := r.Request.selectTopics(c)
	if err != nil {
		return nil, err
	}
	// The ids come before the search, so that its offsets never apply to a newer topic of the same name.
	topics, refusals, err := r.Permitted(ctx, names, withProof)
	if err != nil {
		return nil, err
	}
	findings, err := r.find(ctx, names)
	if err != nil {
		return nil, err
	}
	if findings.Found > maxErasedRecords {
		return nil, refusef("nothing was erased: %d records match, and one erasure takes at most %d; select fewer, or lower the topic's retention.ms",
			findings.Found, maxErasedRecords)
	}
	p := &RecordPlan{Findings: findings, Receipt: r.newReceipt(c.cluster, began, findings)}
	for i, f := range findings.Topics {
		e := &TopicErasure{Topic: f.Topic, Coverage: f.Coverage, Tally: f.Tally, ReadAs: f.ReadAs, Found: f.Found, Types: f.Types,
			NotFound: p.Receipt.Keys - len(f.byValue), Tombstones: map[int32]int{}, Brokers: []int32{}}
		if err := r.planTopic(ctx, p, f, e, model.UUID(topics[i].ID), refusals[f.Topic]); r.Request.endsRequest(err) {
			return nil, fmt.Errorf("%w: %w", ErrUnsearched, err)
		} else if err != nil {
			e.Problem = err.Error()
		}
		if findings.Found == 0 && e.ErasedBefore > 0 {
			allowRepetition(f.Doubts)
		}
		p.Receipt.noteDoubts(e, f.Doubts)
		p.Receipt.Topics = append(p.Receipt.Topics, e)
	}
	if r.mayRepeatLargeErasure(p) {
		r.doubtRepetition(p)
	}
	return p, nil
}

// mayRepeatLargeErasure recognizes the second run of a command that needed its number of records. A script cannot leave that out.
// A smaller number is a check that the user has chosen, and must still catch a mistyped id.
func (r *RecordRequest) mayRepeatLargeErasure(p *RecordPlan) bool {
	var hidden int64
	for _, e := range p.Receipt.Topics {
		hidden += e.ErasedBefore
	}
	expected := r.Request.Expect
	return p.Findings.Found == 0 && expected > manyRecords && hidden >= int64(expected) && !r.Records.onlyOffsets()
}

// doubtRepetition adds a doubt to each topic with hidden records, because nothing tells whose they were.
func (r *RecordRequest) doubtRepetition(p *RecordPlan) {
	for i, e := range p.Receipt.Topics {
		if e.ErasedBefore == 0 {
			continue
		}
		message := fmt.Sprintf("found 0 records, but expected %d; earlier requests, which may have been for others, have erased %d",
			r.Request.Expect, e.ErasedBefore)
		doubts := r.weigh([]Doubt{{Kind: DoubtRepeated, Effect: Warns, Message: message, Examples: []keyview.View{}}})
		p.Findings.Topics[i].Doubts = append(p.Findings.Topics[i].Doubts, doubts...)
		p.Receipt.noteDoubts(e, doubts)
	}
}

// allowRepetition is for a request that may have run before, and has then erased the only records that could vouch for its search.
// It gets a receipt. That is incomplete, because nothing shows whose the erased records were.
func allowRepetition(doubts []Doubt) {
	for i, d := range doubts {
		if d.ofAbsence && d.Effect == Refuses {
			doubts[i].Effect = LeavesIncomplete
		}
	}
}

// Permitted returns the topics of some sorted names, and why the cluster refuses to erase records from some of them. It fails with a
// *RefusedError if that goes for all.
func (r *RecordRequest) Permitted(ctx context.Context, names []string, withProof bool) (_ []kadm.TopicDetail, refusals map[string]error, _ error) {
	refusals = map[string]error{}
	for _, name := range names {
		limited, cancel := context.WithTimeout(ctx, r.Request.Patience)
		err := r.Eraser.Check(limited, name)
		if cancel(); isRefusal(err) {
			refusals[name] = err
		} else if err != nil {
			return nil, nil, err
		}
	}
	if len(refusals) == len(names) {
		return nil, nil, &RefusedError{refusals[names[0]]}
	}
	ctx, cancel := context.WithTimeout(ctx, r.Request.Patience)
	defer cancel()
	if withProof {
		if allowed, err := r.Request.Client.ClusterOperations(ctx); err == nil && !slices.Contains(allowed, kadm.OpDescribe.String()) {
			return nil, nil, &RefusedError{admin.Refused("the cluster", kerr.ClusterAuthorizationFailed,
				"a receipt needs the permission DESCRIBE on the cluster; kbroker record erase without --wait does not")}
		}
	}
	topics, err := admin.MustExist(ctx, r.Request.Client.Kadm, names...)
	if err == nil && len(topics) != len(names) {
		err = errors.New("the topics have just changed; run the command again")
	}
	return topics, refusals, err
}

// isRefusal reports whether the cluster has answered that it will not erase, as opposed to having failed.
func isRefusal(err error) bool {
	return errors.As(err, new(*admin.Refusal)) && !kerr.IsRetriable(err) && !errors.Is(err, kerr.UnknownServerError)
}

func (r *RecordRequest) planTopic(ctx context.Context, p *RecordPlan, f *RecordTopic, e *TopicErasure, id model.UUID, refusal error) error {
	switch {
	case f.err != nil:
		return f.err
	case refusal != nil && f.Found > 0:
		return refusal
	}
	var partitions []*PartitionErasure
	for _, partition := range lists.SortedKeys(f.scans) {
		var ranges []erased.Range
		for found := range f.matchesIn(partition) {
			ranges = erased.Append(ranges, erased.Range{First: found.offset, Last: found.offset, Epoch: found.epoch})
		}
		list, err := r.listAfterSearch(ctx, f, id, partition)
		if err != nil {
			return err
		}
		listed, err := r.checkOffsets(p, f, partition, list)
		if err == nil && r.Records.onlyOffsets() {
			err = refuseReusedOffsets(partition, ranges, list)
		}
		if err != nil {
			return err
		}
		for _, earlier := range listed {
			p.repeated += int(earlier.Last - earlier.First + 1)
		}
		if e.ErasedBefore += list.Count(); len(ranges) > 0 {
			p.unsent = append(p.unsent, &submission{e, partition, ranges})
		}
		part := &PartitionErasure{Partition: partition, Searched: f.scans[partition].searched(),
			Erased: formatErased(erased.Normalize(slices.Concat(listed, ranges)))}
		if p.Findings.Found == 0 && !r.Records.onlyOffsets() {
			part.ErasedBefore = p.earlierOffsets(list, part.Searched)
		}
		partitions = append(partitions, part)
	}
	switch e.Partitions = partitions; {
	case refusal == nil:
		e.TopicID = id.String()
		return r.compareSearched(ctx, searchedParts(e.Topic, partitions))
	case e.ErasedBefore > 0: // The search has not seen those records, and some copy may still have them.
		return fmt.Errorf("its earlier erasures are not confirmed: %w", refusal)
	default:
		p.Receipt.addLimits("records in " + f.Topic + " that its leaders no longer serve, because records cannot be erased there")
	}
	return nil
}

// earlierOffsets returns what the list has hidden from a search. Without any offset in the receipt, a verification would not notice
// that the list and the log have gone back in time together, as when a single node starts from a snapshot of its disk.
func (p *RecordPlan) earlierOffsets(list *erased.List, searched SearchedRange) []ErasedOffsets {
	var ranges []erased.Range
	for r := range list.Within(searched.From, searched.Below-1) {
		if p.earlierRanges == maxEarlierRanges {
			p.Receipt.addLimits("earlier erasures that a restore undoes, unless the receipt is verified with its selector")
			break
		}
		ranges, p.earlierRanges = append(ranges, r), p.earlierRanges+1
	}
	return formatErased(ranges)
}

// listAfterSearch first asks the broker that was searched. It knows all that it has hidden, and need not be looked up for each partition.
func (r *RecordRequest) listAfterSearch(ctx context.Context, f *RecordTopic, id model.UUID, partition int32) (*erased.List, error) {
	limited, cancel := context.WithTimeout(ctx, sideQuestionTimeout)
	defer cancel()
	list, err := r.Eraser.ListAt(limited, f.scans[partition].broker,
		erasedapi.ListArguments{Topic: erasedapi.Topic{Name: f.Topic, ID: id}, Partition: partition, Last: erased.MaxOffset})
	if err != nil {
		return r.Eraser.List(ctx, f.Topic, id, partition)
	}
	return list, nil
}

// checkOffsets refuses selected offsets that cannot be what the user means. It returns those that an earlier request has erased.
func (r *RecordRequest) checkOffsets(p *RecordPlan, f *RecordTopic, partition int32, list *erased.List) (listed []erased.Range, _ error) {
	s := f.scans[partition]
	for _, o := range s.wanted {
		before := slices.Collect(list.Within(max(o.First, s.start), o.Last))
		switch end := max(s.end, s.next); {
		case o.Last >= end:
			return nil, refusef("offset %d:%d is beyond the end of the partition, whose next record gets offset %d; check the partition and the offset",
				partition, o.Last, end)
		case o.First < s.start:
			p.Notes = append(p.Notes, fmt.Sprintf("offset %d:%d is below the log start %d, so no consumer gets it; "+
				"--wait removes what the disks still have of it", partition, o.First, s.start))
		case f.occupied[o]:
		case len(before) > 0:
			p.Notes = append(p.Notes, fmt.Sprintf("an earlier request has already erased offset %s", o))
		default:
			return nil, refusef("there is no record at offset %s, only a transaction marker or a gap; kbroker record find lists the offsets of records", o)
		}
		if r.Records.onlyOffsets() {
			listed = append(listed, before...)
		}
	}
	return listed, nil
}

// refuseReusedOffsets keeps a second run harmless if the log has lost the erased record meanwhile, and another one has got its offset.
func refuseReusedOffsets(partition int32, matches []erased.Range, list *erased.List) error {
	for _, match := range matches {
		for earlier := range list.Within(match.First, match.Last) {
			if earlier.Epoch != match.Epoch {
				return refusef("offset %d:%d was erased before and has another record now, as after an unclean election; "+
					"to erase that one too, add a selector that it matches, such as --key or --contains", partition, earlier.First)
			}
		}
	}
	return nil
}

// Check returns ErrDoubtful, or an error about the number of matches, if the plan needs the user's attention (keys.Q4).
func (r *RecordRequest) Check(p *RecordPlan) error {
	found, expected, hasHidden, mostForOne := p.Findings.Found, r.Request.Expect, false, 0
	for i, f := range p.Findings.Topics {
		if f.err == nil && slices.ContainsFunc(f.Doubts, Doubt.refuses) {
			return ErrDoubtful
		}
		hasHidden = hasHidden || p.Receipt.Topics[i].ErasedBefore > 0
	}
	for _, n := range p.Findings.byValue() {
		mostForOne = max(mostForOne, n)
	}
	switch {
	case expected == found, expected == found+p.repeated, r.mayRepeatLargeErasure(p):
	case found == 0 && hasHidden: // Nothing tells whose the hidden records were.
		return fmt.Errorf("nothing was erased: found 0 records, but expected %d; if an earlier run has erased them, "+
			"leave out --expect to get the receipt", expected)
	case expected != 0:
		return fmt.Errorf("nothing was erased: found %s, but expected %d", plural(found, "record"), expected)
	case mostForOne > manyRecords:
		return fmt.Errorf("nothing was erased: %d records match, which is unusually many", found)
	}
	return nil
}
