package sim

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/protocol/record"
)

// In every scenario another program may take all free space of a disk for a while. In the scenario "disks" the volumes are
// so small that a producer fills them, and only the deletion of records makes room again.

// These sizes are in bytes.
const (
	largeVolume = 1 << 40
	smallVolume = 2 << 20
	// reserveSetting gives a ballast of ballastBytes.
	reserveSetting = "log.dir.reserve.bytes=524288"
	ballastBytes   = 128 << 10
	bulkBatch      = 40 << 10
)

// crowding tracks the other programs on a node's disks.
type crowding struct {
	// data and meta count those that occupy a disk now.
	data, meta int
	// ever is set once the data disk has been crowded.
	ever bool
}

func (w *world) volume() int64 {
	if w.scenario.smallDisks {
		return smallVolume
	}
	return largeVolume
}

// prepareDisk gives a new disk its size, and has the directory keep a ballast.
func (n *node) prepareDisk(d *logdir.Dir) {
	total, _ := usage(n.data)
	n.data.SetCapacity(min(total, n.w.volume()))
	d.KeepBallast()
}

func usage(disk *memfs.FS) (total, free int64) {
	total, free, err := disk.Usage("/")
	if err != nil {
		panic(err) // the root always exists
	}
	return total, free
}

// takeFreeSpace leaves a disk only the space that its files give up later.
func takeFreeSpace(disk *memfs.FS) {
	total, free := usage(disk)
	disk.SetCapacity(total - free)
}

// crowdData fills the disk of the log directory.
func (w *world) crowdData(n *node) func() {
	w.note(n, "has no space for its logs")
	n.crowding.data++
	n.crowding.ever = true
	takeFreeSpace(n.data)
	return func() {
		if n.crowding.data--; n.crowding.data == 0 {
			w.note(n, "has space for its logs")
			n.data.SetCapacity(w.volume())
		}
	}
}

// crowdMetadata fills the disk of the metadata log, which has no ballast here.
func (w *world) crowdMetadata(n *node) func() {
	w.note(n, "has no space for its metadata")
	n.crowding.meta++
	takeFreeSpace(n.meta)
	return func() {
		if n.crowding.meta--; n.crowding.meta == 0 {
			w.note(n, "has space for its metadata")
			n.meta.SetCapacity(largeVolume)
		}
	}
}

// excuseFullDisk drops the error of a stop that a full disk has kept from being clean.
func (n *node) excuseFullDisk(err error) error {
	if vfs.IsNoSpace(err) && n.crowding.ever {
		return nil
	}
	return err
}

// hoarder fills the disks with one partition and frees them again, over and over.
type hoarder struct {
	*client
	bulk model.TopicPartition
}

// removeStrays does now and then what kbroker health advises. Nothing else frees the logs of replaced replicas.
func (w *world) removeStrays() {
	for _, n := range w.nodes {
		names, _ := vfs.ReadNames(n.data, logDir) // a new disk has no directory yet
		for _, name := range names {
			if strings.HasSuffix(name, "-stray") {
				w.note(n, "loses %s to the operator: %v", name, n.data.RemoveAll(filepath.Join(logDir, name)))
			}
		}
	}
	w.schedule(nil, 3*time.Second, w.removeStrays)
}

func startHoarder(w *world) {
	w.schedule(nil, 3*time.Second, w.removeStrays)
	w.spawn("hoarder", func(c *client) {
		h := hoarder{c, model.TopicPartition{Topic: "bulk"}}
		c.createTopics(newTopic(h.bulk.Topic, 1, 3, plainTopic))
		for round := 0; !w.safe; round++ {
			h.fill()
			h.crowdReplicas()
			late := model.TopicPartition{Topic: fmt.Sprint("late", round)}
			c.createTopics(newTopic(late.Topic, 1, 3, plainTopic))
			c.must(c.retry(h.deleteAndWrite))
			c.must(c.retry(func() error { return h.write(late, 1) }))
		}
		h.deleteTopic()
	})
}

func (h hoarder) write(tp model.TopicPartition, bytes int) error {
	b := record.NewBuilder(record.Options{})
	b.Add(time.Now().UnixMilli(), nil, make([]byte, bytes))
	_, err := send(h.client, h.toLeader(tp), produceRequest(tp, -1, b), produceCode)
	return err
}

// fill writes until a leader refuses, and checks that records alone leave most of the reserve free.
func (h hoarder) fill() {
	for !h.w.safe {
		err := h.write(h.bulk, bulkBatch)
		for _, n := range h.w.nodes {
			if _, free := usage(n.data); free < ballastBytes && !n.crowding.ever && n.starts == 1 && n.life != nil {
				h.w.fail("records have left only %d bytes on node %d", free, n.id)
			}
		}
		if errors.Is(err, kerr.KafkaStorageError) {
			return
		}
		if err != nil {
			h.pause(400 * time.Millisecond)
		}
	}
}

// crowdReplicas may take the reserve from the nodes that have enough to delete, and the whole ballast to do it with.
// Each gets it back only after it has deleted the records.
func (h hoarder) crowdReplicas() {
	if h.w.chance(300) {
		return
	}
	for _, n := range h.w.nodes {
		hoards := func() bool { return len(n.segments(h.bulk)) > smallVolume/2 }
		if n.life == nil || n.life.data.dirs[0].Ballast() < ballastBytes || !hoards() {
			continue
		}
		end := h.w.crowdData(n)
		h.w.spawn(fmt.Sprint("other program on node ", n.id), func(c *client) {
			for hoards() {
				c.pause(2 * time.Second)
			}
			end()
		})
	}
}

func (h hoarder) deleteTopic() {
	req := &kmsg.DeleteTopicsRequest{Version: 6, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &h.bulk.Topic}}}
	for h.w.image.Topic(h.bulk.Topic) != nil {
		_, _ = send(h.client, h.toController(), req, func(r *kmsg.DeleteTopicsResponse) int16 { return r.Topics[0].ErrorCode })
		h.pause(400 * time.Millisecond)
	}
}

// deleteAndWrite deletes all committed records, and then tries whether the partition takes new ones.
func (h hoarder) deleteAndWrite() error {
	req := &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: 1000, Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: h.bulk.Topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}},
	}}}
	_, err := send(h.client, h.toLeader(h.bulk), req, func(r *kmsg.DeleteRecordsResponse) int16 {
		return r.Topics[0].Partitions[0].ErrorCode
	})
	if err != nil {
		return err
	}
	return h.write(h.bulk, 1)
}
