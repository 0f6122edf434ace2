// This program uses names of the first release that were changed later. It must print the same with every version.
package main

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/replication"
)

func main() {
	coordinate()
	rewrite()
	movedTypes()
	envelope := kmsg.NewPtrEnvelopeRequest()
	envelope.RequestPrincipal, envelope.ClientHostAddress = []byte("\x00\x00\x05User\x06alice\x00\x00"), []byte{10, 0, 0, 1}
	fmt.Println(private.OriginOf(envelope))
	fmt.Println(protocol.MaxControlFrame)
}

func coordinate() {
	leader, follower := coord.New(coord.Progress{}, coord.Limits{}, 100), coord.New(coord.Progress{}, coord.Limits{}, 100)
	leader.Lead(1, 1, 100, []coord.Replica{{ID: 2, Incarnation: 1}})
	follower.Follow(1, 1, 100)
	follower.Synced(1)
	leader.Compacted(coord.Progress{CleanUpTo: 90, TxnFreeUpTo: 80})
	follower.Compacted(coord.Progress{CleanUpTo: 50, TxnFreeUpTo: 40})
	report, due := follower.Tell()
	fmt.Println(due, leader.Heard(2, report), leader.Limits())

	var held coord.Held
	held, blocked := leader.HeldBackBy()
	fmt.Println(blocked, held.Replica, held.Heard, held.Progress, leader.Followers()[0].Heard)

	question, due := leader.Ask(2)
	report, moved, err := follower.Answer(question)
	fmt.Println(due, moved, err, follower.Limits())
	// The follower knows the limits in its first life, and has forgotten them in its second.
	for life, limits := range []coord.Limits{report.Limits, {}} {
		report.Life, report.Limits = int64(life+1), limits
		leader.Heard(2, report)
		fmt.Println(leader.Ask(2))
	}
}

func movedTypes() {
	limits, progress := cleaner.Limits{TombstonesBelow: 1, MarkersBelow: 2}, cleaner.Progress{CleanUpTo: 3, TxnFreeUpTo: 4}
	_, due := new(cleaner.Held).Next(limits)
	fmt.Println(limits, cleaner.Result{Progress: progress}.CleanUpTo, due)
	key := replication.Key{Topic: [16]byte{1}, Partition: 5}
	fmt.Println([16]byte(key.Topic), map[replication.Key]int32{key: replication.Assignment{Key: key}.Key.Partition}[key])
	fmt.Println(partition.Marker{ProducerID: 6, ProducerEpoch: 7, Commit: true, CoordinatorEpoch: 8, TransactionVersion: 2})
	var m producer.Marker
	m.ProducerID, m.ProducerEpoch, m.CoordinatorEpoch, m.Commit, m.TransactionVersion, m.Offset = 6, 7, 8, true, 2, 9
	fmt.Println(m.ProducerID, m.Commit)
}

func rewrite() {
	b := record.NewBuilder(record.Options{Codec: record.Gzip})
	for i := range 50_000 {
		b.Add(1, fmt.Append(nil, "key", i), make([]byte, 100))
	}
	batch, err := b.Finish()
	fmt.Println(err)
	w := record.NewRewriter(16 << 20)
	outlines, err := w.Begin(batch)
	fmt.Println(len(outlines), string(outlines[0].Key), err)
	w.Keep(&outlines[1])
	w.Keep(&outlines[49_999])
	kept, err := w.Finish(nil, record.RewriteOptions{})
	fmt.Println(err)
	for r, err := range record.Batch(kept).Records(record.NewDecoder(1 << 20)) {
		fmt.Println(r.Offset, string(r.Key), err)
	}
	valid, err := record.Validate(batch, record.ValidateOptions{MaxMessageBytes: 16 << 20, MaxDecompressedBytes: 16 << 20})
	fmt.Println(valid.Converted, err)
}
