// This program uses names of the first release that were changed later. It must print the same with every version.
package main

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/protocol/record"
)

func main() {
	coordinate()
	rewrite()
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
