package objectstore_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
)

func TestGuardNamesWhatIsWrong(t *testing.T) {
	denying := func(op objectstore.Op) func(memstore.Request) memstore.Fault {
		return memstore.Times(100, op, "", memstore.Fault{Err: objectstore.ErrDenied})
	}
	for want, hook := range map[string]func(memstore.Request) memstore.Fault{
		"ignores conditional writes, for it created the same object twice": func(r memstore.Request) memstore.Fault {
			return memstore.Fault{IgnoreCondition: r.Condition.Absent}
		},
		"ignores conditional writes, for it replaced an object": func(r memstore.Request) memstore.Fault {
			return memstore.Fault{IgnoreCondition: !r.Condition.Absent}
		},
		"does not return what was written":              memstore.Times(1, objectstore.OpGet, "", memstore.Fault{FlipByte: true}),
		"writing an object: put g/k: the bucket denied": denying(objectstore.OpPut),
		"reading an object: get g/k: the bucket denied": denying(objectstore.OpGet),
		"listing objects: list g/: the bucket denied":   denying(objectstore.OpList),
		"deleting an object: delete g/k":                denying(objectstore.OpDelete),
	} {
		s := memstore.New()
		s.SetHook(hook)
		require.ErrorContains(t, objectstore.Guard(t.Context(), s, "g/k", "first"), want)
		s.SetHook(nil)
		require.NoError(t, objectstore.Guard(t.Context(), s, "g/k", "second"), "what the failed guard left is no obstacle")
		require.Empty(t, s.Keys(""))
	}
}
