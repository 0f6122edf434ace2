package cleaner_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/test/long"
)

// TestEveryRuleOfTheSwapMatters breaks the rules of segment replacement, one at a time. A history that passes with the rule must then
// change the records that a reader gets. Package cleaner/coord tests the rules of the exchange between replicas.
func TestEveryRuleOfTheSwapMatters(t *testing.T) {
	long.Test(t)
	const histories = 300
	for _, c := range []struct {
		rule string
		play func(r *rand.Rand, t *testing.T, broken bool) error
	}{
		{"R9 an aborted transaction is listed as long as its marker is there", staleAborted},
		{"R10 the swap is a plan that a start finishes", lostPlan},
		{"R11 a log that was cut meanwhile is left alone", cutMeanwhile},
	} {
		for i := range uint64(histories / 10) {
			require.NoError(t, c.play(rand.New(rand.NewPCG(i, 9)), t, false), "%s holds, and yet in history %d", c.rule, i)
		}
		var err error
		n := uint64(0)
		for ; err == nil && n < histories; n++ {
			err = c.play(rand.New(rand.NewPCG(n, 9)), t, true)
		}
		t.Logf("%-70s %3d histories: %v", c.rule, n, err)
		require.Error(t, err, "%s: nothing goes wrong without it", c.rule)
	}
}

// sameNewest returns an error if a read_committed consumer does not get the expected values.
func (l *lab) sameNewest(want map[string]string) error {
	if got := l.read(partition.LastStable).newest; !maps.Equal(got, want) {
		return fmt.Errorf("readers get %v instead of %v", got, want)
	}
	return nil
}

// write puts random transactions into the log, and what they commit into newest.
func (l *lab) write(r *rand.Rand, transactions int, newest map[string]string) {
	l.Helper()
	for range transactions {
		pid, key, commit := 1+r.Int64N(3), fmt.Sprintf("k%d", r.IntN(6)), r.IntN(2) == 0
		value := fmt.Sprint(l.log.LogEndOffset())
		l.put(pid, key+"="+value)
		l.end(pid, commit)
		if commit {
			newest[key] = value
		}
	}
}

// hoarder keeps the entries of aborted transactions whose markers a pass has removed.
type hoarder struct{ *partition.Partition }

func (h hoarder) Replace(generation uint64, old, new []*segment.Segment) error {
	for _, s := range old {
		list, err := s.Aborted()
		if err != nil {
			return err
		}
		for _, a := range list {
			new[0].AddAborted(a)
		}
	}
	return h.Partition.Replace(generation, old, new)
}

// staleAborted has an open transaction in the middle of a segment. Later batches are copied unchanged, with their transactional bit.
func staleAborted(r *rand.Rand, t *testing.T, broken bool) error {
	const waiting = 9
	l := newLab(t, func(c *config.Topic) { c.SegmentBytes = 2000 })
	var log cleaner.Log = l.log
	if broken {
		log = hoarder{l.log}
	}
	want := map[string]string{}
	for range 4 {
		l.write(r, r.IntN(10), want)
		l.put(waiting, "w=1")
		l.write(r, 20, want)
		for range 2 { // the second one removes markers
			if err := l.passOver(log); err != nil {
				return err
			}
			l.now = l.now.Add(48 * time.Hour)
		}
		l.end(waiting, true)
		want["w"] = "1"
		if err := l.sameNewest(want); err != nil {
			return err
		}
	}
	return nil
}

// passOver cleans a log that is not quite the lab's.
func (l *lab) passOver(log cleaner.Log) error {
	l.Helper()
	a, err := cleaner.Assess(log, l.clean, l.now)
	require.NoError(l, err)
	r, err := cleaner.Run(context.Background(), log, a, everybody, l.now, l.settings())
	if err == nil {
		l.clean = r.CleanUpTo
	}
	return err
}

// lostPlan crashes in the middle of a pass. Broken, the plan has not been written by then.
func lostPlan(r *rand.Rand, t *testing.T, broken bool) error {
	l := newLab(t)
	want := map[string]string{}
	l.write(r, 12, want)
	require.NoError(t, l.log.Close())
	faults := faultfs.New(l.mem, 1)
	l.fs = faults
	require.NoError(t, l.open(true))
	l.log.SetHighWatermark(l.log.LogEndOffset())
	var disk *memfs.FS
	operations := r.IntN(300)
	faults.SetHook(func(faultfs.Call) error {
		if operations--; operations > 0 {
			return nil
		}
		if disk == nil {
			disk = l.mem.CrashClone(r.Uint64(), 50)
		}
		return errPower
	})
	if _, err := l.pass(everybody); disk == nil {
		require.NoError(t, err)
		return nil
	}
	if broken {
		_ = disk.Remove(dir + "/segments.plan") // it is not always there
	}
	after := &lab{TB: t, mem: disk, fs: disk, dir: dir, cfg: l.cfg, now: l.now, log: l.log}
	if err := after.open(false); err != nil {
		return err
	}
	defer after.log.Close()
	if damage := after.log.Damage(); len(damage) > 0 {
		return &partition.DamageError{Damage: damage[0]}
	}
	after.log.SetHighWatermark(after.log.LogEndOffset())
	return after.sameNewest(want)
}

// cut is a log whose end an unclean election takes away while a pass runs; the new leader writes other records there.
type cut struct {
	*partition.Partition
	to     int64
	then   func()
	broken bool
}

func (c *cut) CreateCleaned(base int64) (*segment.Segment, error) {
	if c.then != nil {
		if err := c.Truncate(c.to); err != nil {
			return nil, err
		}
		c.then()
		c.then = nil
	}
	return c.Partition.CreateCleaned(base)
}

func (c *cut) Replace(generation uint64, old, new []*segment.Segment) error {
	if c.broken {
		generation = c.Generation()
	}
	return c.Partition.Replace(generation, old, new)
}

func cutMeanwhile(r *rand.Rand, t *testing.T, broken bool) error {
	l := newLab(t)
	want := map[string]string{}
	c := &cut{l.log, 10 + r.Int64N(30), func() { l.put(0, "new=1"); l.filler(8) }, broken}
	for i := range 40 {
		key, value := fmt.Sprintf("k%d", r.IntN(6)), fmt.Sprint(i)
		l.put(0, key+"="+value)
		if int64(i) < c.to {
			want[key] = value
		}
	}
	err := l.passOver(c) // a pass that fails is tried again; what it has done by then must be right
	if !broken && !errors.Is(err, seglog.ErrChanged) {
		return fmt.Errorf("the log was cut, and the pass returns %w", err)
	}
	got := l.read(partition.LastStable).newest
	maps.DeleteFunc(got, func(key, _ string) bool { _, before := want[key]; return !before })
	if !maps.Equal(got, want) {
		return fmt.Errorf("readers get %v instead of %v", got, want)
	}
	return nil
}
