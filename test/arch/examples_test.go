package arch

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/internal/examples"
	"github.com/kbroker/kbroker/test/long"
)

// publicPackages returns the directories of the packages that another module may import.
func publicPackages(t *testing.T) (dirs []string) {
	for _, p := range listPackages(t) {
		dir := strings.TrimPrefix(p.ImportPath, modulePath)
		if examples.IsPublic(dir) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

func exampleFiles(t *testing.T, dir string) []string {
	files, err := filepath.Glob(filepath.Join("../..", dir, "example*_test.go"))
	require.NoError(t, err)
	return files
}

func TestManualListsExactlyThePublicPackages(t *testing.T) {
	page, err := os.ReadFile("../../docs/ARCHITECTURE.md")
	require.NoError(t, err)
	var listed []string
	for _, row := range regexp.MustCompile(`(?m)^\|([^|]*)\|.*\| (Yes|No) \|$`).FindAllStringSubmatch(string(page), -1) {
		listed = append(listed, strings.Fields(strings.NewReplacer("`", "", ",", "").Replace(row[1]))...)
	}
	assert.ElementsMatch(t, publicPackages(t), listed)
}

func TestPublicPackagesSayWhomTheyAreFor(t *testing.T) {
	for _, dir := range publicPackages(t) {
		doc, err := os.ReadFile(filepath.Join("../..", dir, "doc.go"))
		require.NoError(t, err)
		if strings.Contains(string(doc), "is meant for other programs") {
			assert.NotEmpty(t, exampleFiles(t, dir), "%s needs an example_test.go", dir)
		}
	}
}

func TestExamplesRunInAnotherModule(t *testing.T) {
	long.Test(t)
	examples.Run(t, "../..", "../..")
}
