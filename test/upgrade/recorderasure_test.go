//go:build upgrade

package upgrade

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// The migration passes the level that adds the erasure of records, and does not grant that power.
func TestErasingRecordsStaysOffAfterAMigration(t *testing.T) {
	const erase = "record erase logs --offset 0:1 --yes"
	c := start(t, third.binary, 1)
	c.run("topic create logs --partitions 1")
	c.write("logs", 0, "first", "password", "last")
	succeeds := func(line string) string {
		out, err := c.try(current, "%s", line)
		require.NoError(t, err)
		return out
	}

	c.restart(current)
	out, err := c.try(current, erase)
	require.Error(t, err)
	require.Contains(t, fmt.Sprint(out, err), "record.erasure.enable=true")
	succeeds("config alter broker default --set record.erasure.enable=true")
	succeeds(erase + " --wait")

	c.restart(current)
	require.Equal(t, []string{"first", "last"}, values(c.read("logs", true)))
	require.Contains(t, succeeds("topic describe logs"), "1 erased record")
}
