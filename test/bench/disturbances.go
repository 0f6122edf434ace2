package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/bench/rawclient"
	"github.com/kbroker/kbroker/test/bench/yardsticks"
)

// disturbance is something that goes on beside a steady writer.
type disturbance struct {
	name string
	// prepare is not measured. The writer is measured for as long as run takes.
	prepare func(*trial) (run func() error, err error)
}

// The sizes of the disturbances at full scale.
const (
	cleanedMB      = 2000
	coldMB         = 10_000
	backlogMB      = 1800 // an hour of the steady writer
	floodMB        = 3000
	churnedTopics  = 1000
	smallPassCount = 5
	syncDelay      = 100 * time.Millisecond
)

// undisturbed names the state that the others are compared with.
const undisturbed = "undisturbed"

func (e *env) disturbances() []disturbance {
	list := []disturbance{
		{undisturbed, func(t *trial) (func() error, error) { return t.wait, nil }},
		{fmt.Sprintf("the cleaner compacts %d MB", e.scaled(cleanedMB)), (*trial).cleaning},
		{fmt.Sprintf("the cleaner compacts %d small logs %d times", smallLogs, smallPassCount), (*trial).cleaningSmallLogs},
		{fmt.Sprintf("a consumer reads %d MB from the disk", e.scaled(coldMB)), (*trial).coldRead},
		{fmt.Sprintf("%d topics are made and deleted", e.scaled(churnedTopics)), func(t *trial) (func() error, error) { return t.churn, nil }},
		{"another client writes at full rate", (*trial).flood},
		{"a follower is frozen", (*trial).frozenFollower},
		// These restart a node, and so come last: a JVM is cold afterwards.
		{fmt.Sprintf("a replica catches up on %d MB", e.scaled(backlogMB)), (*trial).catchUp},
	}
	if _, err := exec.LookPath("strace"); err != nil {
		fmt.Fprintln(os.Stderr, "the slow disk is not measured: install strace, which delays the syncs")
		return list
	}
	return append(list, disturbance{"a follower's syncs take 100 ms longer", (*trial).slowDisk})
}

func (t *trial) wait() error {
	time.Sleep(time.Duration(t.scale * float64(tailWindow)))
	return nil
}

// fill writes to a topic as fast as it can.
func (t *trial) fill(on *cluster, megabytes int) error {
	_, err := produceRaw(on.leader.addr, on.topic, rawclient.Batch(largeBatch, 1000), t.scaled(megabytes), rawclient.ClientWindow)
	return err
}

func (c *cluster) folder() string { return filepath.Join(c.leader.data, c.topic+"-0") }

func (t *trial) cleaning() (func() error, error) {
	bytes := t.scaled(cleanedMB) * 1_000_000
	on, err := t.newTopic(1, map[string]string{"cleanup.policy": "compact", "segment.bytes": fmt.Sprint(max(1<<20, bytes/20)), "min.cleanable.dirty.ratio": "1"})
	if err != nil {
		return nil, err
	}
	if err := produceKeyed(t.ctx, on, kgo.NoCompression(), bytes/compactRecord); err != nil {
		return nil, err
	}
	old, _, err := sealed(on.folder())
	return func() error {
		if err := allowCleaning(t.ctx, on); err != nil {
			return err
		}
		return old.awaitReplaced(t.ctx)
	}, err
}

// cleaningSmallLogs makes the cleaner work on many logs at once, which it does beside log.cleaner.threads.
func (t *trial) cleaningSmallLogs() (func() error, error) {
	on := *t.cluster
	on.topic += "-small"
	producer, err := newProducer(&on, quickRetries, kgo.ProducerLinger(time.Millisecond))
	if err != nil {
		return nil, err
	}
	t.undo = append(t.undo, func() error {
		producer.Close()
		return on.deleteTopic(t.ctx)
	})
	return func() (err error) {
		for pass := 0; pass < smallPassCount && err == nil; pass++ {
			err = t.writeGeneration(&on, producer, firstGenerations+pass, 0, smallLogs)
		}
		return err
	}, t.createSmallLogs(&on, producer)
}

