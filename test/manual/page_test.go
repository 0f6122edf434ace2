package manual

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseFindsTheBlocksOfAPage(t *testing.T) {
	const page = "# One\n\n    a\n    b\n\n- an item\n    that goes on\n\n```properties\n# no heading\n```\n\n## Two\n\n    c\n"
	require.Equal(t, []*block{
		{heading: "One", lines: []string{"a", "b"}},
		{heading: "One", fenced: true, lines: []string{"# no heading"}},
		{heading: "Two", lines: []string{"c"}},
	}, parse(page))
}
