package coordtest

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/protocol/record"
)

// Records returns the data records in the bytes of a log segment, and fails the test if they are damaged.
func Records(t testing.TB, segment []byte) (out []coordinator.Record) {
	t.Helper()
	d := record.NewDecoder(1 << 20)
	defer d.Release()
	for b, err := range record.Split(segment) {
		require.NoError(t, err)
		for r, err := range b.Records(d) {
			if require.NoError(t, err); !b.IsControl() {
				out = append(out, coordinator.Record{Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)})
			}
		}
	}
	return out
}
