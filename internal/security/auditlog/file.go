package auditlog

import (
	"errors"
	"io"
	"os"

	"gopkg.in/natefinch/lumberjack.v2"

	"github.com/kbroker/kbroker/config"
)

// rotatedFile writes to whichever file has the configured name, also after another program has deleted or renamed one.
type rotatedFile struct {
	*lumberjack.Logger
	// seen is what had the name before the previous write, or nil. It is read before the file is opened, so that a
	// replacement in between is noticed by the next write.
	seen os.FileInfo
}

func openFile(c config.AuditLog) (io.WriteCloser, error) {
	file := &rotatedFile{
		Logger: &lumberjack.Logger{Filename: c.File, MaxSize: int(c.FileBytes >> 20), MaxBackups: int(c.FileCount - 1)},
	}
	_, err := file.Write(nil) // opens it
	return file, err
}

func (f *rotatedFile) Write(lines []byte) (int, error) {
	info, err := os.Lstat(f.Filename)
	if err == nil && !info.Mode().IsRegular() { // rotation would rename it
		return 0, errors.New("not a regular file: name one, or leave the property empty to write to the node's log")
	}
	if err != nil || !os.SameFile(info, f.seen) {
		f.seen = info
		if err := f.Close(); err != nil { // the next write opens the name again
			return 0, err
		}
	}
	return f.Logger.Write(lines)
}
