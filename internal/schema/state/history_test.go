package state

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/schema/format"
)

var histories = flag.Int("histories", 25, "the number of random histories")

// history is a registry that gets random changes. Some are written as other registries write them.
type history struct {
	*testing.T
	random  *rand.Rand
	log     []Record
	builder *Builder
	// reserved stands for the controller's counters.
	reserved map[string]int32
	// meanings holds what each id has ever stood for, by context and id.
	meanings map[string]string
	accepted map[string]int
}

func oneOf[T any](h *history, choices ...T) T { return choices[h.random.IntN(len(choices))] }

func (h *history) randomChange() *Change {
	subject, scope := oneOf(h, "a", "a", "b", "é\"", ":.c:a"), oneOf(h, "", "a", "b", ":.c:")
	switch n := h.random.IntN(20); {
	case n < 8:
		return &Change{Action: RegisterSchema, Scope: subject, Schema: h.randomSchema(subject)}
	case n < 12:
		return &Change{Action: DeleteVersion, Scope: subject, Version: oneOf(h, Latest, 1, 2, 3), Permanent: oneOf(h, false, true)}
	case n < 16:
		return &Change{Action: DeleteSubject, Scope: subject, Permanent: oneOf(h, false, true)}
	}
	return &Change{
		Action: oneOf(h, SetConfig, DeleteConfig, SetMode, SetMode, DeleteMode, DeleteContext), Scope: scope, Force: true,
		Config: Config{requestLevelField: encode(oneOf(h, levels...))}, Mode: oneOf(h, ReadWrite, ReadWrite, Import, Import, ReadOnly),
	}
}

func (h *history) randomSchema(subject string) *SchemaRequest {
	r := &SchemaRequest{Type: "JSON", Schema: fmt.Sprintf(`{"title":"%d"}`, h.random.IntN(5))}
	if h.random.IntN(4) == 0 {
		r.References = []format.Reference{{Name: "other.json", Subject: oneOf(h, "a", "b"), Version: Latest}}
	}
	if h.builder.State().effectiveMode(subject) == Import {
		r.ID, r.Version = h.reserved[ContextOf(subject)]+oneOf[int32](h, 1, 10), h.random.Int32N(4)
	}
	return r
}

func (h *history) append(r Record) {
	h.log = append(h.log, r)
	h.builder.Apply(r)
}

// change appends the records of a change, unless it is refused.
func (h *history) change(c *Change, write func([]Record)) {
	plan, err := View{State: h.builder.State(), Access: AllowAll}.Decide(h.Context(), c)
	if err != nil || !plan.Writes() {
		return
	}
	h.accepted[fmt.Sprint(c.Action, c.Permanent || plan.imported)]++
	h.reserved[plan.Context] = max(h.reserved[plan.Context], plan.UsedID)
	if plan.NeedsID() {
		h.reserved[plan.Context]++
	}
	records, _ := plan.Finish(h.reserved[plan.Context])
	write(records)
}

func (h *history) writeAll(records []Record) {
	for _, r := range records {
		h.append(r)
	}
}

// writeUntilCrash loses the last records.
func (h *history) writeUntilCrash(records []Record) {
	h.writeAll(records[:h.random.IntN(len(records))])
	h.change(&Change{Action: Repair}, h.writeAll)
}

// writeAsAnother orders the fields of keys differently, and deletes with empty values.
func (h *history) writeAsAnother(records []Record) {
	for _, r := range records {
		h.append(Record{encode(decodeLeniently[map[string]any](r.Key)), append([]byte{}, r.Value...)})
	}
	h.change(&Change{Action: Repair}, h.writeAll)
}

// compacted keeps the newest record of each key in a random prefix of the log, and removes some of the tombstones there.
func (h *history) compacted() (log []Record) {
	end, newest := oneOf(h, len(h.log), h.random.IntN(len(h.log)+1)), map[string]int{}
	horizon := oneOf(h, end, h.random.IntN(end+1))
	for i, r := range h.log[:end] {
		newest[string(r.Key)] = i
	}
	for i, r := range h.log {
		if i >= end || newest[string(r.Key)] == i && (r.Value != nil || i >= horizon) {
			log = append(log, r)
		}
	}
	return log
}

// meaningOf returns the text of a version and of all that it refers to.
func meaningOf(s *State, v *Version) string {
	if v == nil {
		return "a missing version"
	}
	meaning := v.Text
	for _, r := range QualifyReferences(v.Context(), v.References) {
		meaning += meaningOf(s, s.version(r.Subject, r.Version))
	}
	return meaning
}

// answers returns all that clients can learn, and checks that no id has changed its meaning.
func (h *history) answers(s *State) string {
	var b strings.Builder
	view := View{State: s, Access: AllowAll}
	for _, v := range view.List(AllSubjects, LiveOrDeleted, false) {
		byID, err := view.ByID(v.ID, v.Subject)
		require.NoError(h, err)
		byGUID, err := view.ByGUID(v.GUID)
		require.NoError(h, err)
		referrers, err := view.ReferencedBy(v.Subject, v.Number)
		require.NoError(h, err)
		id, meaning := fmt.Sprint(v.Context(), " ", v.ID), meaningOf(s, byID)
		if h.meanings[id] == "" {
			h.meanings[id] = meaningOf(s, v)
		}
		require.Equal(h, h.meanings[id], meaning, "id %s", id)
		fmt.Fprintln(&b, v, v.ID, v.Deleted, v.GUID, v.References, meaning, byGUID, referrers)
	}
	require.Nil(h, view.Conflicts())
	require.Nil(h, s.Unreadable())
	require.NoError(h, json.NewEncoder(&b).Encode([]any{
		s.Contexts(), maps.Collect(s.configs.Scan), maps.Collect(s.modes.Scan), s.Bytes(),
	}))
	return b.String()
}

// state.S1, state.S2 and state.S5
func TestCompactionChangesNoAnswerAndNoIDChangesItsSchema(t *testing.T) {
	accepted := map[string]int{}
	for seed := range *histories {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := &history{
				T: t, random: rand.New(rand.NewPCG(uint64(seed), 0)), builder: NewBuilder(),
				reserved: map[string]int32{}, meanings: map[string]string{}, accepted: accepted,
			}
			previous := h.builder.State()
			want := h.answers(previous)
			for range 30 {
				for range 4 {
					h.change(h.randomChange(), oneOf(h, h.writeAll, h.writeAll, h.writeAll, h.writeAsAnother, h.writeUntilCrash))
				}
				require.Equal(t, want, h.answers(previous), "an earlier state has changed")
				previous = h.builder.State()
				want = h.answers(previous)
				log, restarted := h.compacted(), NewBuilder()
				for _, r := range log {
					restarted.Apply(r)
				}
				require.Equal(t, want, h.answers(restarted.State()), "after the compaction of %s", h.log)
				h.log, h.builder = log, oneOf(h, h.builder, restarted)
			}
		})
	}
	require.Len(t, accepted, 12, "every action must occur, also permanent deletions and imports: %v", accepted)
}
