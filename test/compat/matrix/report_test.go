package main

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

var rewrite = flag.Bool("rewrite", false, "write docs/reference/compatibility.md instead of comparing it")

// TestCompatibilityPage checks that the page matches clients.yaml and results.yaml.
func TestCompatibilityPage(t *testing.T) {
	root, err := kafka.ModuleRoot()
	require.NoError(t, err)
	clients, err := loadClients(clientsFile)
	require.NoError(t, err)
	b, err := os.ReadFile(filepath.Join(root, resultsPath))
	require.NoError(t, err)
	r, err := loadResults(b)
	require.NoError(t, err)
	for path, want := range map[string][]byte{pagePath: overview(clients, r), detailsPath: details(clients, r)} {
		if *rewrite {
			require.NoError(t, os.WriteFile(filepath.Join(root, path), want, 0o644))
		}
		got, err := os.ReadFile(filepath.Join(root, path))
		require.NoError(t, err)
		if !bytes.Equal(want, got) {
			t.Errorf("%s does not follow from clients.yaml and results.yaml: run `go generate ./test/compat/matrix`", path)
		}
	}
	for name := range r {
		known := func(c client) bool { return c.Name == name }
		assert.True(t, anyClient(clients, known), "results.yaml speaks of %s, clients.yaml does not", name)
	}
}

func anyClient(clients []client, is func(client) bool) bool {
	for _, c := range clients {
		if is(c) {
			return true
		}
	}
	return false
}

func TestRunsChangeOnlyTheirOwnRows(t *testing.T) {
	r, err := loadResults([]byte("one:\n  kbroker: {passed: 3}\n  Apache Kafka 4.4.0: {passed: 4}\ntwo:\n  kbroker: {passed: 5}\n"))
	require.NoError(t, err)
	r.add("kbroker", &verdict{client: client{Name: "one"}, repeated: []string{"e"}, results: []result{
		{name: "z", outcome: failed}, {name: "b", outcome: failed}, {name: "c", outcome: passed}, {name: "d", outcome: skipped},
		{name: "e", outcome: passed},
	}})
	assert.Equal(t, results{
		"one": {
			"kbroker":            {Passed: 2, Failed: []string{"b", "z"}, Skipped: []string{"d"}, Repeated: []string{"e"}},
			"Apache Kafka 4.4.0": {Passed: 4},
		},
		"two": {"kbroker": {Passed: 5}},
	}, r)
	b, err := r.encode()
	require.NoError(t, err)
	again, err := loadResults(b)
	require.NoError(t, err)
	assert.Equal(t, r, again)
}

func TestOverviewSaysYesOnlyIfEverySuiteOfAProductPassed(t *testing.T) {
	clients := []client{{Name: "a", Product: "A 1"}, {Name: "b", Product: "A 1", Caveat: "Mind this."}, {Name: "c", Product: "C 2"}, {Name: "d"}}
	r := results{
		"a": {"kbroker": {Passed: 3}, "kbroker, secure": {Passed: 3}},
		"b": {"kbroker": {Passed: 1, Failed: []string{"x"}}},
		"c": {"kbroker": {Passed: 2}},
	}
	assert.Contains(t, string(overview(clients, r)), "|\n| A 1 | Partly | Yes | Mind this. |\n| C 2 | Yes | Not tested |  |\n\n")
}

func TestCellsListMissingCases(t *testing.T) {
	tallies := map[string]tally{"kbroker": {Passed: 7, Failed: []string{"a", "b"}, Skipped: []string{"c"}, Repeated: []string{"d"}}}
	assert.Equal(t, "7 passed; only at the second attempt: d; 2 not served yet; failed: a, b; skipped: c", cell(tallies, "kbroker", 2))
	assert.Equal(t, "not run", cell(tallies, kafkaName, 0))
}
