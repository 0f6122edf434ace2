package javatool

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPayloadsAreJSONOfTheExactSize(t *testing.T) {
	for _, size := range []int{100, 1000} {
		for line := range bytes.Lines(JSONPayloads(size)) {
			require.Len(t, line, size+1)
			require.True(t, json.Valid(line))
		}
	}
}
