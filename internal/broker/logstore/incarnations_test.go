package logstore

import (
	"maps"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
)

// logstore.L1
func TestIncarnationFilesListTheLogsAfterEveryAddition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, r, live := startEmpty(t), rand.New(rand.NewPCG(1, 2)), map[int32]*Log{}
		for range 300 {
			p := r.Int32N(12)
			if l := live[p]; l != nil {
				f.Delete([]*Log{l})
				delete(live, p)
				continue
			}
			failOnce := r.IntN(4) == 0
			f.faults.SetSerialHook(func(c faultfs.Call) error {
				if strings.Contains(c.Path, string(logdir.Incarnations)) && failOnce {
					failOnce = false
					return syscall.ENOSPC
				}
				return nil
			})
			live[p] = f.open(p)[0]
			for _, d := range f.dirs {
				want := map[model.TopicPartition]int64{}
				for _, l := range live {
					if l.dir() == d {
						want[l.name] = 1
					}
				}
				listed, err := d.ReadCheckpoint(logdir.Incarnations)
				require.NoError(t, err)
				require.Equal(t, want, maps.Collect(listed.All()))
			}
		}
	})
}
