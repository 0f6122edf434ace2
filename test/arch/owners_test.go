package arch

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// partitionOwners has the types that own a part of the state of a partition.Partition, each with a pattern for its files.
var partitionOwners = map[string]string{
	"abortFreeCache":  "read_aborted.go",
	"erasureState":    "erasure.go",
	"holeTracker":     "holes.go",
	"keptBytes":       "keptbytes.go",
	"leaderEpochs":    "epochs*.go",
	"localLog":        "log*.go",
	"manifestFiles":   "manifest*.go",
	"manifestKeeper":  "manifest*.go",
	"pointFile":       "points*.go",
	"points":          "points*.go",
	"producerHistory": "history.go",
	"producerState":   "producers.go",
	"rollTimer":       "rolltimer.go",
	"snapshotFiles":   "snapshots.go",
	"syncState":       "synced*.go",
	"upkeep":          "upkeep.go",
}

// Go hides a field only from other packages. Without this check, each change of a log would again have to remember every flag and file.
func TestEachPartOfAPartitionHasOneOwner(t *testing.T) {
	require.Empty(t, trespasses(t, sourcesOf(t, "partition"), "Partition", partitionOwners))
}

func TestEachPartOfAReplicaHasOneOwner(t *testing.T) {
	owners := map[string]string{"role": "role.go", "inSync": "insync.go", "waits": "waits.go"}
	require.Empty(t, trespasses(t, sourcesOf(t, "internal/broker/replica"), "Replica", owners))
}

// sourcesOf returns the files of a package by their names, without its tests.
func sourcesOf(t *testing.T, dir string) map[string]string {
	sources := map[string]string{}
	sourceFiles(t, func(name string, content []byte) {
		if path.Dir(name) == dir && !strings.HasSuffix(name, "_test.go") {
			sources[path.Base(name)] = string(content)
		}
	}, ".go")
	return sources
}

func TestOnlyTrespassesAgainstOwnersAreRefused(t *testing.T) {
	require.Equal(t, []string{
		"flags holds whole",
		"whole.go:5 uses flags.unsaved",
		"whole.go:6 uses flags.unsaved",
		"whole.go:7 uses flags.unsaved",
	}, trespasses(t, map[string]string{
		"flags.go": `package p
			type flags struct{ unsaved bool; all *whole }
			func (f *flags) mark() { f.unsaved = true }`,
		"whole.go": `package p
			import "fmt"
			type whole struct{ flags; other struct{ unsaved bool } }
			func (w *whole) allowed() { w.mark(); w.flags.mark(); w.other.unsaved = true }
			func (w *whole) promoted() { w.unsaved = true }
			func (w *whole) argument() { fmt.Sprint(func() bool { return w.flags.unsaved }) }
			var _ = flags{unsaved: true}`,
	}, "whole", map[string]string{"flags": "flags*.go"}))
}

// noImports spares the check the compilation of other packages. The types of the package itself are still resolved.
type noImports struct{}

func (noImports) Import(string) (*types.Package, error) { return nil, errors.ErrUnsupported }

// trespasses lists the uses of an owner's fields outside its files, and the owners that hold the whole of which they are a part.
func trespasses(t *testing.T, sources map[string]string, whole string, owners map[string]string) (found []string) {
	files := token.NewFileSet()
	var parsed []*ast.File
	for name, source := range sources {
		file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
		require.NoError(t, err)
		parsed = append(parsed, file)
	}
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
	pkg, _ := (&types.Config{Importer: noImports{}, Error: func(error) {}}).Check("p", files, parsed, info)
	ownerOf := map[types.Object]string{}
	for owner := range owners {
		declared := pkg.Scope().Lookup(owner)
		require.NotNil(t, declared, "there is no type %s", owner)
		for field := range declared.Type().Underlying().(*types.Struct).Fields() {
			ownerOf[field] = owner
			if strings.TrimPrefix(field.Type().String(), "*") == "p."+whole {
				found = append(found, owner+" holds "+whole)
			}
		}
	}
	for name, field := range info.Uses {
		owner, owned := ownerOf[field]
		at := files.Position(name.Pos())
		if own, _ := path.Match(owners[owner], at.Filename); owned && !own {
			found = append(found, fmt.Sprintf("%s:%d uses %s.%s", at.Filename, at.Line, owner, field.Name()))
		}
	}
	slices.Sort(found)
	return found
}
