package manual

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseFindsTheBlocksOfAPage(t *testing.T) {
	const page = "# One\n\n    a\n    b\n\n- an item\n    that goes on\n\n```properties\n# no heading\n```\n\n## Two\n\n" +
		"1. A step:\n\n   ```sh\n   c \\\n     d\n   e\n   ```\n"
	require.Equal(t, []*block{
		{heading: "One", lines: []string{"a", "b"}},
		{heading: "One", listing: true, lines: []string{"# no heading"}},
		{heading: "Two", lines: []string{"c d", "e"}},
	}, parse(page))
}

func TestABlockIsLeftOutUntilItIsRun(t *testing.T) {
	page := &Page{t: t, blocks: parse("# One\n\n```sh\na\n```\n\n```text\noutput\n```\n\n```bash\nb\n```\n")}
	require.Equal(t, []string{"a"}, page.Commands("One"))
	require.Equal(t, []string{"b"}, page.leftOut())
}

func TestOnlyTheTextRightAfterCommandsIsTheirSample(t *testing.T) {
	blocks := parse("```sh\na\n```\n\n```text\nb\n```\n\n```sh\nc\n```\n\nOn a bad day:\n\n```text\nd\n```\n")
	require.Same(t, blocks[1], blocks[0].sample)
	require.Nil(t, blocks[2].sample)
}

func TestASampleMayDifferOnlyInWhatChangesBetweenRuns(t *testing.T) {
	const output = "checked 957 B in 1 log of /a/b at 127.0.0.1:4000\ncluster 31geOJJ7SESDW58Xe37l8A: no damage\n"
	require.Empty(t, notShown([]string{"checked 7.2 KiB in 30 logs of /var/lib at kafka1:9092", "cluster vKPT6oZSTZKN2sJk-CtKmw: ... damage"}, output))
	wrong := []string{"verified 957 B", "checked ... some damage"}
	require.Equal(t, wrong, notShown(wrong, output))
}

// in returns the page for a subtest. The blocks that the subtest runs count for the test that has opened the page.
func (p *Page) in(t *testing.T) *Page {
	return &Page{t: t, name: p.name, blocks: p.blocks}
}
