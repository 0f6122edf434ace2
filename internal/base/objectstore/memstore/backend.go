package memstore

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kbroker/kbroker/internal/base/objectstore"
)

// Backend holds the objects of a bucket, and answers the requests that no fault has stopped. It gets one call at a time. Nobody
// changes a content that was passed to it or returned by it.
type Backend interface {
	Put(key string, content []byte, cond objectstore.Condition) (objectstore.Version, error)
	Get(key string, r objectstore.Range) (objectstore.Info, []byte, error)
	Head(key string) (objectstore.Info, error)
	List(q objectstore.Query) (objectstore.Page, error)
	Delete(keys []string) error
	// Keys returns the sorted keys that begin with any text.
	Keys(prefix string) []string
	// Replace gives an object another content of the same size, and keeps its version if it can.
	Replace(key string, content []byte)
	Clone() Backend
}

// memory is the Backend of New.
type memory struct {
	objects  map[string]object
	versions int64
}

type object struct {
	info    objectstore.Info
	content []byte
}

func (m *memory) Put(key string, content []byte, cond objectstore.Condition) (objectstore.Version, error) {
	if !cond.Holds(m.objects[key].info.Version) {
		return "", fmt.Errorf("put %s: %w", key, objectstore.ErrPrecondition)
	}
	m.versions++
	version := objectstore.Version(strconv.FormatInt(m.versions, 10))
	m.objects[key] = object{objectstore.Info{Key: key, Size: int64(len(content)), Version: version, Modified: time.Now()}, content}
	return version, nil
}

func (m *memory) find(op objectstore.Op, key string) (object, error) {
	o, found := m.objects[key]
	if !found {
		return o, fmt.Errorf("%s %s: %w", op, key, objectstore.ErrNotFound)
	}
	return o, nil
}

func (m *memory) Get(key string, r objectstore.Range) (objectstore.Info, []byte, error) {
	o, err := m.find(objectstore.OpGet, key)
	if err != nil {
		return o.info, nil, err
	}
	length, err := r.Within(o.info.Size)
	if err != nil {
		return o.info, nil, err
	}
	return o.info, o.content[r.Offset : r.Offset+length], nil
}

func (m *memory) Head(key string) (objectstore.Info, error) {
	o, err := m.find(objectstore.OpHead, key)
	return o.info, err
}

func (m *memory) List(q objectstore.Query) (page objectstore.Page, err error) {
	last := q.Cursor
	for _, key := range m.Keys(q.Prefix) {
		entry := key
		if name, _, deeper := strings.Cut(key[len(q.Prefix):], "/"); deeper && q.Shallow {
			entry = q.Prefix + name + "/"
		}
		switch {
		case entry <= last:
			continue
		case len(page.Objects)+len(page.Prefixes) == q.PageSize():
			page.Next = last
			return page, nil
		case entry != key:
			page.Prefixes = append(page.Prefixes, entry)
		default:
			info := m.objects[key].info
			info.Version = ""
			page.Objects = append(page.Objects, info)
		}
		last = entry
	}
	return page, nil
}

func (m *memory) Delete(keys []string) error {
	for _, key := range keys {
		delete(m.objects, key)
	}
	return nil
}

func (m *memory) Keys(prefix string) (keys []string) {
	for key := range m.objects {
		if strings.HasPrefix(key, prefix) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

func (m *memory) Replace(key string, content []byte) {
	m.objects[key] = object{m.objects[key].info, content}
}

func (m *memory) Clone() Backend { return &memory{maps.Clone(m.objects), m.versions} }
