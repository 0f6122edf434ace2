package audit

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/protocol/record"
)

// BenchmarkSurvey is the work on one replica besides the network: batches of 100 records of 120 bytes, a million keys.
func BenchmarkSurvey(b *testing.B) {
	const perBatch, batches = 100, 20_000
	r := rand.New(rand.NewPCG(1, 1))
	value := make([]byte, 100)
	var log []Entry
	size := 0
	for i := range batches {
		build := record.NewBuilder(record.Options{BaseOffset: int64(i) * perBatch, ProducerID: -1})
		for range perBatch {
			build.Add(1, fmt.Appendf(nil, "key-%07d", r.IntN(1_000_000)), value)
		}
		batch, err := build.Finish()
		require.NoError(b, err)
		log, size = append(log, Entry{Batch: batch}), size+len(batch)
	}
	b.SetBytes(int64(size / batches))
	b.ReportAllocs()
	s := &survey{hasher: newHasher(), compacted: true, decoder: record.NewDecoder(maxBatchBytes)}
	defer s.close()
	for i := 0; b.Loop(); i++ {
		if err := s.consume(log[i%batches]); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/perBatch, "ns/record")
}
