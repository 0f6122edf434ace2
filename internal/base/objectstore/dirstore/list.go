package dirstore

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/objectstore"
)

// listing collects one page. Its cursor is the last key or prefix of the previous page.
type listing struct {
	store *Store
	ctx   context.Context
	query objectstore.Query
	page  objectstore.Page
}

// errPageFull ends the walk of a listing.
var errPageFull = errors.New("the page is full")

func (s *Store) list(ctx context.Context, q objectstore.Query) (objectstore.Page, error) {
	l := listing{store: s, ctx: ctx, query: q}
	err := l.walk(q.Prefix)
	if err == nil || errors.Is(err, errPageFull) {
		return l.page, s.checkPresent() // a mount that went away would look like the end
	}
	return objectstore.Page{}, err
}

// walk visits what lies below a prefix in the order of the keys.
func (l *listing) walk(prefix string) error {
	names, err := l.store.names(l.store.path(prefix))
	if err != nil {
		return err
	}
	// Only a look inside tells whether a name is an object or a prefix, and the two sort differently: "a" < "a-b" < "a/".
	var entries []string
	for _, name := range names {
		if objectstore.CheckKey(name) == nil {
			entries = append(entries, prefix+name, prefix+name+"/")
		}
	}
	lists.Sort(entries)
	for _, entry := range entries {
		holdsCursor := !l.query.Shallow && strings.HasSuffix(entry, "/") && strings.HasPrefix(l.query.Cursor, entry)
		if entry <= l.query.Cursor && !holdsCursor {
			continue
		}
		if err := l.visit(entry); err != nil {
			return err
		}
	}
	return nil
}

func (l *listing) visit(entry string) error {
	if err := l.ctx.Err(); err != nil {
		return err
	}
	objectstore.Progress(l.ctx)
	switch {
	case !strings.HasSuffix(entry, "/"):
		info, err := l.store.stat(entry, nil)
		if errors.Is(err, objectstore.ErrNotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		info.Version = ""
		l.page.Objects = append(l.page.Objects, info)
	case l.query.Shallow:
		names, err := l.store.names(l.store.path(entry))
		if !slices.ContainsFunc(names, func(name string) bool { return objectstore.CheckKey(name) == nil }) {
			return err
		}
		l.page.Prefixes = append(l.page.Prefixes, entry)
	default:
		return l.walk(entry)
	}
	if len(l.page.Objects)+len(l.page.Prefixes) < l.query.PageSize() {
		return nil
	}
	l.page.Next = entry
	return errPageFull
}
