package diff

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/cockroachdb/datadriven"
	"go.yaml.in/yaml/v3"
)

const acceptedFile = "testdata/differences.yaml"

// accepted holds the intended differences between Apache Kafka and kbroker.
type accepted struct {
	// Changes rewrite Apache Kafka's answers into kbroker's.
	Changes []*change
	// Unordered names the lists whose order has no meaning. They are sorted before they are recorded or compared.
	Unordered []*fields
	// Texts names the messages whose wording may differ. kbroker may also add one where Apache Kafka has none.
	Texts []*fields
	// Later are scripts that kbroker does not play yet.
	Later []*later
}

type change struct {
	Reason string
	// API selects the requests by name. Request, if set, must be a part of their text.
	API     []string
	Request string
	// Script, if set, must be a part of the name of their file.
	Script string
	// Restricted limits the change to requests that name a user with as=.
	Restricted bool
	// Before, if set, limits the change to the versions below it.
	Before int16
	// Kafka is a regular expression over Apache Kafka's answer, and KBroker its replacement. In KBroker, $answer is an empty
	// response and $1 a group of the expression.
	Kafka, KBroker string

	find *regexp.Regexp
	used map[string]bool
}

// fields lists response fields by API name.
type fields struct {
	Reason string
	Of     map[string][]string
	// When limits an entry of Unordered to answers that contain this text.
	When string

	used map[string]bool
}

// use records that an answer needed a field's entry.
func (f *fields) use(api, name string) {
	if f.used == nil {
		f.used = map[string]bool{}
	}
	f.used[api+"."+name] = true
}

// unused lists the fields that no answer has needed.
func (f *fields) unused() (out []string) {
	for _, api := range slices.Sorted(maps.Keys(f.Of)) {
		for _, name := range f.Of[api] {
			if !f.used[api+"."+name] {
				out = append(out, fmt.Sprintf("%s.%s: %s", api, name, f.Reason))
			}
		}
	}
	return out
}

type later struct {
	Reason, Script string

	used bool
}

func loadAccepted() (*accepted, error) {
	raw, err := os.ReadFile(acceptedFile)
	if err != nil {
		return nil, err
	}
	a := new(accepted)
	dec := yaml.NewDecoder(bytes.NewReader(raw))
	dec.KnownFields(true)
	if err := dec.Decode(a); err != nil {
		return nil, fmt.Errorf("%s: %w", acceptedFile, err)
	}
	for _, c := range a.Changes {
		if c.find, err = regexp.Compile("(?ms)" + c.Kafka); err != nil {
			return nil, fmt.Errorf("%s: %w", acceptedFile, err)
		}
		c.used = map[string]bool{}
		if strings.TrimSpace(c.Reason) == "" {
			return nil, fmt.Errorf("%s: %q has no reason", acceptedFile, c.Kafka)
		}
	}
	return a, nil
}

// expect returns the answer that kbroker should give. Call met if it does, to mark the applied changes as used.
func (a *accepted) expect(d *datadriven.TestData) (want string, met func()) {
	var changed []*change
	want = d.Expected
	for _, c := range a.Changes {
		if !slices.Contains(c.API, d.Cmd) || !strings.Contains(d.Input, c.Request) || !strings.Contains(d.Pos, c.Script) ||
			c.Restricted && !d.HasArg("as") {
			continue
		}
		if _, version, _ := api(d); c.Before > 0 && version >= c.Before {
			continue
		}
		bare := fmt.Sprintf("kmsg.%sResponse %s", d.Cmd, d.CmdArgs[0].Key)
		if next := c.find.ReplaceAllString(want, strings.ReplaceAll(c.KBroker, "$answer", bare)); next != want {
			want, changed = next, append(changed, c)
		}
	}
	return want, func() {
		for _, c := range changed {
			c.used[d.Cmd] = true
		}
	}
}

// sorted sorts the unordered lists of an answer.
func (a *accepted) sorted(api, answer string) string {
	for _, u := range a.Unordered {
		if !strings.Contains(answer, u.When) {
			continue
		}
		for _, list := range u.Of[api] {
			var several bool
			if answer, several = sortList(answer, list); several {
				u.use(api, list)
			}
		}
	}
	return answer
}

// same compares two answers.
func (a *accepted) same(api, want, got string) bool {
	want, got = a.sorted(api, want), a.sorted(api, got)
	if want == got {
		return true
	}
	var needed []func()
	for _, t := range a.Texts {
		for _, field := range t.Of[api] {
			w, g := dropTexts(want, got, field)
			if w != want || g != got {
				needed = append(needed, func() { t.use(api, field) })
			}
			want, got = w, g
		}
	}
	if want != got {
		return false
	}
	for _, use := range needed {
		use()
	}
	return true
}

// dropTexts removes a message from lines that differ. kbroker must have a message wherever Apache Kafka has one.
func dropTexts(want, got, field string) (string, string) {
	wants, gots := slices.Collect(strings.Lines(want)), slices.Collect(strings.Lines(got))
	if len(wants) != len(gots) {
		return want, got
	}
	text := regexp.MustCompile(" " + field + `="(\\.|[^"\\])*"`)
	for i := range wants {
		if wants[i] != gots[i] && text.MatchString(gots[i]) {
			wants[i], gots[i] = text.ReplaceAllString(wants[i], ""), text.ReplaceAllString(gots[i], "")
		}
	}
	return strings.Join(wants, ""), strings.Join(gots, "")
}

// sortList sorts the elements of a list field by their text. several reports whether a list had more than one.
func sortList(answer, field string) (sorted string, several bool) {
	lines := slices.Collect(strings.Lines(answer))
	var out strings.Builder
	for i := 0; i < len(lines); {
		indent := len(lines[i]) - len(strings.TrimLeft(lines[i], " "))
		var list []string
		for i < len(lines) && isOf(lines[i], indent, field) {
			j := i + 1
			for j < len(lines) && strings.HasPrefix(lines[j], strings.Repeat(" ", indent+1)) {
				j++
			}
			list = append(list, strings.Join(lines[i:j], ""))
			i = j
		}
		if len(list) == 0 {
			out.WriteString(lines[i])
			i++
			continue
		}
		slices.Sort(list)
		several = several || len(list) > 1
		out.WriteString(strings.Join(list, ""))
	}
	return out.String(), several
}

func isOf(line string, indent int, field string) bool {
	rest, ok := strings.CutPrefix(line, strings.Repeat(" ", indent)+field)
	return ok && indent > 0 && (rest[0] == ' ' || rest[0] == '\n')
}

// later returns the reason why a script is not played yet, or nil.
func (a *accepted) later(script string) *later {
	for _, l := range a.Later {
		if l.Script == script {
			return l
		}
	}
	return nil
}

// unused lists the reasons that no answer has shown.
func (a *accepted) unused() (out []string) {
	for _, c := range a.Changes {
		for _, api := range c.API {
			if !c.used[api] {
				out = append(out, fmt.Sprintf("%s %s %q: %s", api, c.Request, c.Kafka, c.Reason))
			}
		}
	}
	for _, f := range slices.Concat(a.Unordered, a.Texts) {
		out = append(out, f.unused()...)
	}
	for _, l := range a.Later {
		if !l.used {
			out = append(out, fmt.Sprintf("script %s, later: %s", l.Script, l.Reason))
		}
	}
	return out
}
