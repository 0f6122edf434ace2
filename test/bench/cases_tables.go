package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// These cases keep tables up to date in compacted topics, and measure what their passes cost and how much disk they take.

var (
	cdcWithZstd = tableLoad{name: "CDC table, zstd", keys: 200_000, valueBytes: rowBytes, codec: kgo.ZstdCompression(), batch: 20}
	cdcWithLz4  = tableLoad{name: "CDC table, lz4", keys: 200_000, valueBytes: rowBytes, codec: kgo.Lz4Compression(), batch: 20}
	changelog   = tableLoad{name: "Changelog", keys: 1_500_000, valueBytes: stateBytes, codec: kgo.NoCompression(), batch: 1500, transactional: true}

	shownTables = []string{cdcWithZstd.name + cpuMeasure, cdcWithLz4.name + cpuMeasure, changelog.name + cpuMeasure}
)

// scaledTable keeps the number of keys a multiple of five, which keyedTable.update relies on.
func (e *env) scaledTable(load tableLoad) tableLoad {
	load.keys = 5 * e.scaled(load.keys/5)
	return load
}

// compactionOfTables measures the CPU time of the whole broker for a pass over a table that has got as many updates as it has keys.
func compactionOfTables(e *env) (out rows, err error) {
	err = e.withBothClusters(func(both map[kind]*cluster) error {
		for i, load := range []tableLoad{cdcWithZstd, cdcWithLz4, changelog} {
			spent, err := e.passesOver(both, fmt.Sprint("table-", i), e.scaledTable(load))
			if err != nil {
				return fmt.Errorf("%s: %w", load.name, err)
			}
			out = append(out, spent.in(row{id: "T8", what: load.name + cpuMeasure, unit: "CPU-s/GB", lower: true, kafkaTarget: 1}))
		}
		return nil
	}, cleanerSettings...)
	return out, err
}

// passesOver does not count the first pass, which has no compacted part to read, and in which Apache Kafka compiles its cleaner.
func (e *env) passesOver(both map[kind]*cluster, topic string, load tableLoad) (spent series, err error) {
	tables := map[kind]*keyedTable{}
	for _, k := range e.brokers() {
		tables[k], err = newTable(e.ctx, *both[k], topic, load, map[string]*string{dirtyRatio: new("1")})
		if err != nil {
			return spent, err
		}
		defer tables[k].close()
		if _, err := e.updateAndCompact(tables[k]); err != nil {
			return spent, err
		}
	}
	err = e.inTurn(e.brokers(), func(k kind) error {
		s, err := e.updateAndCompact(tables[k])
		spent.add(k, s.cpuPerGB())
		fmt.Fprintf(os.Stderr, "%s, %s: %.2f CPU-s/GB\n", load.name, k, s.cpuPerGB())
		return err
	})
	return spent, err
}

// updateAndCompact measures only the pass. Its bytes are the keys and values in the log, before compression.
func (e *env) updateAndCompact(t *keyedTable) (sample, error) {
	if err := t.update(e.ctx, t.load.keys); err != nil {
		return sample{}, err
	}
	superseded, err := t.seal(e.ctx)
	if err != nil {
		return sample{}, err
	}
	before, err := t.leader.cpu()
	if err != nil {
		return sample{}, err
	}
	err = t.compact(e.ctx, superseded)
	// The wait for a quiet broker takes seconds, which must not count, because an idle JVM uses more CPU time than an idle kbroker.
	s := sample{cpu: t.busyUntil - before, bytes: 2 * int64(t.load.keys) * int64(tableKeyBytes+t.load.valueBytes)}
	return s, errors.Join(err, t.configure(e.ctx, dirtyRatio, "1"))
}

const (
	// plannedOverhead is what docs/deploy/planning.md adds to each key and value: the record's own fields, a batch header and a codec's frame.
	plannedOverhead = 100
	// plannedCopies is the factor from the compacted size to the disk, to which that page adds two segments.
	plannedCopies = 3
	// updatesPerKey is enough for the first copy of a table to be gone.
	updatesPerKey = 12
)

// sizesOfTables checks the rule for disks on tables that are updated in small batches, at the default dirty ratio.
func sizesOfTables(e *env) (out rows, err error) {
	loads := []tableLoad{
		{name: "CDC table, zstd", keys: 10_000, valueBytes: rowBytes, codec: kgo.ZstdCompression()},
		{name: "Changelog, lz4", keys: 30_000, valueBytes: stateBytes, codec: kgo.Lz4Compression()},
	}
	err = e.withNewCluster(kbrokers, func(c *cluster) error {
		if err := c.start(e.ctx); err != nil {
			return err
		}
		for _, load := range loads {
			for _, load.batch = range []int{20, 5, 1} {
				measured, err := e.sizeOfTable(*c, fmt.Sprint("table-", len(out)), e.scaledTable(load))
				if err != nil {
					return fmt.Errorf("%s: %w", load.name, err)
				}
				out = append(out, measured...)
			}
		}
		return nil
	}, "log.cleaner.backoff.ms=50", "log.segment.delete.delay.ms=100", "log.index.size.max.bytes=65536")
	return out, err
}

func (e *env) sizeOfTable(on cluster, topic string, load tableLoad) (rows, error) {
	t, err := newTable(e.ctx, on, topic, load, map[string]*string{"segment.bytes": new(fmt.Sprint(minSegmentBytes))})
	if err != nil {
		return nil, err
	}
	defer t.close()
	first, _, err := folderSizes(t.folder())
	if err != nil {
		return nil, err
	}
	// Hours of updates take seconds here. They come in small steps, so that the cleaner can keep up as it would then.
	const stepsPerRound = 50
	var peak int64
	for range updatesPerKey * stepsPerRound {
		time.Sleep(10 * time.Millisecond)
		err := t.update(e.ctx, max(1, load.keys/stepsPerRound))
		_, all, sizeErr := folderSizes(t.folder())
		if err := errors.Join(err, sizeErr); err != nil {
			return nil, err
		}
		peak = max(peak, all)
	}
	superseded, err := t.seal(e.ctx)
	if err == nil {
		err = t.compact(e.ctx, superseded)
	}
	compacted, _, sizeErr := folderSizes(t.folder())
	planned := load.keys * (tableKeyBytes + load.valueBytes + plannedOverhead)
	compared := func(what string, size int64, with string, other int, target float64) row {
		return row{id: "T8", what: fmt.Sprintf("%s, batches of %d: %s", load.name, load.batch, what), unit: "MB", lower: true,
			kbroker: float64(size) / 1e6, yardstick: float64(other) / 1e6, yardstickName: with, target: target, kafkaTarget: target}
	}
	return rows{
		compared("compacted", compacted, "first copy", int(first), 0),
		compared("compacted", compacted, "planned", planned, 1),
		compared("most on the disk", peak, "planned", plannedCopies*planned+2*minSegmentBytes, 1),
	}, errors.Join(err, sizeErr)
}

// folderSizes returns the size of a log's segments, and that of all its files, including those that wait for their deletion.
func folderSizes(folder string) (logs, all int64, err error) {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return 0, 0, err
	}
	for _, entry := range entries {
		info, err := entry.Info()
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return 0, 0, err
		}
		all += info.Size()
		if strings.HasSuffix(entry.Name(), ".log") {
			logs += info.Size()
		}
	}
	return logs, all, nil
}
