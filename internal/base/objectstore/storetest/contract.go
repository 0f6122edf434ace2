package storetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/objectstore"
)

// Run tests an empty store. connect returns a client of it, which shares as little with the others as another process would.
func Run(t *testing.T, connect func() objectstore.Store) {
	for _, test := range []struct {
		name string
		run  func(c contract)
	}{
		{"guard", contract.guard}, {"missing", contract.missing}, {"ranges", contract.ranges}, {"empty", contract.empty},
		{"conditions", contract.conditions}, {"recreate", contract.recreate}, {"broken-body", contract.brokenBody},
		{"canceled", contract.canceled}, {"bad-keys", contract.badKeys}, {"list", contract.list}, {"sweep", contract.sweep},
		{"counter", contract.counter},
	} {
		t.Run(test.name, func(t *testing.T) {
			test.run(contract{t: t, ctx: t.Context(), Store: connect(), connect: connect, prefix: test.name + "/"})
		})
	}
}

type contract struct {
	objectstore.Store
	t       *testing.T
	ctx     context.Context
	connect func() objectstore.Store
	prefix  string
}

func (c contract) put(name, content string, cond objectstore.Condition) (objectstore.Version, error) {
	return c.Put(c.ctx, c.prefix+name, strings.NewReader(content), cond)
}

func (c contract) mustPut(name, content string, cond objectstore.Condition) objectstore.Version {
	c.t.Helper()
	version, err := c.put(name, content, cond)
	require.NoError(c.t, err)
	require.NotEmpty(c.t, version)
	return version
}

// holds checks the object "a" through another client (objectstore.S1).
func (c contract) holds(content string, version objectstore.Version) {
	c.t.Helper()
	other := c.connect()
	got, gotVersion, err := objectstore.ReadAll(c.ctx, other, c.prefix+"a", 1<<20)
	require.NoError(c.t, err)
	require.Equal(c.t, content, string(got))
	require.Equal(c.t, version, gotVersion)
	info, err := other.Head(c.ctx, c.prefix+"a")
	require.NoError(c.t, err)
	require.Equal(c.t, objectstore.Info{Key: c.prefix + "a", Size: int64(len(content)), Version: version, Modified: info.Modified}, info)
	require.False(c.t, info.Modified.IsZero())
}

func (c contract) lacks(name string) {
	c.t.Helper()
	_, err := c.Head(c.ctx, c.prefix+name)
	require.ErrorIs(c.t, err, objectstore.ErrNotFound)
	_, err = c.Get(c.ctx, c.prefix+name, objectstore.Range{Offset: 5, Length: 1})
	require.ErrorIs(c.t, err, objectstore.ErrNotFound)
}

// pageSize makes every listing of the contract take several requests.
const pageSize = 2

// listed returns the keys and prefixes of a whole listing, without the contract's prefix.
func (c contract) listed(prefix string, shallow bool) (keys, prefixes []string) {
	c.t.Helper()
	query := objectstore.Query{Prefix: c.prefix + prefix, Shallow: shallow, Limit: pageSize}
	err := objectstore.Walk(c.ctx, c, query, func(p objectstore.Page) error {
		require.LessOrEqual(c.t, len(p.Objects)+len(p.Prefixes), pageSize)
		for _, o := range p.Objects {
			keys = append(keys, strings.TrimPrefix(o.Key, c.prefix))
		}
		for _, p := range p.Prefixes {
			prefixes = append(prefixes, strings.TrimPrefix(p, c.prefix))
		}
		return nil
	})
	require.NoError(c.t, err)
	slices.Sort(keys)
	slices.Sort(prefixes)
	return keys, prefixes
}

func (c contract) guard() {
	require.NoError(c.t, objectstore.Guard(c.ctx, c, c.prefix+"key", "nonce"))
	keys, _ := c.listed("", false)
	require.Empty(c.t, keys)
}

func (c contract) missing() {
	c.lacks("nothing/here")
	require.NoError(c.t, c.Delete(c.ctx, []string{c.prefix + "nothing/here"}))
	require.NoError(c.t, c.Delete(c.ctx, nil))
	keys, prefixes := c.listed("nothing/", true)
	require.Empty(c.t, append(keys, prefixes...))
}

