package liveness

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
)

// Time is counted in samples, so a process that was stopped does not blame its disk (liveness.D6).
const (
	// samplesPerTimeout is how often a disk in use is sampled within DiskOptions.Timeout.
	samplesPerTimeout = 8
	// hangSamples is how long an operation must wait, while no sync completes, until the disk counts as hanging.
	hangSamples = 12
	// stallSamples is the same for a disk that may be about to hang.
	stallSamples = 4
	// probeSamples is how long an operation waits until a probe tries a sync of its own.
	probeSamples = 2
	// retrySamples is the time between two probes of a disk that is read-only or being measured.
	retrySamples = 4
)

// probeFile exists only during a probe.
const probeFile = ".sync-probe"

// DiskOptions are the dependencies of WatchDisk. All are required.
type DiskOptions struct {
	// FS carries all operations on the directory Path.
	FS   *vfs.Watched
	Path string
	// Full reports from memory whether the directory refuses records for lack of space.
	Full func() bool
	// Timeout is failure.detection.timeout.ms. A disk hangs after one and a half times as long.
	Timeout time.Duration
	// OperationTimeout is how long a single operation may wait although others complete.
	OperationTimeout time.Duration
	// Report receives the state of the disk whenever it changes. It must not wait for that disk.
	Report func(model.ImpairmentCause)
	// ReportSpeed is Report for DiskSlow, DiskFast and neither. A disk is found fast only while Compared says so. Call FS.Wake when
	// that changes.
	ReportSpeed func(model.ImpairmentCause)
	Compared    func() bool
}

type probeResult struct {
	took time.Duration
	err  error
}

// diskDetector turns samples and the results of probes into the state of a disk. It is pure.
type diskDetector struct {
	// operationSamples is DiskOptions.OperationTimeout in samples.
	operationSamples int
	// These count the samples for which the oldest operation has waited, since the last sync and since the last probe.
	waited, sinceSync, sinceProbe int
	// doubtful is set from a refused operation until the next probe.
	doubtful bool
	// readOnly is what the last probe has found.
	readOnly bool
}

// sample takes the activity of one interval and reports whether a probe should begin.
func (d *diskDetector) sample(a vfs.Activity, probing, measuring bool) (probe bool) {
	d.waited, d.sinceSync, d.sinceProbe = d.waited+1, d.sinceSync+1, d.sinceProbe+1
	if !a.Waiting {
		d.waited = 0
	}
	if a.Synced {
		d.sinceSync = 0
	}
	d.doubtful = d.doubtful || a.Refused                // mutant: overlook-read-only
	stuck := min(d.waited, d.sinceSync) >= probeSamples // mutant: slow-means-hanging
	retry := (d.doubtful || d.readOnly || measuring) && d.sinceProbe >= retrySamples
	if probing || !stuck && !retry {
		return false
	}
	d.doubtful, d.sinceProbe = false, 0
	return true
}

func (d *diskDetector) state(full bool) model.ImpairmentCause {
	switch {
	case d.waited >= hangSamples && (d.sinceSync >= hangSamples || d.waited >= d.operationSamples): // mutant: overlook-hang
		return model.DiskHanging
	case d.readOnly:
		return model.DiskReadOnly
	case full: // mutant: overlook-full-disk
		return model.DiskFull
	case min(d.waited, d.sinceSync) >= stallSamples:
		return model.DiskStalling
	}
	return model.NotImpaired
}

// WatchDisk reports whether a directory's disk is full, read-only, hanging or slow, until ctx ends (liveness.D5 to liveness.D8).
func WatchDisk(ctx context.Context, o DiskOptions) {
	var probes loop.Group
	defer probes.Wait()
	interval := o.Timeout / samplesPerTimeout
	d := diskDetector{operationSamples: int(o.OperationTimeout / interval), sinceProbe: retrySamples}
	var s speedDetector
	results := make(chan probeResult, 1)
	probing, reported := false, model.NotImpaired
	for loop.Sleep(ctx, interval, nil) {
		speed := s.speed
		select {
		case r := <-results:
			s.probed(r, time.Now())
			probing, d.readOnly = false, errors.Is(r.err, syscall.EROFS) // other errors are the log store's concern
		default:
		}
		activity := o.FS.Sample()
		if s.sample(activity.Waiting, o.Compared()); s.speed != speed {
			o.ReportSpeed(s.speed)
		}
		if d.sample(activity, probing, s.measuring()) {
			probing = true
			probes.Go("disk probe", func() {
				began := time.Now()
				err := probeDisk(o.FS, o.Path)
				results <- probeResult{time.Since(began), err}
			})
		}
		if state := d.state(o.Full()); state != reported {
			reported = state
			o.Report(state)
		}
		if !activity.Used && !probing && !d.doubtful && !s.measuring() && reported == model.NotImpaired {
			loop.Sleep(ctx, loop.Forever, o.FS.Active())
		}
	}
}

// probeDisk writes a few bytes with a single sync.
func probeDisk(fsys vfs.FS, dir string) error {
	name := filepath.Join(dir, probeFile)
	f, err := fsys.Open(name, os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	if _, err = f.WriteAt([]byte("written to see whether the disk responds\n"), 0); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close(), fsys.Remove(name))
}
