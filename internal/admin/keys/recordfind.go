package keys

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/keyview"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/protocol/record"
)

const (
	// maxTrailBytes holds the offsets of 5 to 30 million records, depending on how scattered they are.
	maxTrailBytes = 32 << 20
	// A request may have baseGroups, and groupsPerValue for each value of its selector in each topic, up to DefaultMaxMatches.
	baseGroups     = 20_000
	groupsPerValue = 4
)

var errManyRecords = errors.New("too many records match to list them all; select fewer at a time, for example with a range of offsets")

// RecordRequest asks about single records. Of its Request, it does not use Selector and MaxMatches.
type RecordRequest struct {
	Request Request
	Records RecordSelector
	// Eraser belongs to the caller. Find does not use it.
	Eraser *admin.Eraser
}

// RecordFindings says which records match. Its fields are like those of Findings.
type RecordFindings struct {
	Found    int            `json:"found"`
	Complete bool           `json:"complete"`
	NotFound []int          `json:"notFound"`
	Topics   []*RecordTopic `json:"topics"`
}

// RecordTopic is the result for one topic.
type RecordTopic struct {
	Topic    string           `json:"topic"`
	Coverage keyview.Coverage `json:"coverage"`
	// Records were compared, and Found of them match. Types are the record types of the matches.
	Records int64       `json:"read"`
	Found   int         `json:"found"`
	Types   []string    `json:"types,omitempty"`
	ReadAs  []FormCount `json:"readAs"`
	Doubts  []Doubt     `json:"doubts"`
	Tally
	// Problem says why the topic was not searched to its end, or why not all matches are listed.
	Problem string `json:"problem,omitempty"`
	// Samples show the first matches.
	Samples []Sample `json:"-"`

	err   error
	scans map[int32]*recordScan
	// groupMatches has the decision for each group that the trails name.
	groupMatches []bool
	// byValue counts the matches for each value of the first condition, and asKeys describes them for sharedIDs.
	byValue map[int]int
	asKeys  []*Match
	// missing names the compared parts that some records lack.
	missing []string
	// absences has an entry for each condition.
	absences []absence
	// occupied has the selected ranges in which there is a record.
	occupied map[OffsetRange]bool
}

// Matches iterates over the partitions and offsets of the matching records, in ascending order.
func (f *RecordTopic) Matches() iter.Seq2[int32, int64] {
	return func(yield func(int32, int64) bool) {
		for _, partition := range lists.SortedKeys(f.scans) {
			for e := range f.matchesIn(partition) {
				if !yield(partition, e.offset) {
					return
				}
			}
		}
	}
}

func (f *RecordTopic) matchesIn(partition int32) iter.Seq[trailEntry] {
	return func(yield func(trailEntry) bool) {
		f.scans[partition].trail.all()(func(e trailEntry) bool { return !f.groupMatches[e.group] || yield(e) })
	}
}

// recordRoom is what is left of the memory of a request (keys.Q7).
type recordRoom struct {
	groups              room
	trailBytes, samples int
}

func (r *RecordRequest) newRoom(topics int) *recordRoom {
	groups := baseGroups
	for _, c := range r.Records {
		groups = min(groups+groupsPerValue*c.Values()*topics, DefaultMaxMatches)
	}
	return &recordRoom{room{groups, groups * bytesPerMatch}, maxTrailBytes, maxSamples}
}

// Find reads each topic once. It needs only Kafka's protocol, and the permission READ. It does not see records that are being erased.
func (r *RecordRequest) Find(ctx context.Context) (*RecordFindings, error) {
	c, err := r.Request.catalog(ctx)
	if err != nil {
		return nil, err
	}
	names, err := r.Request.selectTopics(c)
	if err != nil {
		return nil, err
	}
	return r.find(ctx, names)
}

func (r *RecordRequest) find(ctx context.Context, names []string) (*RecordFindings, error) {
	all, left := &RecordFindings{Complete: true, NotFound: []int{}}, r.newRoom(len(names))
	var asKeys []*TopicFindings
	for _, name := range names {
		f, err := r.search(ctx, name, left)
		if err != nil {
			return nil, err
		}
		all.Topics, asKeys = append(all.Topics, f), append(asKeys, &TopicFindings{Topic: name, Matches: f.asKeys})
	}
	raiseAbsences(all.Topics, len(r.Records))
	shared := sharedIDs(asKeys, r.Request.sharedIDEffect())
	for _, f := range all.Topics {
		f.Doubts = r.weigh(append(f.Doubts, shared[f.Topic]...))
		all.Found += f.Found
		all.Complete = all.Complete && f.err == nil && !slices.ContainsFunc(f.Doubts, Doubt.stands)
	}
	counts := all.byValue()
	for i := range r.Records[0].Values() {
		if counts[r.Records[0].original(i)] == 0 {
			all.NotFound = append(all.NotFound, i+1)
		}
	}
	return all, nil
}

