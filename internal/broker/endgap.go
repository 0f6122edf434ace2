package broker

import (
	"github.com/kbroker/kbroker/internal/tier/reader"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

// endsInGap reports whether the disk has no batch from an offset on.
func endsInGap(log *partition.Partition, offset int64) bool {
	res, err := log.Read(partition.ReadRequest{Offset: offset, MinOneBatch: true, UpTo: partition.LogEnd})
	defer res.Release()
	return err == nil && res.Len() == 0
}

// passGap takes a consumer or a follower to the end of a log whose last offsets are compacted away. A pass keeps the last batch, but a restore can end
// a log anywhere.
func (r *hosted) passGap(req *partition.ReadRequest, res *partition.ReadResult) (err error) {
	if end := res.End(req.UpTo); req.MinOneBatch || req.MaxBytes >= record.HeaderSize {
		res.Records, err = reader.EndOfGap(end, r.Log().EpochAt(end-1))
		res.MayBeginEmpty, res.MayHaveEmpty = true, true
	}
	return err
}
