package mirror

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
	"github.com/kbroker/kbroker/internal/mirror/batches"
)

// control implements follow.Control for one partition in one leader epoch.
type control struct {
	cluster *cluster
	running *running
	name    model.TopicPartition
	// leadership is a report without content.
	leadership mirrorapi.Report
}

func (c *control) FillEnd() int64 {
	t := c.cluster.Image().TopicByID(c.leadership.TopicID)
	if t == nil {
		return metadata.OpenFill
	}
	return t.PartitionMirror(c.name.Partition).FillEnd
}

func (c *control) SetFillEnd(ctx context.Context, end int64) error {
	report := c.leadership
	report.FillEnd = &end
	return c.sendUntil(ctx, report, func() bool { return c.FillEnd() == end })
}

// StartFrom leaves nothing out of an adopted topic, which this cluster's clients are going to return to.
func (c *control) StartFrom() int64 {
	img := c.cluster.Image()
	m, t := img.Mirror(c.running.mirror.Name), img.TopicByID(c.leadership.TopicID)
	if m == nil || !m.Has(t) || t.PartitionMirror(c.name.Partition).FirstEpoch > 0 {
		return metadata.StartEarliest
	}
	return m.Settings.StartFrom
}

func (c *control) BeginOffset() int64 {
	t := c.cluster.Image().TopicByID(c.leadership.TopicID)
	if t == nil {
		return 0
	}
	return t.PartitionMirror(c.name.Partition).BeginOffset
}

func (c *control) SetBeginOffset(ctx context.Context, offset int64) error {
	report := c.leadership
	report.BeginOffset = &offset
	return c.sendUntil(ctx, report, func() bool { return c.BeginOffset() > 0 })
}

func (c *control) Needed() (from int64, asOf time.Time) {
	return c.running.needed.of(c.name)
}

// sendUntil returns once this broker's metadata show a report.
func (c *control) sendUntil(ctx context.Context, report mirrorapi.Report, shown func() bool) error {
	// If the controller had the value already, its response does not say which image to wait for.
	for pause := time.Duration(0); loop.Sleep(ctx, pause, nil); pause = loop.Backoff(pause, 20*time.Millisecond, time.Second) {
		if err := c.send(ctx, report); err != nil || shown() {
			return err
		}
	}
	return ctx.Err()
}

func (c *control) Stop(ctx context.Context, cause error) error {
	report := c.leadership
	report.Stop, report.Detail = metadata.StopDiverged, cause.Error()
	if errors.Is(cause, batches.ErrUnsupported) {
		report.Stop = metadata.StopUnsupported
	}
	c.running.logger.Error("a mirrored topic stops, and keeps its records", zap.String("topic", c.name.Topic), zap.Error(cause))
	return c.send(ctx, report)
}

func (c *control) send(ctx context.Context, report mirrorapi.Report) error {
	_, err := c.cluster.Change(ctx, c.running.mirror, mirrorapi.Change{Reports: []mirrorapi.Report{report}})
	return err
}

func (c *control) ReportUncopied(from, to int64) {
	if c.running.history.addUncopied(model.PartitionID{Topic: c.leadership.TopicID, Partition: c.name.Partition}, from, to) {
		c.running.logger.Warn("the source has removed records before they were copied",
			zap.Stringer("partition", c.name), zap.Int64("from_offset", from), zap.Int64("to_offset", to-1))
	}
}
