package offline

import (
	"errors"
	"fmt"

	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition/seglog"
)

// AdoptLogs prepares a directory for metadata in which its broker is Apache Kafka's. It returns notes for the operator.
func AdoptLogs(d *logdir.Dir, img *metadata.Image, broker int32) (notes []string, err error) {
	hadJournal, err := logstore.DropPlans(d)
	if hadJournal {
		notes = []string{fmt.Sprintf("Apache Kafka has run in %s without the journal that a crash of kbroker had left, so that is removed; "+
			"after a power failure, partitions without another replica may have lost the last records before it", d.Path())}
	}
	if err = errors.Join(err, d.DropOwnCheckpoints()); err != nil {
		return notes, err
	}
	more, err := setTieredAside(d, img, broker)
	return append(notes, more...), err
}

// DistrustLogs is AdoptLogs for a broker that was closed to Apache Kafka, and may have missed an export and the way back. Its files are
// right, but the others have compacted without it, and the metadata have forgotten which of its logs were outdated. So it verifies them all.
func DistrustLogs(d *logdir.Dir, img *metadata.Image, broker int32) (notes []string, err error) {
	if err := d.WriteCheckpoint(logdir.Verified, nil); err != nil {
		return nil, err
	}
	return setTieredAside(d, img, broker)
}

// setTieredAside makes strays of the logs that have missed the end of their tier, and so may lack their oldest records. A log stays
// unless other replicas have everything.
func setTieredAside(d *logdir.Dir, img *metadata.Image, broker int32) (notes []string, err error) {
	found, _, err := d.Scan()
	for _, f := range found {
		if f.State != logdir.Live || !isDispensable(img.Partition(f.TopicPartition), broker) || img.Topic(f.Topic).Tiered() {
			continue
		}
		if tiered, _ := seglog.IsTiered(d.FS(), f.Path); !tiered { // The broker reports a directory that cannot be read.
			continue
		}
		path, err := d.Mark(f.TopicPartition, f.Path, logdir.Stray)
		if err != nil {
			return notes, err
		}
		notes = append(notes, fmt.Sprintf("the log of %s has missed the end of its tier, so it is copied anew; remove %s afterwards", f.TopicPartition, path))
	}
	return notes, err
}
