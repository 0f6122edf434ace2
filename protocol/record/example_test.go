package record_test

import (
	"fmt"

	"github.com/kbroker/kbroker/protocol/record"
)

// maxDecompressed bounds what one batch may take once it is decompressed.
const maxDecompressed = 16 << 20

func exampleBatch() record.Batch {
	b := record.NewBuilder(record.Options{BaseOffset: 40, Codec: record.Zstd})
	b.Add(1000, []byte("alice"), []byte("Paris"))
	b.Add(1001, []byte("bob"), nil)
	b.Add(1002, []byte("alice"), []byte("Rome"))
	batch, err := b.Finish()
	if err != nil {
		panic(err)
	}
	return batch
}

func printRecords(batch record.Batch) {
	for r, err := range batch.Records(record.NewDecoder(maxDecompressed)) {
		switch {
		case err != nil:
			panic(err)
		case r.Value == nil:
			fmt.Printf("%d: %s is deleted\n", r.Offset, r.Key)
		default:
			fmt.Printf("%d: %s=%s\n", r.Offset, r.Key, r.Value)
		}
	}
}

// A segment file and the records of a Fetch response are both batches one after the other.
func ExampleSplit() {
	segment := []byte(exampleBatch())
	for batch, err := range record.Split(segment) {
		if err == nil {
			err = batch.VerifyCRC()
		}
		if err != nil {
			panic(err)
		}
		printRecords(batch)
	}
	// Output:
	// 40: alice=Paris
	// 41: bob is deleted
	// 42: alice=Rome
}

// Compaction drops a superseded record. The others keep their offsets.
func ExampleRewriter() {
	newest := map[string]int64{"alice": 42, "bob": 41}
	w := record.NewRewriter(maxDecompressed)
	err := w.Scan(exampleBatch(), func(records []record.Outline) {
		for i, r := range records {
			if newest[string(r.Key)] == r.Offset {
				w.Keep(&records[i])
			}
		}
	})
	if err != nil {
		panic(err)
	}
	compacted, err := w.Finish(nil, record.RewriteOptions{})
	if err != nil {
		panic(err)
	}
	printRecords(compacted)
	// Output:
	// 41: bob is deleted
	// 42: alice=Rome
}
