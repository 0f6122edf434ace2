package logstore

import (
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/partition/seglog"
)

// DropPlans removes the plans that a crash of kbroker has left in a directory on which Apache Kafka has run since. Kafka has
// recovered those logs in its own way, so a plan would now delete segments whose replacement is gone. Call it before New.
func DropPlans(d *logdir.Dir) error {
	found, _, err := d.Scan()
	for _, f := range found {
		if err := seglog.DropPlan(d.FS(), f.Path); err != nil {
			return err
		}
	}
	return err
}
