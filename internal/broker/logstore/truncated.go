package logstore

import (
	"io"

	"go.uber.org/zap"
)

// setAsideIn returns partition.Options.SetAside for a directory.
func (l *Log) setAsideIn(d *dir) func(from, to int64, batches io.Reader, size int64) error {
	return func(from, to int64, batches io.Reader, size int64) error {
		path, err := d.SaveTruncated(l.name, from, batches, size)
		if err == nil {
			l.s.o.Logger.Error("committed records leave the log and were set aside", zap.Stringer("partition", l.name),
				zap.Int64("from", from), zap.Int64("to", to), zap.String("file", path))
		}
		return err
	}
}
