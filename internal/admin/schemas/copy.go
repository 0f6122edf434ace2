package schemas

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kbroker/kbroker/internal/base/lists"
)

const (
	levelSetting = "compatibility"
	importMode   = "IMPORT"
	readOnlyMode = "READONLY"
	// placeholderSubject exists for a moment, to use up an id.
	placeholderSubject = "kbroker-schema-copy"
)

// CopyOptions configures Copy.
type CopyOptions struct {
	// Timeout limits each request.
	Timeout time.Duration
	// DryRun only counts and looks for conflicts.
	DryRun bool
	// Force is the parameter of that name for each import.
	Force bool
}

// CopyReport tells what Copy has done, or would do.
type CopyReport struct {
	// Subjects and Versions count what the source has.
	Subjects int `json:"subjects"`
	Versions int `json:"versions"`
	// Imported, Deleted and Settings count the changes to the target.
	Imported int `json:"imported"`
	Deleted  int `json:"softDeleted"`
	Settings int `json:"settings"`
	// Verified is set if both registries were read again, and the target has all that the source has.
	Verified bool `json:"verified"`
	// Problems keep the copy from being complete, and Warnings do not.
	Problems []string `json:"problems"`
	Warnings []string `json:"warnings"`
}

// copier makes one copy.
type copier struct {
	CopyOptions
	CopyReport
	from, to       endpoint
	source, target inventory
	// opened holds the subjects that were put into the mode IMPORT, and unsupported the settings that the target does not have.
	opened      map[string]bool
	unsupported map[[2]string]bool
}

// Copy gives this registry the versions of another, with their ids, soft deletions and settings. It writes only what differs, so it
// can be repeated, also after an interruption. It removes no version, and writes nothing if an id or a version is taken.
func (c *Client) Copy(ctx context.Context, from *Client, o CopyOptions) (CopyReport, error) {
	cp := &copier{
		CopyOptions: o, CopyReport: CopyReport{Problems: []string{}, Warnings: []string{}},
		from: endpoint{from, o.Timeout}, to: endpoint{c, o.Timeout}, opened: map[string]bool{}, unsupported: map[[2]string]bool{},
	}
	steps := []func(context.Context) error{cp.read, cp.findConflicts, cp.write}
	if !o.DryRun {
		steps = append(steps, cp.skipDeletedIDs, cp.read, cp.findConflicts, cp.verify)
	}
	for _, step := range steps {
		if err := step(ctx); err != nil || len(cp.Problems) > 0 {
			return cp.CopyReport, err
		}
	}
	return cp.CopyReport, nil
}

func (c *copier) problem(format string, args ...any) {
	c.Problems = append(c.Problems, fmt.Sprintf(format, args...))
}

func (c *copier) read(ctx context.Context) (err error) {
	if c.source, err = c.from.inventory(ctx, nil); err != nil {
		return fmt.Errorf("the source: %w", err)
	}
	if c.target, err = c.to.inventory(ctx, c.source); err != nil {
		return fmt.Errorf("the target: %w", err)
	}
	c.Subjects, c.Versions = 0, 0
	for _, s := range c.source {
		c.Subjects, c.Versions = c.Subjects+min(len(s.versions), 1), c.Versions+len(s.versions)
	}
	return nil
}

func (c *copier) findConflicts(ctx context.Context) error {
	idOf := func(v *storedVersion) string { return fmt.Sprint(contextOf(v.subject), v.ID) }
	byID := map[string]*storedVersion{}
	for _, v := range c.target.ordered() {
		byID[idOf(v)] = v
	}
	for _, v := range c.source.ordered() {
		switch other := cmp.Or(c.target.version(v.subject, v.Version), byID[idOf(v)]); {
		case other == nil:
		case other.ID != v.ID:
			c.problem("%v has id %d in the source, and id %d in the target: delete it there permanently, and copy with --force", v, v.ID, other.ID)
		default:
			same, err := c.sameSchema(ctx, v, other)
			if err != nil {
				return err
			}
			if !same {
				c.problem("id %d of %v stands for another schema in the target, that of %v", v.ID, v, other)
			}
		}
	}
	return nil
}

