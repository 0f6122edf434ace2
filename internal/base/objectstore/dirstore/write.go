package dirstore

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/vfs"
)

const (
	// syncBytes is how much is written between two syncs, so that no sync takes long enough to look like a hang.
	syncBytes = 32 << 20
	// abandonedAfter is the time without a write after which something in .staging counts as left by a crash. A mistake
	// only fails the write that it belongs to.
	abandonedAfter = time.Hour
)

func (s *Store) put(ctx context.Context, key string, body objectstore.Body, cond objectstore.Condition) (objectstore.Version, error) {
	if err := s.checkPresent(); err != nil {
		return "", err
	}
	s.removeAbandoned()
	nonce := rand.Text()
	staged := filepath.Join(s.staging(), nonce)
	err := s.stage(ctx, staged, nonce, body)
	if err == nil {
		err = s.publish(ctx, key, staged, nonce, cond)
	}
	if err != nil {
		_ = s.discard(staged) // removeAbandoned tries again
		return "", err
	}
	return objectstore.Version(nonce), nil
}

// stage writes a version durably, where no reader looks.
func (s *Store) stage(ctx context.Context, dir, nonce string, body objectstore.Body) error {
	if err := s.fs.MkdirAll(dir, dirMode); err != nil {
		return err
	}
	file, err := s.fs.Open(filepath.Join(dir, nonce), os.O_WRONLY|os.O_CREATE|os.O_EXCL, fileMode)
	if err != nil {
		return err
	}
	if err := errors.Join(s.copyBody(ctx, file, body), file.Close()); err != nil {
		return err
	}
	return s.fs.SyncDir(dir)
}

func (s *Store) copyBody(ctx context.Context, file vfs.File, body objectstore.Body) error {
	chunk := s.chunks.Get().(*[chunkBytes]byte)
	defer s.chunks.Put(chunk)
	source := io.NewSectionReader(body, 0, body.Size())
	for offset := int64(0); offset < body.Size(); offset += chunkBytes {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		part := chunk[:min(chunkBytes, body.Size()-offset)]
		if _, err := io.ReadFull(source, part); err != nil {
			return err
		}
		if _, err := file.WriteAt(part, offset); err != nil {
			return err
		}
		if (offset+chunkBytes)%syncBytes != 0 {
			continue
		}
		if err := file.Sync(); err != nil {
			return err
		}
	}
	return file.Sync()
}

// publish makes a staged version the object, if the condition holds.
func (s *Store) publish(ctx context.Context, key, staged, nonce string, cond objectstore.Condition) error {
	for range maxRaces {
		old, err := s.current(key)
		switch {
		case err != nil:
			return err
		case !cond.Holds(old.id()):
			return objectstore.ErrPrecondition
		case ctx.Err() != nil:
			return ctx.Err()
		case old.number == 0:
			err = s.makeDirectory(key, old.dir)
		}
		if missing(err) {
			continue // a deletion has removed an empty parent
		}
		if err != nil {
			return err
		}
		next := version{old.dir, old.number + 1, nonce}
		moved, err := s.moveIn(staged, next)
		if err == nil && moved {
			err = s.confirm(key, next)
		}
		if err != nil {
			return fmt.Errorf("%w: %w", objectstore.ErrOutcomeUnknown, err)
		}
		if moved {
			return nil
		}
	}
	return errContended
}

// makeDirectory creates the directory of an object. It syncs all parents, because the process that made one may not have yet.
func (s *Store) makeDirectory(key, dir string) error {
	if err := s.fs.MkdirAll(dir, dirMode); err != nil {
		return err
	}
	for key != "." {
		key = path.Dir(key)
		if err := s.fs.SyncDir(s.path(key)); err != nil {
			return err
		}
	}
	return nil
}

// moveIn renames a staged version to its number. It reports false if the number is taken or the object was deleted.
func (s *Store) moveIn(staged string, v version) (moved bool, err error) {
	target := versionPath(v.dir, v.number)
	err = s.fs.Rename(staged, target)
	if err == nil {
		return true, nil
	}
	// NFS repeats a rename whose response was lost, and then reports the error of the second one.
	if _, err := s.fs.Stat(filepath.Join(target, v.nonce)); err == nil {
		return true, nil
	}
	if _, stillStaged := s.fs.Stat(staged); stillStaged == nil && (errors.Is(err, fs.ErrExist) || missing(err)) {
		return false, nil
	}
	return false, err
}

