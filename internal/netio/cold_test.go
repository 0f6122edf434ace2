package netio

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSlowReadIsRememberedForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c coldReads
		begun := c.begin()
		time.Sleep(2 * coldTime)
		c.end(begun)
		for range coldMemory {
			require.Positive(t, c.left)
			c.end(c.begin())
		}
		require.Zero(t, c.left)
	})
}
