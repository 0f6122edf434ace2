package partition

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// The allocations of an append and a read do not depend on the number of records.
func TestNothingIsAllocatedPerRecord(t *testing.T) {
	cfg, err := config.Default().Topic(nil)
	require.NoError(t, err)
	p, err := Open(t.Context(), Options{FS: vfs.OS{}, Dir: t.TempDir(), Config: cfg, Files: segment.NewCache(8), CleanShutdown: true})
	require.NoError(t, err)
	defer p.Close()
	appending := func(records int) float64 {
		values := make([]string, records)
		for i := range values {
			values[i] = fmt.Sprint("value ", i)
		}
		b := batchOf(t, record.Options{}, values...)
		return testing.AllocsPerRun(50, func() {
			binary.BigEndian.PutUint64(b, 0) // as a client sends it: the base offset is not part of the checksum
			if _, err := p.AppendAsLeader(b, 0, AppendOptions{ProduceVersion: 9, OnlyReplica: true}); err != nil {
				t.Error(err)
			}
		})
	}
	reading := func(from int64) float64 {
		return testing.AllocsPerRun(50, func() {
			res, err := p.Read(ReadRequest{Offset: from, MaxBytes: 1 << 20, MinOneBatch: true})
			if err != nil {
				t.Error(err)
			}
			res.Release()
		})
	}
	few := appending(1)
	end := p.LogEndOffset()
	many := appending(5000)
	require.LessOrEqual(t, few, 3.0, "an append of one record")
	require.LessOrEqual(t, many, few+1, "an index entry may grow its list")
	require.LessOrEqual(t, reading(0), 6.0, "a read of single records")
	require.LessOrEqual(t, reading(end), reading(0), "a read behind many small batches since the last index entry")
}
