package profile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"github.com/go-viper/mapstructure/v2"
	"github.com/spf13/viper"
	"go.yaml.in/yaml/v3"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// Load reads the file. A missing file is an empty set, and so is one in a directory that the user cannot enter: service
// accounts often run with the home directory of another user.
func Load(path string) (*Set, error) {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ENOTDIR) {
		return &Set{}, nil
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read the profiles: %w", err)
	}
	s, err := parse(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; correct the file or delete it", path, err)
	}
	return s, nil
}

// errorLocation matches the part of a parser's error that is safe to print. The rest may quote a password.
var errorLocation = regexp.MustCompile(`line \d+|profiles\[\d+\](\.[a-z-]+)?`)

func redact(problem string, err error) error {
	if location := errorLocation.FindString(err.Error()); location != "" {
		problem = location + ": " + problem
	}
	return errors.New(problem)
}

func parse(content []byte) (*Set, error) {
	v := viper.New()
	v.SetConfigType("yaml")
	if err := v.ReadConfig(bytes.NewReader(content)); err != nil {
		return nil, redact("invalid YAML", err)
	}
	s := &Set{}
	// Weak typing would turn the password 007 into "7".
	if err := v.UnmarshalExact(s, func(c *mapstructure.DecoderConfig) { c.TagName, c.WeaklyTypedInput = "yaml", false }); err != nil {
		return nil, redact("an unknown key or a value of the wrong type (text that looks like a number needs quotes)", err)
	}
	for i, p := range s.Profiles {
		if p.Name == "" || p.Bootstrap == "" || s.Find(p.Name) != &s.Profiles[i] {
			return nil, fmt.Errorf("profiles[%d]: want a unique name and a bootstrap address", i)
		}
	}
	return s, nil
}

// Update applies change to the file, which it creates if necessary. It writes nothing if change fails.
func Update(path string, change func(*Set) error) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target // a rename would replace the link
	}
	held, err := lock(path)
	if err != nil {
		return fmt.Errorf("write the profiles: %w", err)
	}
	defer held.Close()
	s, err := Load(path)
	if err != nil {
		return err
	}
	if err := change(s); err != nil {
		return err
	}
	if err := save(path, s); err != nil {
		return fmt.Errorf("write the profiles: %w", err)
	}
	return nil
}

const (
	lockTimeout = 30 * time.Second
	lockBackoff = 10 * time.Millisecond
)

func lock(path string) (io.Closer, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	for start := time.Now(); ; time.Sleep(lockBackoff) {
		held, err := vfs.OS{}.Lock(path + ".lock")
		if !errors.Is(err, vfs.ErrLocked) || time.Since(start) > lockTimeout {
			return held, err
		}
	}
}

// save does not use vfs.WriteFileAtomic, whose files are readable by all users.
func save(path string, s *Set) error {
	content, err := yaml.Marshal(s)
	if err != nil {
		return err
	}
	temporary := path + ".tmp"
	_ = os.Remove(temporary) // left by a crash; the next call fails if it is still there
	f, err := os.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(temporary, path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(temporary))
	}
	return vfs.OS{}.SyncDir(filepath.Dir(path))
}