// sameSchema lets the target decide if it spells a schema differently.
func (c *copier) sameSchema(ctx context.Context, v, inTarget *storedVersion) (bool, error) {
	if v.Type == inTarget.Type && v.Text == inTarget.Text && slices.Equal(v.References, inTarget.References) &&
		reflect.DeepEqual([]any{v.Metadata, v.RuleSet}, []any{inTarget.Metadata, inTarget.RuleSet}) {
		return true, nil
	}
	request, found := *v, storedVersion{}
	request.Version = inTarget.Version
	if v.Metadata == nil {
		request.Metadata = struct{}{} // a request without any would match all metadata and rules
	}
	err := c.to.do(ctx, http.MethodPost, scopePath("/subjects", inTarget.subject), request, &found, sr.ShowDeleted, sr.Normalize)
	if isRefusal(err) {
		return false, nil
	}
	return found.ID == v.ID, err
}

// isRefusal reports whether an error concerns only the request's own schema or setting.
func isRefusal(err error) bool {
	return slices.Contains([]int{http.StatusNotFound, http.StatusConflict, http.StatusUnprocessableEntity}, Status(err))
}

// change sends a request to the target, except in a dry run.
func (c *copier) change(ctx context.Context, method, path string, body any, params ...sr.Param) error {
	if c.DryRun {
		return nil
	}
	return c.to.do(ctx, method, path, body, new(any), params...)
}

// note counts a change. A refusal becomes a problem, so that one run finds all of them.
func (c *copier) note(what any, count *int, err error) error {
	switch {
	case err == nil:
		*count++
	case isRefusal(err):
		c.problem("%v: %s", what, strings.ReplaceAll(err.Error(), "force=true", "--force"))
	default:
		return fmt.Errorf("%v: %w", what, err)
	}
	return nil
}

func (c *copier) setMode(ctx context.Context, subject, mode string) error {
	if mode != "" {
		return c.change(ctx, http.MethodPut, scopePath("/mode", subject), map[string]string{"mode": mode}, sr.Force)
	}
	if err := c.change(ctx, http.MethodDelete, scopePath("/mode", subject), nil); Status(err) != http.StatusNotFound {
		return err
	}
	return nil // the mode has gone with the subject's last version
}

// changeSubject is change in the mode IMPORT. The other subjects of the target stay in use.
func (c *copier) changeSubject(ctx context.Context, subject, method, path string, body any, params ...sr.Param) error {
	if !c.opened[subject] {
		c.opened[subject] = true
		if err := c.setMode(ctx, subject, importMode); err != nil {
			return err
		}
	}
	return c.change(ctx, method, path, body, params...)
}

