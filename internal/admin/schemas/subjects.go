package schemas

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/schema/format"
)

// Latest stands for the highest version of a subject.
const Latest = -1

// Version is a version of a subject. Lists leave out the text and the references.
type Version struct {
	Subject    string             `json:"subject,omitempty"`
	Version    int                `json:"version,omitempty"`
	ID         int                `json:"id,omitempty"`
	GUID       string             `json:"guid,omitempty"`
	Type       format.Type        `json:"schemaType,omitempty"`
	Text       string             `json:"schema,omitempty"`
	References []format.Reference `json:"references,omitempty"`
}

func versionOf(found sr.SubjectSchema) Version {
	src := sourceOf(found.Subject, found.Schema)
	return Version{found.Subject, found.Version, found.ID, found.GUID, src.Type, src.Text, src.References}
}

// ParseVersion reads a positive number or "latest".
func ParseVersion(text string) (int, error) {
	if strings.EqualFold(text, "latest") {
		return Latest, nil
	}
	version, err := strconv.ParseInt(text, 10, 32)
	if err != nil || version < 1 {
		return 0, fmt.Errorf("the version is %q: want a number from 1, or latest", text)
	}
	return int(version), nil
}

// SplitVersion reads SUBJECT or SUBJECT@VERSION. The version is 0 if there is none.
// An @ that no version follows is a part of the subject.
func SplitVersion(text string) (subject string, version int) {
	if at := strings.LastIndexByte(text, '@'); at > 0 {
		if version, err := ParseVersion(text[at+1:]); err == nil {
			return text[:at], version
		}
	}
	return text, 0
}

// Subjects returns the names of the subjects, sorted. With deleted it returns those that are soft-deleted too.
func (c *Client) Subjects(ctx context.Context, deleted bool) ([]string, error) {
	if deleted {
		ctx = sr.WithParams(ctx, sr.ShowDeleted)
	}
	names, err := c.api.Subjects(ctx)
	lists.Sort(names)
	return names, explain(err)
}

// Summaries returns the latest version of each subject. One that the registry does not list has only its name.
func (c *Client) Summaries(ctx context.Context, subjects []string) ([]Version, error) {
	params := []sr.Param{sr.LatestOnly}
	if slices.ContainsFunc(subjects, hasContext) { // a registry without contexts would match nothing with this prefix
		params = append(params, sr.SubjectPrefix(":*:"))
	}
	all, err := c.api.AllSchemas(sr.WithParams(ctx, params...))
	if err != nil && Status(err) == 0 && accountOf(ctx).Err() == nil {
		return nil, explain(err)
	}
	latest := map[string]Version{}
	for _, found := range all {
		if found.Version > latest[found.Subject].Version {
			latest[found.Subject] = versionOf(found)
		}
	}
	list := make([]Version, len(subjects))
	for i, subject := range subjects {
		v := latest[subject]
		list[i] = Version{Subject: subject, Version: v.Version, ID: v.ID, Type: v.Type}
	}
	return list, nil
}

// Versions returns the versions of a subject in ascending order.
func (c *Client) Versions(ctx context.Context, subject string) ([]int, error) {
	versions, err := c.api.SubjectVersions(ctx, subject)
	lists.Sort(versions)
	return versions, explain(err)
}

// History returns all versions of a subject without their texts.
func (c *Client) History(ctx context.Context, subject string) ([]Version, error) {
	numbers, err := c.Versions(ctx, subject)
	versions := make([]Version, len(numbers))
	for i := 0; i < len(numbers) && err == nil; i++ {
		versions[i], err = c.Get(ctx, subject, numbers[i])
		versions[i].Text = ""
	}
	return versions, err
}

// Get returns a version of a subject.
func (c *Client) Get(ctx context.Context, subject string, version int) (Version, error) {
	found, err := c.api.SchemaByVersion(ctx, subject, version)
	return versionOf(found), explain(err)
}

// ByID returns the schema with an id, without a subject.
func (c *Client) ByID(ctx context.Context, id int) (Version, error) {
	found, err := c.api.SchemaByID(ctx, id)
	return versionOf(sr.SubjectSchema{ID: id, Schema: found}), explain(err)
}

// prepare converts a new schema, and replaces Latest in its references by a number.
func (c *Client) prepare(ctx context.Context, subject string, src format.Source) (sr.Schema, error) {
	schema := sr.Schema{Schema: src.Text}
	if err := schema.Type.UnmarshalText([]byte(src.Type)); err != nil {
		return schema, err
	}
	for _, ref := range src.References {
		found, err := c.Get(ctx, inContextOf(subject, ref.Subject), int(ref.Version))
		if err != nil {
			return schema, fmt.Errorf("reference %q: %w", ref.Name, err)
		}
		schema.References = append(schema.References, sr.SchemaReference{Name: ref.Name, Subject: ref.Subject, Version: found.Version})
	}
	return schema, nil
}

