package records

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/admin/placement"
	"github.com/kbroker/kbroker/internal/base/discard"
	"github.com/kbroker/kbroker/internal/cli/output"
)

// planTable returns nil unless the keys of a table change their partitions. Those are read in no common order, so an old value from
// one could otherwise land behind the new value from another.
func (j *topicCopy) planTable(ctx context.Context, described admin.Topic) (*keys.Reducer, error) {
	if !j.repartition && !j.appending {
		return nil, nil
	}
	var source, target *tableFacts
	err := j.to.Ask(ctx, func(ctx context.Context, a *admin.Client) error {
		target = readTableFacts(ctx, a, j.target)
		if target.compacted && !j.repartition {
			target.readSample(ctx, a)
		}
		return nil
	})
	if err != nil || (!target.compacted && !discard.Compacts(described.Configs)) {
		return nil, err
	}
	err = j.from.Ask(ctx, func(ctx context.Context, a *admin.Client) error {
		source = readTableFacts(ctx, a, j.source)
		source.readSample(ctx, a)
		return nil
	})
	if err != nil {
		return nil, err
	}
	if source.client() != "" && target.client() != "" && source.client() != target.client() {
		j.to.Warnf("%s has the partitioner of %s and %s that of %s, so the copy goes on as with --repartition",
			j.source, source.client(), j.target, target.client())
		j.repartition = true
	}
	if !j.repartition {
		return nil, nil
	}
	j.write.sourceClient = source.client()
	return &keys.Reducer{Partitioner: placement.Partitioners[source.client()], Partitions: source.partitions()}, nil
}

// copyTable copies the whole range, because the target may keep old values too. A key that is in several partitions can arrive out of
// order, so its newest record is written again at the end.
func (j *topicCopy) copyTable(ctx context.Context, spec *readSpec, table *keys.Reducer, w *topicWriter) error {
	err := j.copyRecords(ctx, spec, w, func(rec *kgo.Record) error {
		if rec.Key == nil {
			return nil
		}
		return table.Add(rec)
	})
	if err != nil {
		return err
	}
	split, err := table.EachSplitKey(func(rec *kgo.Record) error {
		if ctx.Err() != nil {
			return errors.New("interrupted before the end of the table")
		}
		rec.Partition = anyPartition
		w.send(rec)
		return nil
	})
	if err == nil && split > 0 {
		j.from.Warnf("found %s in several partitions of %s, and repeated the newest record of each", output.Plural(split, "key"), j.source)
	}
	return err
}
