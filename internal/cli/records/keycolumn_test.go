package records

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReadColumn(t *testing.T) {
	for _, text := range []string{
		"id\n7\n008",
		"name,id\n\"Smith, Ann\",7\n\"two\nlines\", \"008\"\n",
		"Requests, March;;\n;;\nname; ID ;\nSmith, Ann;7;\n;;\nBo;008;\n",
		"sep=;\nid;name\n7;a\nid;name\n008;b\n",
		"sep=|\nname|id\na|7\nb|008\n",
		"name\tnote\tid\na\t\t7\nb\t\t008\n",
	} {
		list, err := readColumn(text, "id")
		require.NoError(t, err, text)
		require.Equal(t, []string{"7", "008"}, list.values, text)
	}
	list, err := readColumn("a;auth0|7\n\nb;auth0|8\n", "2")
	require.NoError(t, err)
	require.Equal(t, keyList{[]string{"auth0|7", "auth0|8"}, []int{1, 3}}, list)

	for text, want := range map[string]string{
		"name|id\na|7":           `no column "id"`,
		"name,mail\na,b":         `no column "id"`,
		"id,ID\n1,2":             "several columns",
		"name,id\nSmith, Ann,7":  "line 2 has 3 cells",
		"name,id\na,7\nb,":       "line 3 has nothing",
		"name;id\na;1,23457E+15": "rounded or grouped",
		"name,id\na,\"1,004\"":   "rounded or grouped",
		"id,name\n7,\"a\n8,b\n":  "not valid CSV",
	} {
		_, err := readColumn(text, "id")
		require.ErrorContains(t, err, want, text)
	}
}
