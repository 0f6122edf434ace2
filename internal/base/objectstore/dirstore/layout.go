package dirstore

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/vfs"
)

const (
	stagingName = ".staging"
	// versionMark begins the name of a version. No key contains it.
	versionMark = "@"

	dirMode, fileMode = 0o770, 0o660

	// maxRaces bounds how often an operation starts over because another process has changed the same directory.
	maxRaces = 20
)

var errContended = fmt.Errorf("%w: its directory keeps changing", objectstore.ErrUnavailable)

// version is one content of an object. Without a nonce it stands for an object that does not exist.
type version struct {
	// dir holds the versions of the object.
	dir    string
	number uint64
	// nonce is the name of the file. It tells this version from one with the same number before a deletion. It is
	// empty if somebody else has removed the file. The object is then missing, but the number stays taken.
	nonce string
}

func (v version) id() objectstore.Version { return objectstore.Version(v.nonce) }

func (s *Store) staging() string { return filepath.Join(s.root, stagingName) }

func (s *Store) path(key string) string { return filepath.Join(s.root, filepath.FromSlash(key)) }

func versionPath(dir string, number uint64) string {
	return filepath.Join(dir, versionMark+strconv.FormatUint(number, 10))
}

// missing reports whether an error means that a path is not there, or no longer. NFS says ESTALE for the second.
func missing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ESTALE)
}

// checkPresent returns ErrNoBucket unless the store is where it should be (dirstore.D3).
func (s *Store) checkPresent() error {
	_, err := s.fs.Stat(s.staging())
	if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) {
		return err
	}
	if info, err := s.fs.Stat(s.root); err != nil || !info.IsDir() {
		return fmt.Errorf("%w: there is no directory %s", objectstore.ErrNoBucket, s.root)
	}
	return fmt.Errorf("%w: the directory %s holds no store; it may be an empty mount point. If it is a copy of a bucket, "+
		"create the directory %s in it", objectstore.ErrNoBucket, s.root, stagingName)
}

// names returns the entries of a directory. One that is gone has none.
func (s *Store) names(dir string) ([]string, error) {
	names, err := vfs.ReadNames(s.fs, dir)
	if missing(err) {
		return nil, nil
	}
	return names, err
}

// numbersIn returns the sorted numbers of the versions among the entries of an object's directory.
func numbersIn(names []string) (numbers []uint64) {
	for _, name := range names {
		digits, marked := strings.CutPrefix(name, versionMark)
		if n, err := strconv.ParseUint(digits, 10, 64); marked && err == nil {
			numbers = append(numbers, n)
		}
	}
	lists.Sort(numbers)
	return numbers
}

// versions returns version 0 of an object, which exists only in a copy of a bucket, and the numbers of the later ones.
func (s *Store) versions(key string) (copied version, numbers []uint64, err error) {
	copied.dir = s.path(key)
	names, err := s.names(copied.dir)
	if err != nil || len(names) > 0 {
		return copied, numbersIn(names), err
	}
	info, err := s.fs.Stat(copied.dir)
	if missing(err) {
		return copied, nil, nil
	}
	if err != nil || !info.Mode().IsRegular() {
		return copied, nil, err
	}
	copied = version{dir: copied.dir + versionMark, nonce: fmt.Sprintf("copy-%d-%d", info.Size(), info.ModTime().UnixNano())}
	names, err = s.names(copied.dir)
	return copied, numbersIn(names), err
}

// current returns the highest version of an object.
func (s *Store) current(key string) (version, error) {
	var seenEmpty uint64
	for range maxRaces {
		copied, numbers, err := s.versions(key)
		if err != nil {
			return version{}, err
		}
		if len(numbers) == 0 {
			return copied, s.checkPresent()
		}
		highest := numbers[len(numbers)-1]
		files, err := vfs.ReadNames(s.fs, versionPath(copied.dir, highest))
		if missing(err) {
			continue
		}
		if err != nil {
			return version{}, err
		}
		// A listing that is not the newest can lead to a number that a late writer has used again.
		_, again, err := s.versions(key)
		if err != nil {
			return version{}, err
		}
		files = slices.DeleteFunc(files, func(name string) bool { return strings.HasPrefix(name, ".") })
		switch {
		case len(again) == 0 || again[len(again)-1] != highest:
		case len(files) > 0:
			return version{copied.dir, highest, files[0]}, nil
		case seenEmpty == highest:
			return version{dir: copied.dir, number: highest}, nil
		default: // the object may have been deleted and written again during the listing
			seenEmpty = highest
		}
	}
	return version{}, errContended
}

// ContentFile returns the file that has the content of an object, given the path of its key. It returns any other path unchanged.
func ContentFile(fsys vfs.FS, path string) string {
	v, err := New(fsys, filepath.Dir(path)).current(filepath.Base(path))
	if err != nil || v.number == 0 {
		return path
	}
	return filepath.Join(versionPath(v.dir, v.number), v.nonce)
}

// stat describes an object, and calls use, which may be nil, with its version and the path of its content.
func (s *Store) stat(key string, use func(v version, path string) error) (objectstore.Info, error) {
	for range maxRaces {
		v, err := s.current(key)
		if err != nil {
			return objectstore.Info{}, err
		}
		if v.nonce == "" {
			return objectstore.Info{}, objectstore.ErrNotFound
		}
		path := s.path(key)
		if v.number > 0 {
			path = filepath.Join(versionPath(v.dir, v.number), v.nonce)
		}
		info, err := s.fs.Stat(path)
		if err == nil && use != nil {
			err = use(v, path)
		}
		if err == nil {
			return objectstore.Info{Key: key, Size: info.Size(), Version: v.id(), Modified: info.ModTime()}, nil
		}
		if !missing(err) {
			return objectstore.Info{}, err
		}
	}
	return objectstore.Info{}, errContended
}
