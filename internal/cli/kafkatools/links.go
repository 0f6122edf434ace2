package kafkatools

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kbroker/kbroker/internal/cli/kafkatools/names"
)

// Link creates a symbolic link to target in dir for each script, with and without ".sh". It keeps links that are right
// already. If any other file has one of the names, Link changes nothing unless replace is set.
func Link(dir, target string, replace bool) error {
	var missing []string
	for _, name := range names.Links() {
		path := filepath.Join(dir, name)
		if existing, err := os.Readlink(path); err == nil && existing == target {
			continue
		}
		if _, err := os.Lstat(path); err == nil && !replace {
			return fmt.Errorf("%s exists and is no link to %s: choose another directory, or replace it with --force", path, target)
		}
		missing = append(missing, path)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for _, path := range missing {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := os.Symlink(target, path); err != nil {
			return err
		}
	}
	return nil
}