func (c contract) ranges() {
	const size = 3<<20 + 17
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	body := objectstore.Concat(bytes.NewReader(content[:5]), bytes.NewReader(nil), bytes.NewReader(content[5:]))
	_, err := c.Put(c.ctx, c.prefix+"large", body, objectstore.IfAbsent())
	require.NoError(c.t, err)
	for r, want := range map[objectstore.Range][]byte{
		{}: content, {Length: 1}: content[:1], {Offset: 7}: content[7:], {Offset: 1<<20 - 1, Length: 1<<20 + 2}: content[1<<20-1 : 2<<20+1],
		{Offset: size - 1, Length: 100}: content[size-1:], {Length: size + 1}: content,
	} {
		object, err := c.Get(c.ctx, c.prefix+"large", r)
		require.NoError(c.t, err, r)
		got, err := io.ReadAll(object)
		require.NoError(c.t, errors.Join(err, object.Close()), r)
		require.True(c.t, bytes.Equal(want, got), r)
		require.EqualValues(c.t, size, object.Size, r)
		require.EqualValues(c.t, len(want), object.Length, r)
	}
	for _, r := range []objectstore.Range{{Offset: size}, {Offset: size, Length: 1}, {Offset: 2 * size, Length: 1}, {Offset: -1}} {
		_, err := c.Get(c.ctx, c.prefix+"large", r)
		require.ErrorIs(c.t, err, objectstore.ErrRange, r)
	}
	require.ErrorIs(c.t, objectstore.ReadAt(c.ctx, c, c.prefix+"large", make([]byte, 2), size-1), objectstore.ErrRange)
}

func (c contract) empty() { c.holds("", c.mustPut("a", "", objectstore.IfAbsent())) }

func (c contract) conditions() {
	first := c.mustPut("a", "1", objectstore.IfAbsent())
	second := c.mustPut("a", "2", objectstore.IfVersion(first))
	for _, cond := range []objectstore.Condition{objectstore.IfAbsent(), objectstore.IfVersion(first)} {
		_, err := c.put("a", "lost", cond)
		require.ErrorIs(c.t, err, objectstore.ErrPrecondition)
		require.True(c.t, objectstore.NotApplied(err))
	}
	c.holds("2", second)
	c.holds("3", c.mustPut("a", "3", objectstore.Condition{}))
}

// recreate makes sure that a version does not come back with an object's name.
func (c contract) recreate() {
	old := c.mustPut("a", "old", objectstore.IfAbsent())
	require.NoError(c.t, c.Delete(c.ctx, []string{c.prefix + "a", c.prefix + "never"}))
	c.lacks("a")
	fresh := c.mustPut("a", "new", objectstore.IfAbsent())
	_, err := c.put("a", "lost", objectstore.IfVersion(old))
	require.ErrorIs(c.t, err, objectstore.ErrPrecondition)
	c.holds("new", fresh)
}

var errDisk = errors.New("the disk of the sender has failed")

type failingBody struct{}

func (failingBody) Size() int64                       { return 1000 }
func (failingBody) ReadAt([]byte, int64) (int, error) { return 0, errDisk }

func (c contract) brokenBody() {
	half := objectstore.Bytes(make([]byte, 2<<20))
	_, err := c.Put(c.ctx, c.prefix+"a", objectstore.Concat(half, failingBody{}), objectstore.IfAbsent())
	require.ErrorIs(c.t, err, errDisk)
	require.NotErrorIs(c.t, err, objectstore.ErrUnavailable, "it is not the store's fault")
	_, err = c.Put(c.ctx, c.prefix+"a", io.NewSectionReader(half, 0, 3<<20), objectstore.IfAbsent())
	require.ErrorIs(c.t, err, io.ErrUnexpectedEOF)
	c.lacks("a")
}

func (c contract) canceled() {
	ctx, cancel := context.WithCancel(c.ctx)
	cancel()
	_, err := c.Put(ctx, c.prefix+"a", strings.NewReader("a"), objectstore.IfAbsent())
	require.ErrorIs(c.t, err, context.Canceled)
	_, err = c.Get(ctx, c.prefix+"a", objectstore.Range{})
	require.ErrorIs(c.t, err, context.Canceled)
	c.lacks("a")
}

