package logstore

import (
	"errors"

	"github.com/kbroker/kbroker/internal/base/journal"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/partition/seglog"
)

// DropPlans removes the plans and the journal that a crash of kbroker has left in a directory on which Apache Kafka has run since. Kafka
// has recovered those logs in its own way, so they would now delete or overwrite its records. Call it before New.
func DropPlans(d *logdir.Dir) error {
	files, err := journal.List(d.FS(), d.Path())
	if err = errors.Join(err, journal.Remove(files...)); err != nil {
		return err
	}
	found, _, err := d.Scan()
	for _, f := range found {
		if err := seglog.DropPlan(d.FS(), f.Path); err != nil {
			return err
		}
	}
	return err
}
