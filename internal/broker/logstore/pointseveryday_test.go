package logstore

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A sync of the whole volume also flushes the files of other programs. A broker with many partitions, of which only a few are busy
// in any minute, must not cause one.
func TestAFewBusyLogsAmongManyDoNotSyncTheVolume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const busy = 15
		f := startEmpty(t, "cordoned.log.dirs=b")
		v := &memVolume{disk: f.fs}
		f.openVolume = func(*dir) (volume, func()) { return v, func() {} }
		logs := f.open(firstNumbers(4 * busy)...)
		for first := 0; first < len(logs); first += busy {
			f.grow(2, logs[first:first+busy]...)
			time.Sleep(pointInterval)
			require.Zero(t, f.bytesToRecover(logs...))
			require.Zero(t, v.syncs.Load())
		}

		f.grow(2, logs[:busy+1]...)
		time.Sleep(3 * pointInterval)
		require.EqualValues(t, 1, v.syncs.Load(), "one more busy log makes the difference")
	})
}
