package logstore

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/protocol/record"
)

// Comparison is how far the verification of a log has come with reading its source a second time, in bytes.
type Comparison struct {
	Done, Left int64
	// Growing is set if what is copied from now on may have to be compared too.
	Growing bool
}

func (l *Log) verificationPath() string {
	return filepath.Join(l.Partition().Dir(), seglog.VerificationFile)
}

// StoreVerification durably replaces the state of the log's verification. Nil removes it. It must be part of a Verification.
func (l *Log) StoreVerification(state []byte) error {
	fsys := l.files()
	if state != nil {
		return vfs.WriteFileAtomic(fsys, l.verificationPath(), state)
	}
	l.comparison.Store(nil)
	if err := fsys.RemoveAll(l.verificationPath()); err != nil {
		return err
	}
	return fsys.SyncDir(l.Partition().Dir())
}

// LoadVerification returns what StoreVerification has stored, or nil.
func (l *Log) LoadVerification() ([]byte, error) {
	state, err := vfs.ReadFile(l.files(), l.verificationPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return state, err
}

// SaveValues durably writes records that are about to be removed to a file in the log's directory of log.dirs.
func (l *Log) SaveValues(batches []record.Batch) (path string, err error) {
	return l.dir().SaveValues(l.name, batches)
}

// ReportComparison records the progress of a verification for Store.Describe.
func (l *Log) ReportComparison(done, left int64, growing bool) {
	l.comparison.Store(&Comparison{done, left, growing})
}

// describeComparison returns nil for a log that is verified. One whose verification has not run yet may need a whole reading.
func (l *Log) describeComparison() *Comparison {
	if _, unverified := l.UnverifiedFrom(); !unverified {
		return nil
	}
	if c := l.comparison.Load(); c != nil {
		return c
	}
	return &Comparison{Left: l.Partition().Size(), Growing: true}
}
