package typed

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/long"
)

const modulePath = "github.com/kbroker/kbroker/"

// Compiling for another system takes minutes. Checking the types takes seconds, and finds a system call or a field that it lacks.
func TestTheProgramIsWellTypedOnEverySystem(t *testing.T) {
	long.Search(t)
	for _, target := range []string{"linux/amd64", "linux/arm64", "darwin/amd64", "darwin/arm64", "windows/amd64"} {
		t.Run(target, func(t *testing.T) {
			system, arch, _ := strings.Cut(target, "/")
			files, checked := token.NewFileSet(), map[string]*types.Package{"unsafe": types.Unsafe}
			for _, p := range sourcesFor(t, system, arch) {
				if p.ImportPath == "unsafe" {
					continue
				}
				own := strings.HasPrefix(p.ImportPath, modulePath)
				config := types.Config{
					Importer: imports{checked, p.ImportMap}, Sizes: types.SizesFor("gc", arch), IgnoreFuncBodies: !own,
					Error: func(err error) { t.Error(err) },
				}
				checked[p.ImportPath], _ = config.Check(p.ImportPath, files, p.parse(t, files), nil) // Error has reported it
			}
			require.Contains(t, checked, modulePath+"internal/node")
			checkGenerics(t, checked[modulePath+"internal/node"])
			checkDataPlane(t, checked[modulePath+"internal/broker"])
		})
	}
}

type sources struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string
}

// sourcesFor lists the packages of the program, each after those that it imports.
func sourcesFor(t *testing.T, system, arch string) (all []sources) {
	cmd := exec.Command("go", "list", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap", "../../../cmd/kbroker")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+system, "GOARCH="+arch)
	out, err := cmd.Output()
	require.NoError(t, err)
	for dec := json.NewDecoder(bytes.NewReader(out)); dec.More(); {
		var p sources
		require.NoError(t, dec.Decode(&p))
		all = append(all, p)
	}
	return all
}

func (p sources) parse(t *testing.T, files *token.FileSet) (parsed []*ast.File) {
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(files, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		parsed = append(parsed, file)
	}
	return parsed
}

// imports resolves the imports of one package. renamed has the paths that the standard library vendors.
type imports struct {
	checked map[string]*types.Package
	renamed map[string]string
}

func (i imports) Import(path string) (*types.Package, error) {
	if vendored, ok := i.renamed[path]; ok {
		path = vendored
	}
	return i.checked[path], nil
}