// Register adds a version to a subject. If the subject has the schema already, it returns that version and false.
func (c *Client) Register(ctx context.Context, subject string, src format.Source, normalize bool) (_ Version, added bool, _ error) {
	schema, err := c.prepare(ctx, subject, src)
	if err != nil {
		return Version{}, false, err
	}
	if normalize {
		ctx = sr.WithParams(ctx, sr.Normalize)
	}
	before, err := c.api.LookupSchema(ctx, subject, schema)
	if err == nil && before.Subject == subject { // a lookup may also answer from another context
		return versionOf(before), false, nil
	}
	id, err := c.api.RegisterSchema(ctx, subject, schema, -1, -1)
	if err != nil {
		return Version{}, false, explain(err)
	}
	found, err := c.api.LookupSchema(ctx, subject, schema)
	if err != nil {
		return Version{}, true, fmt.Errorf("the schema is registered with id %d, but its version is unknown: %w", id, explain(err))
	}
	return versionOf(found), found.Subject != before.Subject, nil
}

// Verdict is the result of a compatibility check.
type Verdict struct {
	Compatible bool     `json:"compatible"`
	Reasons    []string `json:"reasons"`
}

// Check tells whether the subject's compatibility level allows a schema as the next version. If version is not 0, it
// compares the schema with that version only.
func (c *Client) Check(ctx context.Context, subject string, version int, src format.Source) (Verdict, error) {
	schema, err := c.prepare(ctx, subject, src)
	if err != nil {
		return Verdict{}, err
	}
	const allVersions = -2
	result, err := c.api.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), subject, cmp.Or(version, allVersions), schema)
	if version == 0 && code(err) == sr.ErrSubjectNotFound.Code {
		// Any valid schema can be the first version.
		var parsed *format.Schema
		if parsed, _, err = c.parse(ctx, sourceOf(subject, schema)); err == nil {
			result.Is, err = true, parsed.Admit(format.Customary, nil)
		}
	}
	return Verdict{result.Is, append([]string{}, result.Messages...)}, explain(err)
}

// Delete soft-deletes a version, or all versions if version is 0, and returns their numbers. With permanent it then
// removes them for good.
func (c *Client) Delete(ctx context.Context, subject string, version int, permanent bool) ([]int, error) {
	if version == Latest { // It would mean another version after the soft deletion.
		found, err := c.Get(ctx, subject, version)
		if err != nil {
			return nil, err
		}
		version = found.Version
	}
	remove := func(how sr.DeleteHow) ([]int, error) {
		if version == 0 {
			return c.api.DeleteSubject(ctx, subject, how)
		}
		return []int{version}, c.api.DeleteSchema(ctx, subject, version, how)
	}
	versions, err := remove(sr.SoftDelete)
	if permanent && (err == nil || Status(err) == http.StatusNotFound) {
		versions, err = remove(sr.HardDelete)
	}
	return versions, explain(err)
}

// Levels are the compatibility levels.
var Levels = []string{"BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE", "NONE"}

// Level returns the compatibility level that applies to a subject, or the registry's default if the subject is empty.
func (c *Client) Level(ctx context.Context, subject string) (string, error) {
	result := c.api.Compatibility(sr.WithParams(ctx, sr.DefaultToGlobal), subject)[0]
	if subject != "" && (Status(result.Err) == http.StatusNotFound || result.Err == nil && result.Level == 0) {
		return c.Level(ctx, "")
	}
	if result.Err != nil {
		return "", explain(result.Err)
	}
	return result.Level.String(), nil
}

// SetLevel sets the compatibility level of a subject, or the registry's default if the subject is empty.
func (c *Client) SetLevel(ctx context.Context, subject, level string) error {
	var change sr.SetCompatibility
	if change.Level.UnmarshalText([]byte(level)) != nil {
		return errors.New("the compatibility level must be one of " + strings.Join(Levels, ", "))
	}
	return explain(c.api.SetCompatibility(ctx, change, subject)[0].Err)
}

// Configure sets fields in the configuration of a subject, or in the registry's if the subject is empty.
func (c *Client) Configure(ctx context.Context, subject string, settings map[string]any) error {
	return explain(c.api.Do(ctx, http.MethodPut, scopePath("/config", subject), settings, new(any)))
}

// scopePath returns the path of a subject below a route, or the route itself for the empty name.
func scopePath(route, subject string) string {
	if subject == "" {
		return route
	}
	if strings.Trim(subject, ".") == "" { // a path would lose such a segment
		return route + "/" + strings.ReplaceAll(subject, ".", "%2E")
	}
	return route + "/" + url.PathEscape(subject)
}
