package logstore

import (
	"slices"

	"go.uber.org/zap"
)

// A sync that extends a file needs a second flush of the disk, and zeros that are written ahead double the journal's bytes. So while writes
// go on, a checkpointed file becomes the spare, which the writer takes next. Its old entries stay on the disk until it has been checkpointed
// again. A search for erased values therefore still finds them, and a file that it has hurried is removed instead.

// reuse turns a checkpointed file into the spare, and reports whether it has.
func (j *dirJournal) reuse(f *journalFile) bool {
	j.mu.Lock()
	length := f.reusable
	wanted := length > 0 && !f.isHurried() && j.firstLocked(writing) != nil && !j.d.Full()
	f.reusable = 0
	j.mu.numbers++
	next := &journalFile{File: f.Successor(j.mu.numbers), phase: spare, has: map[*Log]bool{}, previous: f}
	j.mu.Unlock()
	if !wanted {
		return false
	}
	out, err := next.CreateFrom(f.File, length)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mu.files = append(j.mu.files, next)
	if err != nil { // The file may have either name now, so both are removed.
		j.s.rare.Warn("a journal file cannot be reused", zap.String("file", f.Path()), zap.Error(err))
		next.phase = sealed
		j.sealHint.Wake()
		return false
	}
	next.out, f.previous = out, nil
	j.forgetLocked(f)
	return true
}

// releaseSpare has the spare removed if writes have ended, or if somebody waits for its old entries to go.
func (j *dirJournal) releaseSpare() {
	j.mu.Lock()
	defer j.mu.Unlock()
	if f := j.firstLocked(spare); f != nil && (f.isHurried() || j.firstLocked(writing) == nil) {
		f.out.Close()
		f.phase, f.out = sealed, nil
		j.sealHint.Wake()
	}
}

// firstLocked returns a file in that phase, or nil.
func (j *dirJournal) firstLocked(phase filePhase) *journalFile {
	if i := slices.IndexFunc(j.mu.files, func(f *journalFile) bool { return f.phase == phase }); i >= 0 {
		return j.mu.files[i]
	}
	return nil
}

func (j *dirJournal) forgetLocked(f *journalFile) {
	j.mu.files = slices.DeleteFunc(j.mu.files, func(other *journalFile) bool { return other == f })
}

// usesLocked returns the files, and the previous uses whose entries they may still have.
func (j *dirJournal) usesLocked() (uses []*journalFile) {
	for _, f := range j.mu.files {
		uses = append(uses, f)
		if f.previous != nil {
			uses = append(uses, f.previous)
		}
	}
	return uses
}

// hurry has a file removed soon, and not reused.
func (j *dirJournal) hurry(f *journalFile) {
	if !f.hurried.Swap(true) {
		j.requested.Wake()
		j.sealHint.Wake()
	}
}

func (f *journalFile) isHurried() bool {
	return f.hurried.Load() || (f.previous != nil && f.previous.hurried.Load())
}
