package dist

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGoInstallKnowsItsVersion(t *testing.T) {
	distCheckOnly(t)
	require.NotRegexp(t, `(?m)^(replace|exclude)`, read(t, repository+"/go.mod"), "go install refuses such a module")
	require.NoError(t, makeDist()) // fills the build cache
	clone, bin := t.TempDir(), t.TempDir()
	run(t, "git", "clone", "--quiet", "--shared", "--no-tags", repository, clone)
	run(t, "git", "-C", clone, "tag", "v0.99.1")
	run(t, "env", "GOBIN="+bin, "go", "-C", clone, "install", "-trimpath", "-buildvcs=true", "./cmd/kbroker")
	require.Contains(t, run(t, bin+"/kbroker", "version"), "kbroker v0.99.1 ")
	_, web, _ := startNode(t, bin+"/kbroker")
	require.Contains(t, string(get(t, web+"/metrics", 200)), `version="v0.99.1"`)
}

func TestManualsGoTestPassesInAnotherModule(t *testing.T) {
	distCheckOnly(t)
	require.NoError(t, makeDist()) // fills the build cache
	dir := t.TempDir()
	kbroker, err := filepath.Abs(repository)
	require.NoError(t, err)
	write(t, dir+"/orders_test.go", submatches(t, "(?s)```go\n(.*?)```", read(t, repository+"/docs/start/in-tests.md"))[0])
	run(t, "go", "-C", dir, "mod", "init", "orders")
	run(t, "go", "-C", dir, "work", "init", ".", kbroker)
	require.Contains(t, run(t, "go", "-C", dir, "test", "-trimpath", "-vet=off", "-v"), "--- PASS: TestOrders")
}
