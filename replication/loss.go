package replication

import (
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/partition"
)

// reportLoss makes it known if a truncation has removed committed records. Only a leader that lacks them causes that.
func (f *fetcher) reportLoss(p *followed, before, after partition.Offsets) {
	switch {
	case after.LogEnd >= before.HighWatermark: // mutant: silent-truncation
	case f.m.o.CommittedTruncated != nil:
		f.m.o.CommittedTruncated(p.Name, after.LogEnd, before.HighWatermark)
	default:
		f.log.Error("removed committed records that the leader does not have", zap.Stringer("partition", p.Name),
			zap.Int64("from_offset", after.LogEnd), zap.Int64("high_watermark", before.HighWatermark))
	}
}
