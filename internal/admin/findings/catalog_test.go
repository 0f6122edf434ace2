package findings

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var rewrite = flag.Bool("rewrite", false, "write the reference page")

const root = "../../../"

const pageHead = `# Health findings

<!-- Generated from internal/admin/findings by make generate. Do not edit. -->

Each element of ~findings~ in the output of ~kbroker health --json~ has these fields:

| Field | Contents |
|---|---|
| ~code~ | The kind of finding, from the tables below. A code keeps its meaning, and later releases may add codes. Match this field in scripts. |
| ~severity~ | An ~error~ makes the cluster unhealthy, and a ~warning~ does not. Some codes occur with both. |
| ~check~ | The part of the cluster: ~brokers~, ~quorum~, ~partitions~, ~disks~, ~coordinators~, ~readers~ or ~config~. |
| ~message~ | What is wrong and where, often with the exact command to run. Its wording may change. A user who [may not describe](security.md#names-in-health-findings) what it names gets the meaning instead. |
| ~remedy~ | What to do about findings with this code, as in the tables below. |
`

func TestReferencePageIsUpToDate(t *testing.T) {
	page := strings.ReplaceAll(pageHead, "~", "`")
	for _, section := range catalog {
		page += "\n## " + section.title + "\n\n| Code | Meaning | Remedy |\n|---|---|---|\n"
		byCode := func(a, b entry) int { return strings.Compare(a.Code, b.Code) }
		for _, e := range slices.SortedFunc(slices.Values(section.entries), byCode) {
			if e.Page != "" {
				e.Remedy += " [More](../" + e.Page + ")"
			}
			page += fmt.Sprintf("| `%s` | %s | %s |\n", e.Code, e.Meaning, e.Remedy)
		}
	}
	const file = root + "docs/reference/health-findings.md"
	if *rewrite {
		require.NoError(t, os.WriteFile(file, []byte(page), 0o644))
	}
	written, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, page, string(written), "run: go test ./internal/admin/findings -rewrite")
}

func TestEntriesAreComplete(t *testing.T) {
	seen := map[string]bool{}
	for _, section := range catalog {
		for _, e := range section.entries {
			require.Regexp(t, `^[a-z0-9]+(-[a-z0-9]+)*$`, e.Code)
			require.False(t, seen[e.Code], "%s is listed twice", e.Code)
			seen[e.Code] = true
			for _, text := range []string{e.Meaning, e.Remedy} {
				require.Regexp(t, `^[^|\n]+\.$`, text, "%s needs sentences that fit into a table", e.Code)
			}
			require.Equal(t, e.Remedy, Remedy(e.Code))
		}
	}
	require.NotEmpty(t, Remedy("code-of-a-later-release"))
}

func TestTheTableOfGuardsNamesExistingCodes(t *testing.T) {
	page, err := os.ReadFile(root + "docs/internals/guards.md")
	require.NoError(t, err)
	codes := regexp.MustCompile("`([a-z]+(?:-[a-z]+)+)`").FindAllStringSubmatch(string(page), -1)
	require.NotEmpty(t, codes)
	for _, code := range codes {
		require.NotEqual(t, Remedy("unknown"), Remedy(code[1]), "the catalog has no %s", code[0])
	}
}

func TestTheTableOfNamesHasExistingCodesOnce(t *testing.T) {
	for _, row := range namesByCode {
		for code := range strings.FieldsSeq(row.codes) {
			_, known := find(code)
			require.True(t, known, code)
			require.Equal(t, row.names, NamesOf(code), code)
		}
	}
}
