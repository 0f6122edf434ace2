package rest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kbroker/kbroker/internal/schema/format"
	"github.com/kbroker/kbroker/internal/schema/jsontree"
	"github.com/kbroker/kbroker/internal/schema/registry"
	"github.com/kbroker/kbroker/internal/schema/state"
)

// schemaBody is a schema in an answer. Avro has no schemaType, as old clients expect.
type schemaBody struct {
	Subject    string             `json:"subject,omitempty"`
	Version    int32              `json:"version,omitempty"`
	ID         int32              `json:"id,omitempty"`
	GUID       string             `json:"guid,omitempty"`
	Type       format.Type        `json:"schemaType,omitempty"`
	References []format.Reference `json:"references,omitempty"`
	Metadata   json.RawMessage    `json:"metadata,omitempty"`
	RuleSet    json.RawMessage    `json:"ruleSet,omitempty"`
	Schema     string             `json:"schema,omitempty"`
	Deleted    bool               `json:"deleted,omitempty"`
	MaxID      int32              `json:"maxId,omitempty"`
}

func bodyOf(v *state.Version) *schemaBody {
	b := &schemaBody{
		Subject: v.Subject, Version: v.Number, ID: v.ID, GUID: v.GUID.String(), References: v.References,
		Metadata: v.Metadata, RuleSet: v.RuleSet, Schema: v.Text, Deleted: v.Deleted,
	}
	if v.Type != format.Avro {
		b.Type = v.Type
	}
	return b
}

// write sends a long text piece by piece, so that slow clients hold no copies of it.
func (b *schemaBody) write(w io.Writer) error {
	rest := b.Schema
	if len(rest) <= smallBody {
		return writeBody(w, *b)
	}
	const mark = "~" // only numbers and booleans follow it
	b.Schema = mark
	frame, err := state.Marshal(b)
	if err != nil {
		return err
	}
	at := bytes.LastIndex(frame, []byte(mark))
	_, err = w.Write(frame[:at])
	var piece []byte
	for rest != "" && err == nil {
		n := min(len(rest), smallBody/4)
		for n < len(rest) && !utf8.RuneStart(rest[n]) {
			n++
		}
		piece, rest = jsontree.AppendString(piece[:0], rest[:n]), rest[n:]
		_, err = w.Write(piece[1 : len(piece)-1])
	}
	return cmp.Or(err, writeBody(w, text(frame[at+len(mark):])))
}

// one answers with the version that find returns, in the format that the request asks for.
func (c *call) one(need registry.Freshness, find func(state.View) (*state.Version, error)) (*schemaBody, error) {
	return read(c, need, func(v state.View) (*schemaBody, error) {
		found, err := find(v)
		if err != nil {
			return nil, err
		}
		b := bodyOf(found)
		if c.flag("fetchMaxId") {
			b.MaxID = v.HighestID(found.Context())
		}
		name := strings.ToLower(c.query.Get("format"))
		form, known := textForms[name]
		if !known {
			return nil, state.Errorf(state.BadRequest, "There is no format %.100q. Use serialized for Protobuf, or resolved for Avro.", name)
		}
		if form.of != found.Type { // clients ask before they know the type
			return b, nil
		}
		return b, c.backend.Compute(c.ctx, func() error {
			parsed, err := v.Parse(v.Memory, found)
			if err != nil {
				return state.Errorf(state.InvalidSchema, "The stored schema cannot be %s: %v.", name, err)
			}
			b.Schema, _ = form.text(parsed)
			return nil
		})
	})
}

// textForms are the values of the parameter format.
var textForms = map[string]struct {
	of   format.Type
	text func(*format.Schema) (string, bool)
}{
	"": {}, "default": {}, "serialized": {format.Protobuf, (*format.Schema).Serialized}, "resolved": {format.Avro, (*format.Schema).Resolved},
}

// anonymous removes what belongs to one use of a schema, except for a subject that tells the client of a context. References are
// qualified if the client may look for them elsewhere.
func (b *schemaBody) anonymous(askedContext string) *schemaBody {
	context := state.ContextOf(b.Subject)
	if context != askedContext {
		b.References = state.QualifyReferences(context, b.References)
	}
	if context == state.DefaultContext {
		b.Subject, b.Version = "", 0
	}
	b.ID, b.Deleted = 0, false
	return b
}

// textOf turns a route that answers with a schema into one that answers with its text.
func textOf(handle func(*call) (any, error)) func(*call) (any, error) {
	return func(c *call) (any, error) {
		answer, err := handle(c)
		if err != nil {
			return nil, err
		}
		return text(answer.(*schemaBody).Schema), nil
	}
}

func (c *call) schemaByID() (any, error) {
	id, subject, err := c.id()
	if err != nil {
		return nil, err
	}
	need := registry.Immutable
	if s := c.backend.Loaded(); c.flag("fetchMaxId") || s != nil && s.SearchesContexts(id, subject) {
		need = registry.Stable
	}
	b, err := c.one(need, func(v state.View) (*state.Version, error) { return v.ByID(id, subject) })
	if err != nil {
		return nil, err
	}
	return b.anonymous(state.ContextOf(subject)), nil
}

func (c *call) schemaByGUID() (any, error) {
	guid, err := c.guid()
	if err != nil {
		return nil, err
	}
	b, err := c.one(registry.Immutable, func(v state.View) (*state.Version, error) { return v.ByGUID(guid) })
	if err != nil {
		return nil, err
	}
	return b.anonymous(c.context), nil
}

