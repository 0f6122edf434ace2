package object

import "github.com/kbroker/kbroker/protocol/record"

// EmptyBatch returns a batch without records that takes one offset. It moves a consumer past a gap that no record follows.
func EmptyBatch(offset int64, leaderEpoch int32, unixMs int64) (record.Batch, error) {
	builder := record.NewBuilder(record.Options{})
	builder.Add(unixMs, nil, nil)
	b, err := builder.Finish()
	if err != nil {
		return nil, err
	}
	b.SetBaseOffset(offset)
	b.SetLeaderEpoch(leaderEpoch)
	return record.AppendRemnant(nil, b, false), nil
}
