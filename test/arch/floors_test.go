package arch

import (
	"encoding/json"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/long"
)

const modulePath = "github.com/kbroker/kbroker/"

// room is a package's row of floors.tsv. A package imports only packages of lower floors, never of its own. Packages under
// test/ stand above all floors, and only tests import them.
type room struct {
	floor int
	why   string
}

// readFloors returns the rows of floors.tsv by package.
func readFloors(t *testing.T) map[string]room {
	t.Helper()
	table, err := os.ReadFile("floors.tsv")
	require.NoError(t, err)
	floors := map[string]room{}
	for line := range strings.Lines(string(table)) {
		cells := strings.Split(strings.TrimSpace(line), "\t")
		require.Len(t, cells, 3, "a row is floor, package and job, separated by tabs")
		require.NotContains(t, floors, cells[1], "a package has one row")
		floor, err := strconv.Atoi(cells[0])
		require.NoError(t, err)
		floors[cells[1]] = room{floor, cells[2]}
	}
	return floors
}

type goPackage struct {
	ImportPath string
	Imports    []string
}

// packagesAsJSON takes seconds, and several tests need it.
var packagesAsJSON = sync.OnceValues(func() ([]byte, error) {
	cmd := exec.Command("go", "list", "-json=ImportPath,Imports", "./...")
	cmd.Dir = "../.."
	return cmd.Output()
})

func listPackages(t *testing.T) []goPackage {
	t.Helper()
	out, err := packagesAsJSON()
	require.NoError(t, err)
	var ps []goPackage
	for dec := json.NewDecoder(strings.NewReader(string(out))); dec.More(); {
		var p goPackage
		require.NoError(t, dec.Decode(&p))
		ps = append(ps, p)
	}
	require.NotEmpty(t, ps)
	return ps
}

func TestPackagesImportOnlyLowerFloors(t *testing.T) {
	floors := readFloors(t)
	seen := map[string]bool{}
	for _, p := range listPackages(t) {
		name := strings.TrimPrefix(p.ImportPath, modulePath)
		seen[name] = true
		if strings.HasPrefix(name, "test/") || strings.HasPrefix(name, "internal/release/gen/") {
			continue
		}
		own, known := floors[name]
		if !known {
			t.Errorf("package %s has no floor: add it to floors.tsv with a reason", name)
			continue
		}
		for _, imp := range p.Imports {
			dep, ours := strings.CutPrefix(imp, modulePath)
			if !ours {
				continue
			}
			if strings.HasPrefix(dep, "test/") {
				t.Errorf("%s -> %s: nothing imports the tests", name, dep)
				continue
			}
			if d := floors[dep]; d.floor >= own.floor {
				t.Errorf("%s (floor %d, %s) -> %s (floor %d, %s): a package imports only lower floors",
					name, own.floor, own.why, dep, d.floor, d.why)
			}
		}
	}
	var missing []string
	for name := range floors {
		if !seen[name] {
			missing = append(missing, name)
		}
	}
	slices.Sort(missing)
	require.Empty(t, missing, "floors without a package: remove them from the table")
}

// The main path of a write can be read, and changed, without these features.
func TestReplicaImportsNeitherTheTierNorCompaction(t *testing.T) {
	packages := listPackages(t)
	i := slices.IndexFunc(packages, func(p goPackage) bool { return p.ImportPath == modulePath+"internal/broker/replica" })
	require.NotEqual(t, -1, i)
	for _, imported := range packages[i].Imports {
		require.NotRegexp(t, "/(tier|tiered|compaction|cleaner)(/|$)", imported)
	}
}

// Shipping code must not carry test machinery: it would end up in the binary and in its start-up time.
func TestBinaryCarriesNoTestCode(t *testing.T) {
	cmd := exec.Command("go", "list", "-deps", "./cmd/kbroker")
	cmd.Dir = "../.."
	out, err := cmd.Output()
	require.NoError(t, err)
	for _, dep := range strings.Fields(string(out)) {
		for _, banned := range []string{
			"testing", "github.com/stretchr/testify", "github.com/cockroachdb/datadriven", "github.com/twmb/franz-go/pkg/kfake",
			modulePath + "internal/coordinator/coordtest", modulePath + "internal/base/vfs/memfs", modulePath + "internal/base/vfs/faultfs", modulePath + "internal/base/memnet",
		} {
			require.False(t, dep == banned || strings.HasPrefix(dep, banned+"/"), "cmd/kbroker depends on %s", dep)
		}
	}
}

// Tests that were written against a release may use S3, so leaving it out takes a tag.
func TestKbrokertestBuildsWithoutTheAWSSDK(t *testing.T) {
	long.Test(t)
	for tags, want := range map[string]bool{"": true, "kbroker_nos3": false} {
		out, err := exec.Command("go", "list", "-tags="+tags, "-deps", modulePath+"test/kbrokertest").Output()
		require.NoError(t, err)
		require.Equal(t, want, strings.Contains(string(out), "github.com/aws/"), tags)
		require.NotRegexp(t, `github.com/Azure|cloud.google.com|oauth2/google`, string(out), "the other clouds are never linked")
	}
}
