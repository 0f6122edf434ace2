package object

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

// Identify finds the footer in the last bytes of an object of the given size, and derives the entry for a manifest. The
// entry's records and flags are upper bounds, and its time of writing is the largest timestamp. An ErrDamaged may also mean
// that tail is too short.
func Identify(p model.PartitionID, id manifest.ID, size int64, tail []byte) (manifest.Object, *Footer, error) {
	const headBytes, crcBytes = len(footerMagic) + 2, 4
	name := flex.Append(nil, (&Footer{Partition: p, ID: id}).nameLayout)
	// Records may contain anything, so only the last occurrence counts.
	at := bytes.LastIndex(tail, name) - headBytes
	notFound := fmt.Errorf("%w: %s has no intact footer", ErrDamaged, id)
	if at < 0 {
		return manifest.Object{}, nil, notFound
	}
	var unverified Footer
	var left int
	if err := flex.Read(tail[at+headBytes:], func(c *flex.Codec) { unverified.layout(c); left = c.Left() }); err != nil || left < crcBytes {
		return manifest.Object{}, nil, errors.Join(notFound, err)
	}
	end := len(tail) - left + crcBytes
	entry := manifest.Object{
		ID: id, End: unverified.End, DataBytes: size - int64(len(tail)-at), FooterBytes: int32(end - at), SnapshotBytes: int32(len(tail) - end),
		FooterCRC: binary.BigEndian.Uint32(tail[end-crcBytes:]), MaxTime: model.NoTimestamp,
	}
	f, err := parseFooter(tail[at:end], &entry)
	if err != nil {
		return manifest.Object{}, nil, err
	}
	for _, b := range f.Blocks {
		entry.Records, entry.MaxTime = entry.Records+b.End-b.Base, max(entry.MaxTime, b.MaxTime)
		entry.Flags = manifest.HasMarkers | manifest.HasTransactions
	}
	entry.Written = entry.MaxTime
	return entry, f, f.VerifySnapshot(tail[end:])
}