// confirm makes a new version durable, checks that it is the highest, and removes the older ones (dirstore.D2).
func (s *Store) confirm(key string, v version) error {
	if err := s.syncRenameInto(v.dir); err != nil {
		return err
	}
	copied, numbers, err := s.versions(key)
	if err != nil {
		return err
	}
	if copied.dir != v.dir || len(numbers) == 0 || numbers[len(numbers)-1] != v.number {
		// Either another writer has built on this version already, or the number had been used and removed before.
		return fmt.Errorf("%w: another write came at the same time", objectstore.ErrUnavailable)
	}
	for _, number := range numbers[:len(numbers)-1] {
		_ = s.discard(versionPath(v.dir, number)) // the next write tries again
	}
	return nil
}

// syncRenameInto makes the newest version durable. A rename between two directories is once both are synced.
func (s *Store) syncRenameInto(dir string) error {
	return errors.Join(s.fs.SyncDir(s.staging()), s.fs.SyncDir(dir))
}

// discard removes a directory, in one step as far as other processes can see (dirstore.D1).
func (s *Store) discard(dir string) error {
	trash, err := s.moveOut(dir)
	if err != nil || trash == "" {
		return err
	}
	return s.emptyTrash([]string{trash}, []string{filepath.Dir(dir)})
}

// moveOut renames a directory into .staging and returns its new path, which is empty if it was gone already.
func (s *Store) moveOut(dir string) (string, error) {
	trash := filepath.Join(s.staging(), rand.Text())
	err := s.fs.Rename(dir, trash)
	if missing(err) {
		return "", s.checkPresent()
	}
	return trash, err
}

// emptyTrash removes what moveOut has taken from the directories in sources. It first makes the renames durable. A
// crash could otherwise bring back a directory without its content.
func (s *Store) emptyTrash(trash, sources []string) error {
	for _, dir := range append(sources, s.staging()) {
		if err := s.fs.SyncDir(dir); err != nil && !missing(err) {
			return err
		}
	}
	for _, dir := range trash {
		_ = s.fs.RemoveAll(dir) // NFS keeps a file that is open; removeAbandoned tries again
	}
	return nil
}

func (s *Store) deleteAll(ctx context.Context, keys []string) error {
	if err := s.checkPresent(); err != nil {
		return err
	}
	s.removeAbandoned()
	// Small batches keep the time between two reports of progress short.
	for batch := range slices.Chunk(keys, 50) {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err := s.deleteBatch(batch); err != nil {
			return err
		}
		objectstore.Progress(ctx)
	}
	return nil
}

func (s *Store) deleteBatch(keys []string) error {
	var trash []string
	parents := map[string]bool{}
	for _, key := range keys {
		copied, numbers, err := s.versions(key)
		if err != nil {
			return err
		}
		parents[filepath.Dir(s.path(key))] = true
		if copied.nonce != "" { // It goes first and durably, or it would be the object again.
			if err := s.discard(s.path(key)); err != nil {
				return err
			}
		}
		if len(numbers) == 0 {
			_ = s.fs.Remove(copied.dir) // a crash may have left it empty; it stays if it is the prefix of other keys
			continue
		}
		moved, err := s.moveOut(copied.dir)
		if err != nil {
			return err
		}
		if moved != "" {
			trash = append(trash, moved)
		}
	}
	dirs := lists.SortedKeys(parents)
	if err := s.emptyTrash(trash, dirs); err != nil {
		return err
	}
	for _, dir := range dirs {
		for dir != s.root && s.fs.Remove(dir) == nil { // it fails unless the directory is empty
			dir = filepath.Dir(dir)
		}
	}
	return nil
}

// removeAbandoned removes what crashes have left in .staging. It does so at most once in abandonedAfter, and gives up quietly.
func (s *Store) removeAbandoned() {
	now, last := time.Now(), s.cleaned.Load()
	if now.Sub(time.Unix(last, 0)) < abandonedAfter || !s.cleaned.CompareAndSwap(last, now.Unix()) {
		return
	}
	_, _ = s.Unfinished(abandonedAfter)
}

// Unfinished removes from .staging what nobody has written to for some time, and returns the paths of what is still there.
func (s *Store) Unfinished(patience time.Duration) (left []string, err error) {
	names, err := s.names(s.staging())
	for _, name := range names {
		dir := filepath.Join(s.staging(), name)
		info, err := s.fs.Stat(filepath.Join(dir, name))
		if err != nil {
			info, err = s.fs.Stat(dir)
		}
		if err != nil || time.Since(info.ModTime()) < patience || s.discard(dir) != nil {
			left = append(left, dir)
		}
	}
	return left, err
}