func (t *trial) coldRead() (func() error, error) {
	on, err := t.newTopic(1, nil)
	if err != nil {
		return nil, err
	}
	return func() error {
		_, err := fetchRaw(on.leader.addr, on.topic, fetchPiece, int64(t.scaled(coldMB))*largeBatch)
		return err
	}, errors.Join(t.fill(on, coldMB), evictLogs(on.folder()))
}

// evictLogs takes the segments of a folder out of the page cache.
func evictLogs(folder string) error {
	names, _ := filepath.Glob(filepath.Join(folder, "*.log*"))
	for _, name := range names {
		f, err := os.Open(name)
		if errors.Is(err, os.ErrNotExist) {
			return evictLogs(folder) // a new segment was renamed by its first sync
		}
		if err == nil {
			err = errors.Join(yardsticks.Datasync(f), yardsticks.DropCache(f), f.Close())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// churn creates replicated topics one after another, and then deletes them.
func (t *trial) churn() error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(t.leader.addr))
	if err != nil {
		return err
	}
	defer cl.Close()
	admin, count := kadm.NewClient(cl), t.scaled(churnedTopics)
	for i := 0; i < count && err == nil; i++ {
		_, err = admin.CreateTopic(t.ctx, 1, clusterNodes, nil, fmt.Sprint(t.topic, "-", i))
	}
	for i := 0; i < count && err == nil; i++ {
		_, err = admin.DeleteTopic(t.ctx, fmt.Sprint(t.topic, "-", i))
	}
	return err
}

func (t *trial) flood() (func() error, error) {
	on, err := t.newTopic(clusterNodes, nil)
	return func() error { return t.fill(on, floodMB) }, err
}

// frozenFollower measures the time after the follower has left the ISR. The case of outages measures the time before.
func (t *trial) frozenFollower() (func() error, error) {
	t.undo = append(t.undo, func() error { return t.rejoin(t.cluster) })
	if err := t.follower.freeze(); err != nil {
		return nil, err
	}
	return t.wait, t.awaitISR(clusterNodes - 1)
}

// rejoin brings the follower back and waits until it is in sync in a topic.
func (t *trial) rejoin(on *cluster) error {
	if err := t.follower.revive(t.ctx); err != nil {
		return err
	}
	return on.awaitISR(clusterNodes)
}

// catchUp leaves the backlog in another topic. The writer's partition is in sync again long before, and so depends on the busy follower.
func (t *trial) catchUp() (func() error, error) {
	on, err := t.newTopic(clusterNodes, nil)
	if err != nil {
		return nil, err
	}
	return func() error { return t.rejoin(on) }, errors.Join(t.follower.stop(), t.fill(on, backlogMB), evictLogs(on.folder()))
}

// slowDisk restarts the follower under strace, whose filter stops it only at syncs. A second writer, to a topic with flush.messages=1, makes
// sure that there are some. The state is measured, not its onset.
func (t *trial) slowDisk() (func() error, error) {
	// The topic is deleted after the last restart. A node that stops during the deletion may keep the folder as a stray.
	synced, err := t.newTopic(clusterNodes, map[string]string{"flush.messages": "1"})
	if err != nil {
		return nil, err
	}
	restart := func(args []string) error {
		t.follower.args = args
		if err := t.follower.stop(); err != nil {
			return err
		}
		return errors.Join(t.rejoin(t.cluster), synced.awaitISR(clusterNodes))
	}
	plain := t.follower.args
	t.undo = append(t.undo, func() error { return restart(plain) })
	const syncs = "fsync,fdatasync,syncfs"
	err = restart(append([]string{"strace", "--daemonize", "--follow-forks", "--seccomp-bpf", "--output=/dev/null", "--signal=none",
		"--trace=" + syncs, "--inject=" + syncs + ":delay_exit=" + syncDelay.String()}, plain...))
	if err != nil {
		return nil, err
	}
	write := func(on *cluster, count int) error {
		_, err := produceRaw(on.leader.addr, on.topic, rawclient.Batch(replicatedRecord, replicatedRecord), count, 1)
		return err
	}
	const onset = 5
	return func() error { return write(synced, t.scaled(int(tailWindow/syncDelay))) }, errors.Join(write(t.cluster, onset), write(synced, onset))
}
