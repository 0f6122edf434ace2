package objectstore_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/storetest"
)

func retrying(s objectstore.Store) objectstore.Store { return objectstore.Retry(s, &loop.Group{}) }

// step decides what happens to one request.
type step func() memstore.Fault

func suffer(f memstore.Fault) step { return func() memstore.Fault { return f } }

// script gives the next requests one step each.
func script(mem *memstore.Store, steps ...step) {
	mem.SetHook(func(memstore.Request) (f memstore.Fault) {
		if len(steps) > 0 {
			f, steps = steps[0](), steps[1:]
		}
		return f
	})
}

func TestRetryKeepsTheContract(t *testing.T) {
	mem := memstore.New()
	storetest.Run(t, func() objectstore.Store { return retrying(mem.Client(nil)) })
}

func TestRepeatedPutTellsTheTruth(t *testing.T) {
	var mem *memstore.Store
	fine, busy := suffer(memstore.Fault{}), suffer(memstore.Fault{Err: objectstore.ErrUnavailable})
	lost, late := suffer(memstore.Fault{LoseResponse: true}), suffer(memstore.Fault{ArriveLate: true})
	arrive := func() (f memstore.Fault) { mem.DeliverLate(); return f }
	rival := func() (f memstore.Fault) {
		mem.Client(nil).Put(t.Context(), "k", strings.NewReader("else"), objectstore.Condition{})
		return f
	}
	for name, c := range map[string]struct {
		steps   []step
		err     error
		content string
		puts    int
	}{
		"throttled":              {[]step{busy, busy}, nil, "mine", 3},
		"lost response":          {[]step{lost, busy}, nil, "mine", 1},
		"arrives afterwards":     {[]step{late}, nil, "mine", 2},
		"overtakes its retry":    {[]step{late, fine, arrive}, nil, "mine", 2},
		"throttled and beaten":   {[]step{busy, rival}, objectstore.ErrPrecondition, "else", 2},
		"applied and replaced":   {[]step{lost, rival}, objectstore.ErrOutcomeUnknown, "else", 1},
		"under way, then denied": {[]step{late, fine, suffer(memstore.Fault{Err: objectstore.ErrDenied})}, objectstore.ErrOutcomeUnknown, "mine", 2},
	} {
		for _, exists := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				mem = memstore.New()
				var old objectstore.Version
				if exists {
					old, _ = mem.Client(nil).Put(t.Context(), "k", strings.NewReader("past"), objectstore.IfAbsent())
				}
				script(mem, c.steps...)
				version, err := retrying(mem).Put(t.Context(), "k", strings.NewReader("mine"), objectstore.IfVersion(old))
				require.ErrorIs(t, err, c.err, name)
				require.Equal(t, objectstore.NotApplied(c.err), objectstore.NotApplied(err), name)
				require.EqualValues(t, c.puts, mem.Counts().Puts, name)
				mem.DeliverLate()
				content, stored, _ := objectstore.ReadAll(t.Context(), mem, "k", 10)
				require.Equal(t, c.content, string(content), name)
				require.Equal(t, err == nil, version == stored, name)
			})
		}
	}
}

func TestDownloadResumesOnlyTheSameVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, content, got := memstore.New(), make([]byte, 1000), make([]byte, 800)
		random := rand.NewChaCha8([32]byte{})
		write := func() (f memstore.Fault) {
			random.Read(content)
			mem.Client(nil).Put(t.Context(), "k", objectstore.Bytes(content), objectstore.Condition{})
			return f
		}
		write()
		cut := suffer(memstore.Fault{BreakOff: true})
		script(mem, cut, suffer(memstore.Fault{Err: objectstore.ErrUnavailable}), cut)
		require.NoError(t, objectstore.ReadAt(t.Context(), retrying(mem), "k", got, 100))
		require.Equal(t, content[100:900], got)
		require.EqualValues(t, 800, mem.Counts().BytesGot)

		script(mem, cut, write)
		require.ErrorContains(t, objectstore.ReadAt(t.Context(), retrying(mem), "k", got, 100), "has changed")
		script(mem, cut, cut, cut, cut, cut, cut)
		require.ErrorIs(t, objectstore.ReadAt(t.Context(), retrying(mem), "k", got, 100), objectstore.ErrUnavailable)
	})
}

func TestRetriesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := memstore.New()
		s := retrying(objectstore.Watch(mem, 30*time.Second, func(objectstore.Outcome) {}))
		requests := func(f memstore.Fault) (n int) {
			mem.SetHook(func(memstore.Request) memstore.Fault { n++; return f })
			_, err := s.Head(t.Context(), "k")
			require.Error(t, err)
			return n
		}
		began := time.Now()
		require.Equal(t, 6, requests(memstore.Fault{Err: objectstore.ErrUnavailable}))
		require.InDelta(t, 1.2, time.Since(began).Seconds(), 0.45)
		require.Equal(t, 1, requests(memstore.Fault{Err: objectstore.ErrUnavailable}), "during an outage")
		require.Equal(t, 1, requests(memstore.Fault{}))
		require.Equal(t, 1, requests(memstore.Fault{Err: objectstore.ErrDenied}))
		require.Equal(t, 2, requests(memstore.Fault{Stuck: true}))
	})
}
