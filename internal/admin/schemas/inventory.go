package schemas

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
	"golang.org/x/sync/errgroup"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/schema/format"
)

// parallelReads bounds the requests that an inventory has under way.
const parallelReads = 8

// endpoint is a registry whose requests each have a time limit, since their number has none.
type endpoint struct {
	client  *Client
	timeout time.Duration
}

func (e endpoint) do(ctx context.Context, method, path string, body, into any, params ...sr.Param) error {
	ctx, cancel := context.WithTimeout(sr.WithParams(ctx, params...), e.timeout)
	defer cancel()
	return explain(e.client.api.Do(ctx, method, path, body, into))
}

// getOptional leaves into as it is if the registry has no such thing or route.
func (e endpoint) getOptional(ctx context.Context, path string, into any, params ...sr.Param) error {
	err := e.do(ctx, http.MethodGet, path, nil, into, params...)
	if slices.Contains([]int{http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented}, Status(err)) {
		return nil
	}
	return err
}

// storedVersion is a version as registries return and import it. Metadata and rules pass through with all their fields.
type storedVersion struct {
	Version    int                `json:"version"`
	ID         int                `json:"id"`
	Type       format.Type        `json:"schemaType,omitempty"`
	Text       string             `json:"schema"`
	References []format.Reference `json:"references,omitempty"`
	Metadata   any                `json:"metadata,omitempty"`
	RuleSet    any                `json:"ruleSet,omitempty"`

	subject string
	deleted bool
}

func (v *storedVersion) String() string { return fmt.Sprintf("%s@%d", v.subject, v.Version) }

func (v *storedVersion) path() string { return fmt.Sprint(versionsPath(v.subject), "/", v.Version) }

func versionsPath(subject string) string { return scopePath("/subjects", subject) + "/versions" }

// contextOf returns the scope of a subject's context, which is empty for the default one.
func contextOf(subject string) string { return inContextOf(subject, "") }

// scope is a subject or a context. Its settings have the names that requests use.
type scope struct {
	versions []*storedVersion
	settings map[string]any
	mode     string
}

// inventory is the content of a registry, by the names of its scopes.
type inventory map[string]scope

// version returns nil if there is no such version. The number may be Latest.
func (in inventory) version(subject string, number int) *storedVersion {
	for _, v := range slices.Backward(in[subject].versions) {
		if v.Version == number || number == Latest && !v.deleted {
			return v
		}
	}
	return nil
}

// ordered returns all versions, each after those that it refers to.
func (in inventory) ordered() (all []*storedVersion) {
	visited := map[*storedVersion]bool{nil: true}
	var visit func(*storedVersion)
	visit = func(v *storedVersion) {
		if visited[v] {
			return
		}
		visited[v] = true
		for _, ref := range v.References {
			visit(in.version(inContextOf(v.subject, ref.Subject), int(ref.Version)))
		}
		all = append(all, v)
	}
	for _, name := range lists.SortedKeys(in) {
		for _, v := range in[name].versions {
			visit(v)
		}
	}
	return all
}

// scopes returns the names of all contexts and subjects, soft-deleted ones included.
func (e endpoint) scopes(ctx context.Context) (names []string, err error) {
	var contexts []string
	if err := e.getOptional(ctx, "/contexts", &contexts); err != nil {
		return nil, err
	}
	if names, err = e.subjectPages(ctx); err != nil {
		return nil, err
	}
	for _, name := range contexts {
		if name = strings.Trim(name, ":"); name == "." {
			names = append(names, ":.__GLOBAL:")
			continue
		}
		own, err := e.subjectPages(ctx, sr.SubjectPrefix(":"+name+":"))
		if err != nil {
			return nil, err
		}
		names = append(append(names, own...), ":"+name+":")
	}
	return append(names, ""), nil
}

// subjectPages asks until nothing new comes, because some registries cut a list short and others ignore the offset.
func (e endpoint) subjectPages(ctx context.Context, params ...sr.Param) ([]string, error) {
	found := map[string]bool{}
	for before := -1; len(found) > before; {
		before = len(found)
		var page []string
		if err := e.do(ctx, http.MethodGet, "/subjects", nil, &page, append(params, sr.ShowDeleted, sr.Offset(before))...); err != nil {
			return nil, err
		}
		for _, name := range page {
			found[name] = true
		}
	}
	return lists.SortedKeys(found), nil
}

// inventory reads the whole registry. It also reads the scopes of other, which may have settings here and no versions.
func (e endpoint) inventory(ctx context.Context, other inventory) (inventory, error) {
	names, err := e.scopes(ctx)
	if err != nil {
		return nil, err
	}
	names = slices.Compact(lists.Sorted(append(names, lists.SortedKeys(other)...)))
	scopes := make([]scope, len(names))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelReads)
	for i, name := range names {
		group.Go(func() error {
			if err := e.readScope(ctx, name, &scopes[i]); err != nil {
				return fmt.Errorf("%s: %w", describeScope(name), err)
			}
			return nil
		})
	}
	err = group.Wait()
	all := inventory{}
	for i, name := range names {
		all[name] = scopes[i]
	}
	return all, err
}

func describeScope(name string) string { return cmp.Or(name, "the default context") }

func (e endpoint) readScope(ctx context.Context, name string, s *scope) error {
	if err := e.getOptional(ctx, scopePath("/config", name), &s.settings); err != nil {
		return err
	}
	if level := s.settings["compatibilityLevel"]; level != nil {
		s.settings[levelSetting] = level
	}
	maps.DeleteFunc(s.settings, func(key string, value any) bool {
		return value == nil || key == "compatibilityLevel" || key == "subject"
	})
	if name == contextOf(name) {
		return nil
	}
	var mode struct{ Mode string }
	var all, live []int
	err := cmp.Or(e.getOptional(ctx, scopePath("/mode", name), &mode),
		e.getOptional(ctx, versionsPath(name), &all, sr.ShowDeleted), e.getOptional(ctx, versionsPath(name), &live))
	s.mode, all = mode.Mode, slices.Compact(lists.Sorted(append(all, live...)))
	for i := 0; i < len(all) && err == nil; i++ {
		v := &storedVersion{subject: name, Version: all[i], deleted: !slices.Contains(live, all[i])}
		err = e.do(ctx, http.MethodGet, v.path(), nil, v, sr.ShowDeleted)
		v.Type, s.versions = cmp.Or(v.Type, format.Avro), append(s.versions, v)
	}
	return err
}

// highestID returns the highest id that a registry has given out in the context of a version, or 0 if it does not tell.
func (e endpoint) highestID(ctx context.Context, v *storedVersion) (int, error) {
	var answer struct{ MaxID int }
	err := e.getOptional(ctx, fmt.Sprint("/schemas/ids/", v.ID), &answer, sr.FetchMaxID, sr.Subject(v.subject))
	return answer.MaxID, err
}
