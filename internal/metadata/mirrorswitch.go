package metadata

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/base/lists"
)

// Once all topics of a mirror are promoted, new names belong to this cluster's producers. If a forgotten job then created "dead-letters"
// in the source and the mirror copied it, the applications that have moved here could not write to that name.

// afterSwitchVersion is the version of a MirrorRecord with an AfterSwitch.
const afterSwitchVersion = 2

// AfterSwitch is what an operator has decided since all topics of a mirror were promoted.
type AfterSwitch struct {
	// Selected has regular expressions for the names that were selected since then. Those are copied.
	Selected []string
	// Acknowledged has the accepted late writes to late topics, by name.
	Acknowledged map[string]SourceEnds
}

func (a *AfterSwitch) code(c *coder) {
	list(c, &a.Selected, 1, c.str)
	if c.reading {
		a.Acknowledged = map[string]SourceEnds{}
	}
	names := lists.SortedKeys(a.Acknowledged)
	list(c, &names, 1+16+1, func(name *string) {
		ends := a.Acknowledged[*name]
		c.str(name)
		c.uuid(&ends.SourceID)
		c.i64s(&ends.Ends)
		if c.reading {
			a.Acknowledged[*name] = ends
		}
	})
}

// With returns a copy that also selects some entries. The receiver may be nil.
func (a *AfterSwitch) With(selected ...string) *AfterSwitch {
	next := &AfterSwitch{Acknowledged: map[string]SourceEnds{}}
	if a != nil {
		selected = slices.Concat(a.Selected, selected)
		maps.Copy(next.Acknowledged, a.Acknowledged)
	}
	if len(selected) > 0 {
		next.Selected = slices.Compact(lists.Sorted(selected))
	}
	return next
}

func (a *AfterSwitch) compile() (patterns []*regexp.Regexp, _ error) {
	if a == nil {
		return nil, nil
	}
	for _, entry := range a.Selected {
		pattern, err := compileNames(entry)
		if err != nil {
			return nil, err
		}
		patterns = append(patterns, pattern)
	}
	return patterns, nil
}

// NewlySelected returns the entries that a change of properties adds to topics, or takes out of topics.exclude.
func (p MirrorProperties) NewlySelected(next MirrorProperties) []string {
	return append(next.entriesBeyond(p, "topics"), p.entriesBeyond(next, "topics.exclude")...)
}

// entriesBeyond counts a repeated entry as a new one, so that a name which was listed before the switch can be selected again.
func (p MirrorProperties) entriesBeyond(other MirrorProperties, key string) (beyond []string) {
	counts := map[string]int{}
	for _, entry := range other.entries(key) {
		counts[entry]++
	}
	for _, entry := range p.entries(key) {
		counts[entry]--
		if counts[entry] < 0 {
			beyond = append(beyond, entry)
		}
	}
	return beyond
}

func (p MirrorProperties) entries(key string) (entries []string) {
	value, given := p[key]
	if !given {
		value = mirrorDefaults[key]
	}
	for _, item := range listItem.FindAllString(value, -1) {
		entries = append(entries, strings.TrimSpace(item))
	}
	return entries
}

// IsPastSwitch reports whether all topics of the mirror were once promoted, and no promotion has been undone since.
func (m *Mirror) IsPastSwitch() bool {
	return m.Switched || m.AfterSwitch != nil
}

// IsLateTopic reports whether a mirror only watches the source's topic of that name, because it had no copy of it at the switch.
func (img *Image) IsLateTopic(m *Mirror, topic string) bool {
	if !m.IsPastSwitch() || !m.Settings.SelectsTopic(topic) || m.Has(img.Topic(topic)) || img.MirrorHasPromoted(m, topic) {
		return false
	}
	if img.Topic(topic) != nil { // Selecting a name that is taken copies nothing, so it must not end the report of late writes.
		return true
	}
	return !slices.ContainsFunc(m.selectedAfterSwitch, func(pattern *regexp.Regexp) bool { return pattern.MatchString(topic) })
}
