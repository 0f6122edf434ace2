package kafka

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKillSparesAProcessThatHasTheIDOfAnEndedNode(t *testing.T) {
	other := Command(t.Context(), "cat")
	input, err := other.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, other.Start())
	var n Node
	n.mu.cmd, n.mu.ended = other, make(chan struct{})
	close(n.mu.ended)

	n.Kill()

	require.NoError(t, input.Close())
	require.NoError(t, other.Wait())
}
