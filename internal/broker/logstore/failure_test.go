package logstore

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
)

// failureCounter is an Owner that counts the calls of LogFailed.
type failureCounter struct {
	*fixture
	failures atomic.Int32
}

func (c *failureCounter) LogFailed() { c.failures.Add(1) }

// A flush or a retention run can fail the original during the swap, because its folder has been renamed.
func TestFailureAfterAMoveIsReportedAlthoughTheOriginalFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startEmpty(t)
		l, owner := f.open(0)[0], &failureCounter{fixture: f}
		l.owner = owner
		f.write(l, 3)
		original := l.Partition()
		f.faults.SetHook(func(c faultfs.Call) error {
			if c.Op == faultfs.OpRename && strings.HasSuffix(c.Path, "-future") {
				l.fail(errors.New("the folder is gone"))
			}
			return nil
		})
		l.Move(Target{f.dirs[1]})
		synctest.Wait()
		require.Error(t, original.Err())
		require.NoError(t, l.Err())
		require.EqualValues(t, 1, owner.failures.Load())

		l.fail(errors.New("a segment is damaged"))
		require.Error(t, l.Err())
		require.EqualValues(t, 2, owner.failures.Load(), "the controller must learn of it, or it elects no other leader")
	})
}
