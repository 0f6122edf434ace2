package partition

import (
	"errors"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/segment"
)

// errPointUnfit means that a segment must be scanned from its start after all.
var errPointUnfit = errors.New("the durable point does not fit the segment")

// openLocked adopts the durable point if it fits the log, and removes it otherwise. A log with known damage is scanned as if
// there were no point.
func (ps points) openLocked() error {
	p, o := ps.p, ps.p.checks.opening
	if !o.hasPoint {
		return nil
	}
	if pt := readPoint(p.log.fs(), p.log.dir()); pt != nil && !o.afterKafka && len(p.holes.expectedLost()) == 0 {
		if pt.in = p.log.From(pt.Base)[0]; !pt.in.Provisional() && pt.Fits(pt.in) {
			o.point = pt
			p.pointFile.saved.Store(new(pt.place()))
			return nil
		}
	}
	p.pointFile.saved.Store(&place{})
	return ps.discardLocked(everywhere)
}

// forRecovery returns the point that Open has found, or nil if there is none or it has been discarded since.
func (ps points) forRecovery() *point {
	if ps.p.pointFile.saved.Load() == nil {
		return nil
	}
	return ps.p.checks.opening.point
}

// resumeLocked brings indexes, producers and epochs to a point, and returns the Checker that goes on from there.
func (ps points) resumeLocked(pt *point) (*segment.Checker, error) {
	p := ps.p
	checker, ok := pt.Resume(pt.in)
	if !ok || p.producers.restore(pt) != nil { // mutant: point-without-producers
		return nil, errPointUnfit
	}
	for _, e := range pt.Epochs {
		p.epochs.beginIfNewer(e.Epoch, e.Start)
	}
	return checker, nil
}

// bytesToScan returns how much a recovery reads of some segments, if the point holds. pt may be nil.
func bytesToScan(segs []*segment.Segment, pt *point) (n int64) {
	for _, s := range segs {
		if n += s.Size(); pt != nil && pt.in == s {
			n -= pt.Size
		}
	}
	return n
}

// EstimateRecovery returns about how many bytes Open is going to scan of a log after an unclean stop. It changes nothing, and leaves
// out the files that it cannot read.
func EstimateRecovery(fsys vfs.FS, dir string, recoveryPoint int64) (bytes int64) {
	names, _ := vfs.ReadNames(fsys, dir)
	pt := readPoint(fsys, dir)
	for _, name := range slices.Backward(names) {
		plain, provisional := strings.CutSuffix(name, segment.SwapSuffix)
		digits, isLog := strings.CutSuffix(plain, segment.LogSuffix)
		base, err := strconv.ParseInt(digits, 10, 64)
		if !isLog || err != nil {
			continue
		}
		if info, err := fsys.Stat(filepath.Join(dir, name)); err == nil {
			bytes += info.Size()
		}
		if pt != nil && pt.Base == base {
			return max(0, bytes-pt.Size)
		}
		if base <= recoveryPoint && !provisional {
			break
		}
	}
	return bytes
}
