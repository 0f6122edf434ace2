package logstore

import (
	"context"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/storage/journal"
	"github.com/kbroker/kbroker/partition"
)

// checkpointLoop removes or reuses sealed journal files.
func (j *dirJournal) checkpointLoop(ctx context.Context) {
	for wait := loop.Forever; j.s.o.Loops.Sleep(ctx, wait, j.sealHint) && !j.d.offline(); {
		wait = loop.Forever
		for _, f := range j.filesWith(func(f *journalFile) bool { return f.phase == sealed }) {
			err := j.checkpoint(ctx, f)
			j.mu.Lock()
			if f.stuck = err; err == nil {
				j.forgetLocked(f)
			} else {
				wait = journalRetry
			}
			j.mu.Unlock()
		}
		j.releaseSpare()
	}
}

// checkpoint makes the entries of a sealed file durable in their segments, and then gives it up (logstore.L11). It syncs only a few logs
// at a time, because acknowledgements wait for the same disk. After a failure f.logs has those that are left.
func (j *dirJournal) checkpoint(ctx context.Context, f *journalFile) (failure error) {
	var left []*Log
	for logs := range slices.Chunk(j.s.checkpointTogether(ctx, j.d, f.logs), flushersPerDir) {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		var errs [flushersPerDir]error
		j.s.inParallel(len(logs), func(i int) { errs[i] = logs[i].inPlace((*partition.Partition).Flush) }) // mutant: unsynced-checkpoint
		for i, l := range logs {
			if l.flushed(errs[i]); errs[i] == nil {
				continue
			}
			if err := l.releaseJournal(ctx, errs[i]); err != nil && !l.Deleted() {
				left, failure = append(left, l), err
			}
		}
	}
	if f.logs = left; failure != nil || j.reuse(f) {
		return failure
	}
	return journal.Remove(f.File)
}

// releaseJournal makes the journal dispensable for a log whose Flush has failed.
func (l *Log) releaseJournal(ctx context.Context, flushErr error) error {
	p := l.Partition()
	if p.Err() == nil { // a full disk must be able to get rid of its journal
		err := l.inPlace(func(p *partition.Partition) error { return p.Durability().Detach() })
		l.HandleError(err)
		return err
	}
	return l.Do(ctx, Reopen, func(context.Context) error {
		if l.Partition() != p { // a move has brought it online
			return flushErr
		}
		return l.replayJournal()
	})
}

// replayJournal is for an offline log. After a failed sync, the journal may have the only durable copy of its last records.
func (l *Log) replayJournal() error {
	files := l.dir().journal.filesWith(func(f *journalFile) bool { return f.has[l] })
	if len(files) == 0 || l.sync.replayed.Load() { // mutant: no-offline-replay
		l.sync.replayed.Store(true) // an entry that is still on its way will not be acknowledged
		return nil
	}
	if err := l.rewriteOnce(l.files()); err != nil { // The replay drops the cache, which may have the only copy of later records.
		return err
	}
	// The newest file is being written, so its end can look damaged. The log's recovery finds any real hole.
	_, err := journal.Replay(namesOf(files), []*journal.Target{{FS: l.files(), Dir: l.home().path}}, l.s.inParallel)
	l.sync.replayed.Store(err == nil)
	return err
}

// leaveJournal completes the files of a log that is given up but kept, as far as its disk allows.
func (l *Log) leaveJournal() {
	if l.Partition().Durability().Detach() == nil {
		return
	}
	if err := l.replayJournal(); err != nil {
		l.s.rare.Warn("a log that is set aside may lack its last records", zap.Stringer("partition", l.name), zap.Error(err))
	}
}

func namesOf(files []*journalFile) (names []journal.File) {
	for _, f := range files {
		names = append(names, f.File)
	}
	return names
}

// close removes the journal after the loops have ended and the logs are closed. Those that have failed to close get their entries first.
func (j *dirJournal) close(failed []*Log) error {
	j.releaseSpare()
	files := namesOf(j.mu.files)
	if len(files) == 0 || j.d.offline() {
		return nil
	}
	var targets []*journal.Target
	for _, l := range failed {
		targets = append(targets, &journal.Target{FS: j.d.FS(), Dir: l.home().path})
	}
	if damage, err := journal.Replay(files, targets, j.s.inParallel); damage != journal.Intact || err != nil {
		return err // the next start deals with the files
	}
	return journal.Remove(files...)
}

// problems names the files that cannot be removed, and the producers that wait for the disk.
func (j *dirJournal) problems(nodeID int32) []model.Problem {
	problems := j.limit.problems(nodeID, j.d.Path())
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, f := range j.mu.files {
		if f.stuck != nil {
			problems = append(problems, model.Problem{Code: "journal-stuck", Warning: true, Check: "disks", Message: fmt.Sprintf(
				"broker %d keeps the journal file %s, and synced writes may be slower (%v); check the disk, and do not delete the file, "+
					"which may have the only copy of some records", nodeID, f.Path(), f.stuck)})
		}
	}
	return problems
}
