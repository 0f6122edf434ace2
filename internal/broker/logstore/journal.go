package logstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/storage/journal"
)

const (
	// A journal file is sealed at this size or age. A checkpoint then syncs the logs that it covers, and removes it.
	journalFileBytes = 256 << 20
	journalFileAge   = 30 * time.Second
	// Where a checkpoint has to sync each log by itself, the age is agePerLog for each of them, between journalFileAge and longestFileAge.
	agePerLog      = 2 * time.Second
	longestFileAge = 10 * time.Minute
	// hurriedFileAge applies while somebody waits for an erasure.
	hurriedFileAge = 5 * time.Second
	// markInterval is how often a group's sync also records how far the file is synced. After idleMarkDelay that gets a sync of its own.
	markInterval  = 100 * time.Millisecond
	idleMarkDelay = time.Second
	// journalFiles bounds the space and the replay. Without room for another file, each log is synced by itself.
	journalFiles = 2
	// journalRetry is the pause after a failure of the journal or of a checkpoint.
	journalRetry = 5 * time.Second
)

// dirJournal makes small appends to the logs of one directory durable with one sync (logstore.L11). Appends do not know of it: its loop
// copies the unsynced end of each log that asks. Whatever it cannot take goes to the flusher, so no write fails because of it.
type dirJournal struct {
	s                   *Store
	d                   *dir
	requested, sealHint loop.Hint
	writes              gathering
	limit               syncLimit

	mu struct {
		sync.Mutex
		queue []*Log
		files []*journalFile
		// numbers is the number of the newest file.
		numbers uint64
	}
}

// filePhase says who uses a file of the journal.
type filePhase uint8

const (
	writing filePhase = iota
	// sealed files belong to the checkpoints.
	sealed
	// A spare is ready to be written (journalreuse.go).
	spare
)

// journalFile is a file of the journal that may exist. dirJournal.mu guards its fields, except that logs belongs to the checkpoint
// once the file is sealed.
type journalFile struct {
	journal.File
	phase filePhase
	// hurried is set while somebody waits for an erasure.
	hurried atomic.Bool
	// reusable is the length with which a sealed file can become the spare, or 0. out is the writer of a spare.
	reusable int64
	out      *journal.Writer
	// previous is the use before this one, or nil for a new file.
	previous *journalFile
	// has is set for the logs with entries in the file, and logs lists those that may still need them.
	has  map[*Log]bool
	logs []*Log
	// stuck is why the last checkpoint could not remove the file.
	stuck error
}

// request queues a log for the next sync.
func (j *dirJournal) request(l *Log) {
	if l.sync.queued.Swap(true) {
		return
	}
	j.mu.Lock()
	j.mu.queue = append(j.mu.queue, l)
	j.mu.Unlock()
	j.requested.Wake()
}

// filesWith returns the files for which a condition holds, oldest first.
func (j *dirJournal) filesWith(holds func(*journalFile) bool) []*journalFile {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(j.mu.files), func(f *journalFile) bool { return !holds(f) })
}

// journalWriter is the state of the loop that writes a journal.
type journalWriter struct {
	*dirJournal
	// file and out are nil while no file is being written.
	file *journalFile
	out  *journal.Writer
	// format is that of the open file, or of the next. volumeSyncs is set if its checkpoint can sync the whole volume.
	format            journal.Format
	volumeSyncs       bool
	created, resumeAt time.Time
	// written is when the last group was synced, and marked when the last mark was written.
	written, marked time.Time

	group   journal.Group
	entries []journalEntry
	// limited is a log of the group whose producer waits for the disk, or nil.
	limited *Log
}

type journalEntry struct {
	log  *Log
	tail interface {
		Current() bool
		Renewed() bool
		Journaled() bool
	}
}

// writeLoop forms the next group from the requests that arrive during a sync and right after it, so a slower disk forms larger ones.
func (j *dirJournal) writeLoop(ctx context.Context) {
	w := &journalWriter{dirJournal: j}
	defer w.seal()
	var queue []*Log
	for wait := loop.Forever; j.s.o.Loops.Sleep(ctx, wait, j.requested); {
		j.writes.await(ctx, j.s.o.Loops, j.requested)
		j.mu.Lock()
		queue, j.mu.queue = j.mu.queue, queue[:0]
		j.mu.Unlock()
		if w.out == nil && j.s.stampedJournals.Load() {
			w.format = journal.Stamped
		}
		for _, l := range queue {
			if w.add(l); w.group.Full(w.format) {
				w.commit()
			}
		}
		w.commit()
		clear(queue)
		wait = w.maintainFile()
	}
}

// maintainFile marks or seals the file if that is due, and returns how long it needs neither.
func (w *journalWriter) maintainFile() time.Duration {
	if w.out == nil {
		return loop.Forever
	}
	untilSeal, untilMark := w.fileAge()-time.Since(w.created), idleMarkDelay-time.Since(w.written)
	seal := untilSeal <= 0 || w.out.Used() >= w.fileLimit()
	if w.out.Unmarked() {
		if !seal && untilMark > 0 {
			return min(untilSeal, untilMark)
		}
		if err := errors.Join(w.out.Mark(), w.out.Sync()); err != nil {
			w.fail(err)
			return loop.Forever
		}
	}
	if seal {
		w.seal()
		return loop.Forever
	}
	return untilSeal
}