func (c *copier) write(ctx context.Context) error {
	versions, force := c.source.ordered(), sr.Param{}
	if c.Force {
		force = sr.Force
	}
	for _, v := range versions {
		if other := c.target.version(v.subject, v.Version); other == nil || other.deleted && !v.deleted {
			if err := c.note(v, &c.Imported, c.changeSubject(ctx, v.subject, http.MethodPost, versionsPath(v.subject), v, force)); err != nil {
				return err
			}
		}
	}
	for _, v := range slices.Backward(versions) { // a version goes before those that it refers to
		if other := c.target.version(v.subject, v.Version); v.deleted && (other == nil || !other.deleted) {
			if err := c.note(v, &c.Deleted, c.changeSubject(ctx, v.subject, http.MethodDelete, v.path(), nil)); err != nil {
				return err
			}
		}
	}
	for _, name := range lists.SortedKeys(c.source) {
		if err := c.writeSettings(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// differingSettings returns the names of the settings of a scope that the target lacks.
func (c *copier) differingSettings(name string) []string {
	return slices.DeleteFunc(lists.SortedKeys(c.source[name].settings), func(key string) bool {
		return c.unsupported[[2]string{name, key}] || reflect.DeepEqual(c.source[name].settings[key], c.target[name].settings[key])
	})
}

// finalMode returns the mode that a subject is to have. IMPORT is what an interrupted copy leaves.
func (c *copier) finalMode(subject string) string {
	switch {
	case c.source[subject].mode == readOnlyMode:
		return readOnlyMode
	case c.target[subject].mode == importMode:
		return ""
	}
	return c.target[subject].mode
}

// writeSettings sends one setting at a time, so that one which the target does not have holds up no other.
func (c *copier) writeSettings(ctx context.Context, name string) (err error) {
	for _, key := range c.differingSettings(name) {
		path, body := scopePath("/config", name), map[string]any{key: c.source[name].settings[key]}
		if c.target[name].mode == readOnlyMode {
			err = c.changeSubject(ctx, name, http.MethodPut, path, body)
		} else {
			err = c.change(ctx, http.MethodPut, path, body)
		}
		if key != levelSetting && code(err) == sr.ErrInvalidCompatibilityLevel.Code {
			c.unsupported[[2]string{name, key}] = true
			c.Warnings = append(c.Warnings, fmt.Sprintf("%s of %s is not copied: %v", key, describeScope(name), err))
		} else if err := c.note(key+" of "+describeScope(name), &c.Settings, err); err != nil {
			return err
		}
	}
	switch mode := c.finalMode(name); {
	case mode != c.target[name].mode:
		return c.note("the mode of "+name, &c.Settings, c.setMode(ctx, name, mode))
	case c.opened[name]:
		return c.note("the mode of "+name, new(int), c.setMode(ctx, name, mode))
	}
	return nil
}

// skipDeletedIDs keeps the target from giving out the ids that the source has deleted permanently, which old records may still have.
// The API has one way to do that: to import the highest id, and delete it again.
func (c *copier) skipDeletedIDs(ctx context.Context) error {
	examples := map[string]*storedVersion{}
	for _, v := range c.source.ordered() {
		examples[contextOf(v.subject)] = v
	}
	for _, name := range lists.SortedKeys(examples) {
		given, errSource := c.from.highestID(ctx, examples[name])
		known, errTarget := c.to.highestID(ctx, examples[name])
		err, subject := cmp.Or(errSource, errTarget), name+placeholderSubject
		behind := known > 0 && given > known
		if err == nil && behind {
			placeholder := map[string]any{"id": given, "schema": fmt.Sprintf(`{"type":"null","id":%d}`, given)}
			err = c.changeSubject(ctx, subject, http.MethodPost, versionsPath(subject), placeholder, sr.Force)
		}
		if err == nil && (behind || len(c.target[subject].versions) > 0) {
			limited, cancel := context.WithTimeout(ctx, c.Timeout)
			_, err = c.to.client.Delete(limited, subject, 0, true)
			cancel()
		}
		if err != nil {
			return fmt.Errorf("the highest id of %s: %w", describeScope(name), err)
		}
	}
	return nil
}

// verify follows findConflicts, which has compared the ids and the schemas.
func (c *copier) verify(context.Context) error {
	const advice = "the source may have changed during the copy"
	for _, name := range lists.SortedKeys(c.source) {
		for _, v := range c.source[name].versions {
			if other := c.target.version(name, v.Version); other == nil || other.deleted != v.deleted {
				c.problem("%v is missing or deleted in only one registry: %s", v, advice)
			}
		}
		if len(c.differingSettings(name)) > 0 || c.finalMode(name) != c.target[name].mode {
			c.problem("the settings of %s differ: %s", describeScope(name), advice)
		}
		for _, v := range c.target[name].versions {
			switch {
			case v.deleted || c.source.version(name, v.Version) != nil:
			case !slices.ContainsFunc(c.source[name].versions, func(own *storedVersion) bool { return !own.deleted && own.Version > v.Version }):
				c.problem("only the target has %v, so the latest versions differ: delete it there, unless clients use the target already", v)
			default:
				c.Warnings = append(c.Warnings, fmt.Sprintf("only the target has %v", v))
			}
		}
		for _, key := range lists.SortedKeys(c.target[name].settings) {
			if c.source[name].settings[key] == nil {
				c.Warnings = append(c.Warnings, fmt.Sprintf("only the target sets %s for %s", key, describeScope(name)))
			}
		}
	}
	c.Verified = len(c.Problems) == 0
	return nil
}
