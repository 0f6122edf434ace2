package takeover

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/recordjson"
	"github.com/kbroker/kbroker/internal/base/vfs"
)

// savedValues is a file for the values that a repair removes from one replica, in the format that produce reads. It is created
// with the first record, and never replaces another file.
type savedValues struct {
	path  string
	file  *os.File
	out   *bufio.Writer
	count int
}

func newSavedValues(dir string, tp model.TopicPartition, broker int32) *savedValues {
	name := fmt.Sprintf("%s-broker-%d-%s.json", tp, broker, time.Now().UTC().Format("20060102T150405.000"))
	return &savedValues{path: filepath.Join(dir, name)}
}

func (s *savedValues) add(rec *kgo.Record) (err error) {
	if s.file == nil {
		if s.file, err = os.OpenFile(s.path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600); err != nil {
			return fmt.Errorf("%w; --save-dir names another directory", err)
		}
		s.out = bufio.NewWriter(s.file)
	}
	s.count++
	return recordjson.Write(s.out, rec)
}

// close makes the file durable, because it is about to be the only copy.
func (s *savedValues) close() error {
	if s.file == nil {
		return nil
	}
	return errors.Join(s.out.Flush(), s.file.Sync(), s.file.Close(), vfs.OS{}.SyncDir(filepath.Dir(s.path)))
}

var plainWord = regexp.MustCompile(`^[\w./:@%+=,-]+$`)

// shellWord quotes a word of a command that the user may paste into a shell.
func shellWord(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