// fail gives the file up (journal.J4).
func (w *journalWriter) fail(err error) {
	w.s.rare.Warn("the journal cannot be written, so partitions are synced one by one, which is slower",
		zap.String("dir", w.d.Path()), zap.Error(err))
	w.resumeAt = time.Now().Add(journalRetry)
	if w.out != nil { // Without its writer, the file is not reused.
		w.out.Close()
		w.out = nil
	}
	w.seal()
}

func (w *journalWriter) fileAge() time.Duration {
	switch {
	case w.file.isHurried():
		return hurriedFileAge
	case w.volumeSyncs:
		return journalFileAge
	}
	return min(max(journalFileAge, time.Duration(len(w.file.logs))*agePerLog), longestFileAge)
}

// fileLimit leaves most of the free space to the logs.
func (w *journalWriter) fileLimit() int64 {
	if w.d.Full() {
		return 0
	}
	return min(journalFileBytes, w.d.Room(logdir.Move)/8)
}

func (w *journalWriter) add(l *Log) {
	l.sync.queued.Store(false) // an append that the tail does not include asks again
	state := l.state.Load()
	tail, cause := state.partition.Durability().TailOrBypass()
	ok := !l.sync.swapping.Load()
	switch {
	case cause != journal.NoBypass:
		l.bypassJournal(cause)
	case ok && tail.Len == 0:
		l.reportSync(nil)
	case ok && state.dir == w.d && w.group.Add(tail.Range, tail.Read) == nil:
		w.entries = append(w.entries, journalEntry{l, tail})
		if w.limited == nil && hasFullWindow(w.group.Last(tail.Len)) {
			w.limited = l
		}
	default:
		l.bypassJournal(journal.Unavailable)
	}
}

// commit syncs the group and answers its logs.
func (w *journalWriter) commit() {
	if len(w.entries) == 0 {
		return
	}
	err := w.write()
	if err != nil && !errors.Is(err, errNoJournal) {
		w.fail(err)
	}
	for _, e := range w.entries {
		switch {
		case err == nil && e.tail.Journaled() && !e.log.sync.swapping.Load():
			e.log.reportSync(nil)
		case e.tail.Renewed(), errors.Is(err, errStaleEntry) && e.tail.Current():
			w.request(e.log) // One log's change must not cost each of the others a sync.
		default:
			e.log.bypassJournal(journal.Unavailable)
		}
	}
	w.group.Reset()
	w.entries, w.limited = slices.Delete(w.entries, 0, len(w.entries)), nil
}

var errNoJournal = errors.New("the journal cannot take this group")

var errStaleEntry = fmt.Errorf("a log has changed: %w", errNoJournal)

func (w *journalWriter) write() error {
	began := time.Now()
	if w.out == nil {
		if err := w.begin(began); err != nil {
			return err
		}
	}
	if err := w.d.Admit(logdir.Move, int(w.out.Growth(&w.group))); err != nil { // like a move, it never makes the directory full
		return err
	}
	w.mu.Lock()
	for _, e := range w.entries {
		if !w.file.has[e.log] {
			w.file.has[e.log], w.file.logs = true, append(w.file.logs, e.log)
		}
	}
	w.mu.Unlock()
	// A search for erased values finds the file from now on. What has left a log before that must not be written any more.
	if slices.ContainsFunc(w.entries, func(e journalEntry) bool { return !e.tail.Current() }) {
		return errStaleEntry
	}
	defer w.d.flusher.observe(began)
	if w.out.Unmarked() && began.Sub(w.marked) >= markInterval {
		w.marked = began
		if err := w.out.Mark(); err != nil {
			return err
		}
	}
	began = time.Now() // The creation of a file says nothing of the next sync.
	err := w.out.Append(&w.group)
	w.written = time.Now()
	w.writes.synced(w.written.Sub(began))
	if w.limited != nil {
		w.limit.observe(w.limited.name.Topic, began, w.written)
	}
	return err
}

func (w *journalWriter) begin(now time.Time) (err error) {
	if now.Before(w.resumeAt) || w.fileLimit() <= journal.MaxEntry {
		return errNoJournal
	}
	w.mu.Lock()
	if w.file = w.firstLocked(spare); w.file != nil {
		w.out, w.file.out, w.file.phase = w.file.out, nil, writing
	} else if len(w.mu.files) < journalFiles {
		w.mu.numbers++
		w.file = &journalFile{File: journal.NewFile(w.d.FS(), w.d.Path(), w.mu.numbers, w.format), has: map[*Log]bool{}}
		w.mu.files = append(w.mu.files, w.file)
	}
	w.mu.Unlock()
	if w.file == nil {
		return errNoJournal
	}
	v, release := w.s.openVolume(w.d)
	release()
	w.created, w.volumeSyncs, w.writes.shortest = now, v != nil, 0
	if w.out == nil {
		w.out, err = w.file.Create()
	}
	return err
}

// seal hands the file over to the checkpoints.
func (w *journalWriter) seal() {
	if w.file == nil {
		return
	}
	reusable := int64(0)
	if w.out != nil {
		reusable = w.out.Reusable()
		w.out.Close()
	}
	w.mu.Lock()
	w.file.phase, w.file.reusable = sealed, reusable
	w.mu.Unlock()
	w.file, w.out, w.group = nil, nil, journal.Group{}
	w.sealHint.Wake()
}