// raiseAbsences adds a doubt to each topic that lacks the field, key or header of a condition.
func raiseAbsences(topics []*RecordTopic, conditions int) {
	for i := range conditions {
		hasPlace := slices.ContainsFunc(topics, func(f *RecordTopic) bool { return f.absences[i].hasPlace })
		for _, f := range topics {
			f.Doubts = append(f.Doubts, f.absences[i].raise(&f.Coverage, hasPlace)...)
		}
	}
}

// weigh applies the user's choices to doubts.
func (r *RecordRequest) weigh(doubts []Doubt) []Doubt {
	ignoreDoubts(doubts, r.Request.Ignore)
	if r.Request.Caution == Strict {
		for i := range doubts {
			doubts[i].Effect = Refuses
		}
	}
	return doubts
}

func (all *RecordFindings) byValue() map[int]int {
	counts := map[int]int{}
	for _, f := range all.Topics {
		for value, n := range f.byValue {
			counts[value] += n
		}
	}
	return counts
}

func ignoreDoubts(doubts []Doubt, kinds []DoubtKind) {
	for i, d := range doubts {
		doubts[i].Ignored = slices.Contains(kinds, d.Kind)
	}
}

// search reads one topic. It returns an error only if the whole request must end.
func (r *RecordRequest) search(ctx context.Context, name string, left *recordRoom) (*RecordTopic, error) {
	s, err := r.newTopicSearch(name, left)
	if err != nil {
		return nil, err
	}
	topic := r.Request.topic(name)
	for _, o := range r.Records.offsets() {
		topic.Partitions = append(topic.Partitions, o.Partition)
	}
	topic.Partitions = slices.Compact(topic.Partitions)
	gaps, err := topic.everyRecord(ctx, func(partition int32, read *scan) step { return s.prepare(ctx, partition, read) },
		r.Request.progressOf(ctx, name))
	isRefused := r.Request.Topic != "" && (errors.As(err, new(*admin.Refusal)) || errors.As(err, new(*RefusedError)))
	if isRefused || errors.Is(err, context.Canceled) {
		return nil, err
	}
	return s.conclude(cmp.Or(err, gaps.Err(name))), nil
}

// topicSearch keeps the records of one topic that may match.
type topicSearch struct {
	result  *RecordTopic
	matcher *recordMatcher
	sampler *sampler
	left    *recordRoom
}

func (r *RecordRequest) newTopicSearch(name string, left *recordRoom) (*topicSearch, error) {
	matcher, err := r.newMatcher(name, &left.groups)
	if err != nil {
		return nil, err
	}
	samples, err := r.newSampler(name)
	return &topicSearch{matcher: matcher, sampler: samples, left: left, result: &RecordTopic{Topic: name, ReadAs: []FormCount{}, Doubts: []Doubt{},
		scans: map[int32]*recordScan{}, byValue: map[int]int{}, occupied: map[OffsetRange]bool{}}}, err
}

func (s *topicSearch) prepare(ctx context.Context, partition int32, read *scan) step {
	p := &recordScan{scan: read, wanted: s.matcher.selector.offsets().in(partition)}
	s.result.scans[partition] = p
	read.visit = func(r *record.Record) error { return s.add(ctx, partition, p, r) }
	return p.step
}

func (s *topicSearch) add(ctx context.Context, partition int32, p *recordScan, r *record.Record) error {
	f := s.result
	if r.Offset < p.visited {
		return nil
	}
	if p.visited = r.Offset + 1; len(p.wanted) > 0 {
		i, ok := p.wanted.seek(partition, r.Offset)
		if !ok || r.Offset < p.wanted[i].First {
			return nil
		}
		f.occupied[p.wanted[i]] = true
	}
	f.Records++
	group, err := s.matcher.add(ctx, partition, r)
	if err != nil || group < 0 {
		return err
	}
	if s.left.trailBytes > 0 {
		s.left.trailBytes -= p.trail.add(trailEntry{r.Offset, p.batchEpoch, group})
	} else {
		f.err = errManyRecords
	}
	if len(f.Samples) < maxTopicSamples && s.left.samples > 0 {
		f.Samples = append(f.Samples, s.sampler.sample(ctx, partition, r, group))
		s.left.samples--
	}
	return nil
}

// conclude takes the reason why the topic was not read to its end, or nil.
func (s *topicSearch) conclude(unfinished error) *RecordTopic {
	f := s.result
	if f.err = cmp.Or(unfinished, f.err); f.err != nil {
		f.Problem = f.err.Error()
	}
	s.matcher.conclude(f)
	for _, p := range f.scans {
		p.unpacker, p.visit = nil, nil // These would keep the decoders of every topic in memory.
	}
	f.Samples = slices.DeleteFunc(f.Samples, func(sample Sample) bool { return !f.groupMatches[sample.group] })
	lists.SortStableFunc(f.Samples, func(a, b Sample) int { return cmp.Compare(a.Partition, b.Partition) })
	return f
}