func (c contract) badKeys() {
	for _, name := range []string{"", "a//b", "../a", "a/", ".staging", "@1", "a b", strings.Repeat("a", 201)} {
		_, err := c.put(name, "a", objectstore.Condition{})
		require.ErrorIs(c.t, err, objectstore.ErrBadKey, name)
		_, err = c.Head(c.ctx, c.prefix+name)
		require.ErrorIs(c.t, err, objectstore.ErrBadKey, name)
		require.ErrorIs(c.t, c.Delete(c.ctx, []string{c.prefix + name}), objectstore.ErrBadKey, name)
	}
	_, err := c.List(c.ctx, objectstore.Query{Prefix: "no-slash"})
	require.ErrorIs(c.t, err, objectstore.ErrBadKey)
}

func (c contract) list() {
	all := []string{"a", "b-1/x", "b.1", "b/1/x", "b/1/y", "b/10/x", "b/z", "c_"}
	for _, name := range all {
		c.mustPut(name, name, objectstore.IfAbsent())
	}
	keys, prefixes := c.listed("", false)
	require.ElementsMatch(c.t, all, keys)
	require.Empty(c.t, prefixes)
	keys, prefixes = c.listed("", true)
	require.Equal(c.t, []string{"a", "b.1", "c_"}, keys)
	require.ElementsMatch(c.t, []string{"b-1/", "b/"}, prefixes)
	page, err := c.List(c.ctx, objectstore.Query{Prefix: c.prefix + "b/1/"})
	require.NoError(c.t, err)
	require.Len(c.t, page.Objects, 2)
	require.EqualValues(c.t, len("b/1/x"), page.Objects[0].Size)

	// A prefix is not an object.
	c.lacks("b/1")
	_ = c.Delete(c.ctx, []string{c.prefix + "b/1"}) // some stores refuse
	keys, _ = c.listed("b/1/", false)
	require.Equal(c.t, []string{"b/1/x", "b/1/y"}, keys)
}

// sweep deletes what it lists, page by page, and then more keys than fit into a request.
func (c contract) sweep() {
	for i := range 7 {
		c.mustPut(fmt.Sprintf("%d/%d", i/3, i), "x", objectstore.IfAbsent())
	}
	err := objectstore.Walk(c.ctx, c, objectstore.Query{Prefix: c.prefix, Limit: pageSize}, func(p objectstore.Page) error {
		var keys []string
		for _, o := range p.Objects {
			keys = append(keys, o.Key)
		}
		return c.Delete(c.ctx, keys)
	})
	require.NoError(c.t, err)
	keys := make([]string, objectstore.MaxPage+1)
	for i := range keys {
		keys[i] = c.prefix + strconv.Itoa(1000+i)
	}
	c.mustPut("1000", "first", objectstore.IfAbsent())
	c.mustPut("2000", "last", objectstore.IfAbsent())
	require.NoError(c.t, c.Delete(c.ctx, keys))
	listed, _ := c.listed("", false)
	require.Empty(c.t, listed)
}

// counter lets clients raise a number by compare-and-swap. No number may be won twice (objectstore.S2).
func (c contract) counter() {
	const clients, target = 3, 30
	var mu sync.Mutex
	wins := map[int]int{}
	var racers sync.WaitGroup
	for client := range clients {
		s := c.connect()
		racers.Go(func() {
			for try := range clients * target {
				number, won := c.raise(s, fmt.Sprintf("%d.%d", client, try))
				if number > target {
					return
				}
				mu.Lock()
				if won {
					wins[number]++
				}
				mu.Unlock()
			}
		})
	}
	racers.Wait()
	require.NotEmpty(c.t, wins)
	for number, times := range wins {
		require.Equal(c.t, 1, times, "number %d", number)
	}
}

// raise tries to write the next number, and reports whether the store has confirmed that.
func (c contract) raise(s objectstore.Store, nonce string) (number int, won bool) {
	content, version, err := objectstore.ReadAll(c.ctx, s, c.prefix+"n", 100)
	if err == nil {
		digits, _, _ := strings.Cut(string(content), " ")
		number, err = strconv.Atoi(digits)
	}
	if err == nil || errors.Is(err, objectstore.ErrNotFound) {
		number++
		_, err = s.Put(c.ctx, c.prefix+"n", strings.NewReader(fmt.Sprint(number, " ", nonce)), objectstore.IfVersion(version))
	}
	if !errors.Is(err, objectstore.ErrPrecondition) && !errors.Is(err, objectstore.ErrUnavailable) {
		assert.NoError(c.t, err)
	}
	return number, err == nil
}