func (c *call) usesOfID() ([]*state.Version, error) {
	id, subject, err := c.id()
	if err != nil {
		return nil, err
	}
	return read(c, registry.Current, func(v state.View) ([]*state.Version, error) { return v.UsesOfID(id, subject, c.filter()) })
}

func (c *call) subjectsOfID() (any, error) {
	uses, err := c.usesOfID()
	if err != nil {
		return nil, err
	}
	uses = slices.CompactFunc(uses, func(a, b *state.Version) bool { return a.Subject == b.Subject })
	return page(c, uses, func(v *state.Version) any { return v.Subject })
}

func (c *call) versionsOfID() (any, error) {
	uses, err := c.usesOfID()
	if err != nil {
		return nil, err
	}
	return page(c, uses, func(v *state.Version) any { return schemaBody{Subject: v.Subject, Version: v.Number} })
}

func (c *call) idsOfGUID() (any, error) {
	guid, err := c.guid()
	if err != nil {
		return nil, err
	}
	uses, err := read(c, registry.Current, func(v state.View) ([]*state.Version, error) { return v.IDsOfGUID(guid) })
	if err != nil && state.CodeOf(err) != state.SchemaNotFound {
		return nil, err
	}
	return page(c, uses, func(v *state.Version) any { return map[string]any{"context": v.Context(), "id": v.ID} })
}

func (c *call) schemas() (any, error) {
	found, err := read(c, registry.Current, func(v state.View) ([]*state.Version, error) {
		return v.List(c.prefix(), c.filter(), c.flag("latestOnly")), nil
	})
	if err != nil {
		return nil, err
	}
	if kind := c.query.Get("ruleType"); kind != "" {
		found = slices.DeleteFunc(found, func(v *state.Version) bool { return !v.HasRule(kind) })
	}
	return page(c, found, func(v *state.Version) any { return bodyOf(v) })
}

func (c *call) subjects() (any, error) {
	prefix := state.AllSubjects
	if c.query.Has("subjectPrefix") || c.pathHasContext {
		prefix = c.prefix()
	}
	names, err := read(c, registry.Current, func(v state.View) ([]string, error) { return v.Subjects(prefix, c.listFilter()), nil })
	if err != nil {
		return nil, err
	}
	return page(c, names, itself)
}

func (c *call) versions() (any, error) {
	found, err := read(c, registry.Current, func(v state.View) ([]*state.Version, error) { return v.Versions(c.subject(), c.listFilter()) })
	if err != nil {
		return nil, err
	}
	return page(c, found, func(v *state.Version) any { return v.Number })
}

func (c *call) schemaByVersion() (any, error) {
	number, err := c.version()
	if err != nil {
		return nil, err
	}
	need := registry.Stable
	if number == state.Latest {
		need = registry.Current
	}
	return c.one(need, func(v state.View) (*state.Version, error) {
		return v.Version(c.subjectInAnyContext(v), number, c.filter())
	})
}

func (c *call) newestWithMetadata() (any, error) {
	keys, values := c.query["key"], c.query["value"]
	if len(keys) != len(values) {
		return nil, state.Errorf(state.BadRequest, "Every parameter key needs a parameter value.")
	}
	properties := map[string]string{}
	for i, key := range keys {
		properties[key] = values[i]
	}
	return c.one(registry.Current, func(v state.View) (*state.Version, error) { return v.NewestWith(c.subject(), properties, c.filter()) })
}

func (c *call) referencedBy() (any, error) {
	number, err := c.version()
	if err != nil {
		return nil, err
	}
	ids, err := read(c, registry.Current, func(v state.View) ([]int32, error) { return v.ReferencedBy(c.subjectInAnyContext(v), number) })
	if err != nil {
		return nil, err
	}
	return page(c, ids, itself)
}

func (c *call) lookup() (any, error) {
	var r state.SchemaRequest
	if err := c.decode(&r); err != nil {
		return nil, err
	}
	return c.one(registry.Stable, func(v state.View) (found *state.Version, err error) {
		err = c.backend.Compute(c.ctx, func() error {
			found, err = v.Lookup(c.ctx, c.subjectInAnyContext(v), &r, c.flag("normalize"), c.filter())
			return err
		})
		return found, err
	})
}

func (c *call) check() (any, error) {
	var number int32
	var r state.SchemaRequest
	err := c.decode(&r)
	if err == nil && c.value("{version}") != "" {
		number, err = c.version()
	}
	if err != nil {
		return nil, err
	}
	reasons, err := read(c, registry.Current, func(v state.View) (reasons []string, err error) {
		err = c.backend.Compute(c.ctx, func() error {
			reasons, err = v.Check(c.ctx, c.subject(), number, &r, c.flag("normalize"))
			return err
		})
		return reasons, err
	})
	answer := map[string]any{"is_compatible": len(reasons) == 0}
	if c.flag("verbose") {
		answer["messages"] = append([]string{}, reasons...)
	}
	return answer, err
}

func (c *call) config() (any, error) {
	return read(c, registry.Current, func(v state.View) (state.Config, error) { return v.Config(c.subject(), c.flag("defaultToGlobal")) })
}

type modeBody struct {
	Mode state.Mode `json:"mode"`
}

func (c *call) mode() (any, error) {
	mode, err := read(c, registry.Current, func(v state.View) (state.Mode, error) { return v.Mode(c.subject(), c.flag("defaultToGlobal")) })
	return modeBody{mode}, err
}

func (c *call) contexts() (any, error) {
	names, err := read(c, registry.Current, func(v state.View) ([]string, error) { return v.Contexts(), nil })
	if err != nil {
		return nil, err
	}
	prefix := c.query.Get("contextPrefix")
	return page(c, slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) }), itself)
}
