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
