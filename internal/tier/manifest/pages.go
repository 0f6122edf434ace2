package manifest

import (
	"slices"
)

// Paging says when objects move to pages.
type Paging struct {
	// Inline is the most objects that the manifest lists itself, and PerPage the most that a page holds. PerPage is
	// positive and at most Inline.
	Inline, PerPage int
}

// DefaultPaging keeps a manifest below 200 KB for a million objects.
var DefaultPaging = Paging{Inline: 2000, PerPage: 1500}

// Page is an immutable object that holds entries of Manifest.Objects.
type Page struct {
	ID
	// Stored is the number of entries in it. The last Live of them are live. Retention has removed the others.
	Stored, Live int32
	// Bytes is its size, and CRC the checksum that it ends with.
	Bytes int32
	CRC   uint32
}

// PageWrite is a new page, which must be in the store before the manifest that names it.
type PageWrite struct {
	ID      ID
	Content []byte
}

// paged returns the number of objects that the pages hold.
func (m *Manifest) paged() (n int) {
	for _, p := range m.Pages {
		n += int(p.Live)
	}
	return n
}

// Paginate sets the pages of m, a changed clone of previous. It keeps the pages whose live entries have not changed or
// were only removed from the front, dooms the others, and returns the new ones. newID returns an unused name.
func (m *Manifest) Paginate(previous *Manifest, paging Paging, newID func(base int64) ID, now int64) []PageWrite {
	var writes []PageWrite
	m.Pages = nil
	done := 0
	writeUpTo := func(end int) {
		for part := range slices.Chunk(m.Objects[done:end], paging.PerPage) {
			id := newID(part[0].Base)
			id.Page = true
			page, content := encodePage(id, part)
			m.Pages = append(m.Pages, page)
			writes = append(writes, PageWrite{id, content})
		}
		done = end
	}
	rest := previous.Objects
	for _, page := range previous.Pages {
		entries := rest[:page.Live]
		rest = rest[page.Live:]
		at, live := m.locate(entries)
		if live == 0 {
			m.Doomed = append(m.Doomed, Doomed{ID: page.ID, Since: now, Bytes: int64(page.Bytes)})
			continue
		}
		writeUpTo(at)
		page.Live = int32(live)
		m.Pages = append(m.Pages, page)
		done += live
	}
	for len(m.Objects)-done > paging.Inline {
		writeUpTo(done + paging.PerPage)
	}
	return writes
}

// locate returns where the entries of a page are in m.Objects, and how many of them the log start has not passed. live
// is 0 if any of those has changed.
func (m *Manifest) locate(entries []Object) (at, live int) {
	for len(entries) > 0 && entries[0].End <= m.LogStart {
		entries = entries[1:]
	}
	if len(entries) == 0 {
		return 0, 0
	}
	found := m.From(entries[0].Base)
	if len(found) < len(entries) || !slices.Equal(found[:len(entries)], entries) {
		return 0, 0
	}
	return len(m.Objects) - len(found), len(entries)
}

// Parse reads and checks a manifest. It takes the entries of pages from known, which may be nil, and calls readPage for
// the other pages.
func Parse(content []byte, known *Manifest, readPage func(Page) ([]byte, error)) (*Manifest, error) {
	m, err := ParseRoot(content)
	if err != nil {
		return nil, err
	}
	loaded := known.entriesByPage()
	parts := make([][]Object, 0, len(m.Pages)+1)
	for _, page := range m.Pages {
		if !page.Page || page.Live <= 0 || page.Live > page.Stored {
			return nil, invalid("page %s has %d live entries of %d", page.ID, page.Live, page.Stored)
		}
		entries := loaded[pageKey{page.ID, page.CRC}]
		if len(entries) < int(page.Live) {
			stored, err := readPage(page)
			if err != nil {
				return nil, err
			}
			if entries, err = decodePage(page, stored); err != nil {
				return nil, err
			}
		}
		parts = append(parts, entries[len(entries)-int(page.Live):])
	}
	m.Objects = slices.Concat(append(parts, m.Objects)...)
	if err := m.Check(); err != nil {
		return nil, err
	}
	return m, nil
}

// pageKey has the checksum too, because a store that was put back from a copy may use a name a second time.
type pageKey struct {
	id  ID
	crc uint32
}

func (m *Manifest) entriesByPage() map[pageKey][]Object {
	if m == nil {
		return nil
	}
	entries := make(map[pageKey][]Object, len(m.Pages))
	rest := m.Objects
	for _, page := range m.Pages {
		entries[pageKey{page.ID, page.CRC}] = rest[:page.Live]
		rest = rest[page.Live:]
	}
	return entries
}
