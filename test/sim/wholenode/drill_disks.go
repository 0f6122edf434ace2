package wholenode

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/node"
)

// diskDrills have a disk that comes late or is full, and too few file descriptors.
func diskDrills() []Drill {
	return []Drill{
		{"node-late-mount", (*lab).lateMount},
		{"node-stop-on-full-disk", (*lab).stopOnFullDisk},
		{"node-file-limit", (*lab).fileLimit},
	}
}

// lateMount starts a broker on an empty mount point, and mounts its disk while it runs. Nothing on that disk may change.
func (l *lab) lateMount() {
	c := l.startCluster([]string{combined, brokerOnly, brokerOnly}, "log.roll.ms=2000")
	late := c.machines[2]
	c.createTopic(topic, l.shuffled(c.machines))
	c.createTopic("single", []*machine{late})
	c.write(topic)
	c.write("single")
	late.takeDown()
	before := l.contents(late.disk, logDir)
	mount := &mountPoint{}
	mount.disk.Store(memfs.New())
	late.adapt = func(o *node.Options) { o.FS = mount }
	l.start(late)
	c.write(topic)
	time.Sleep(l.between(0, 6*time.Second))
	l.note("%s gets its disk", late)
	mount.disk.Store(late.disk)
	for range 3 {
		c.write(topic)
		time.Sleep(3 * time.Second)
	}
	_ = l.tryStop(late) // it cannot write its checkpoints
	after := l.contents(late.disk, logDir)
	for _, path := range slices.Concat(slices.Sorted(maps.Keys(before)), slices.Sorted(maps.Keys(after))) {
		if was, existed := before[path]; !existed || after[path] != was {
			l.fail("%s has changed %s on the disk that was mounted under it", late, path)
		}
	}
	late.adapt = nil
	l.start(late)
	c.settle(topic)
}

// stopOnFullDisk stops a node whose disk is full, and whose logs need more than the reserve for a clean stop. It must sync its
// records all the same, and start again, so that the operator can make room.
func (l *lab) stopOnFullDisk() {
	const volume, idlePartitions = 4 << 20, 100
	settings := []string{"log.dir.reserve.bytes=524288"}
	if l.rng.IntN(2) == 0 { // Without syncs there is no journal, whose removal would make room for the next start.
		settings = append(settings, "log.flush.interval.messages=9223372036854775807")
	}
	c := l.newCluster([]string{combined}, settings...)
	m := c.machines[0]
	m.disk.SetCapacity(volume)
	l.start(m)
	c.createTopic("bulk", c.machines)
	c.createPartitions(topic, idlePartitions, c.machines)
	c.write(topic)
	for p := int32(1); p < idlePartitions; p++ {
		c.await("a record is acknowledged", func() error {
			_, err := c.produce(m.host, model.TopicPartition{Topic: topic, Partition: p}, "value")
			return err
		})
	}
	for err := error(nil); !errors.Is(err, kerr.KafkaStorageError); {
		l.must("fill the disk", err)
		err = c.tryWrite(m.host, "bulk", 20<<10+l.rng.IntN(20<<10))
	}
	_ = l.tryStop(m) // it reports the logs that the next start must recover
	m.disk = m.disk.CrashClone(0, 0)
	files := l.contents(m.disk, logDir)
	for p := range idlePartitions {
		if files[fmt.Sprintf("%s/%s-%d/%020d.log", logDir, topic, p, 0)] == "" {
			l.fail("the stop has not synced the record of %s-%d", topic, p)
		}
	}
	l.must("start on the full disk", l.tryStart(30*time.Second, m))
	c.verifyRecords()
	c.promises.giveUp("bulk", 0)
	l.must("delete a topic", c.administer(m.host, func(ctx context.Context, a *admin.Client) error {
		_, err := a.Kadm.DeleteTopic(ctx, "bulk")
		return err
	}))
	c.write(topic)
}

// fileLimit gives a node more segments than it may open files. Idle files must leave half of the descriptors free, and give up more
// when connections or other files need them.
func (l *lab) fileLimit() {
	const limit = 160
	c := l.newCluster([]string{combined})
	m, descriptors := c.machines[0], &descriptors{limit: limit}
	m.adapt = descriptors.impose
	l.start(m)
	c.createTopic(topic, c.machines, "internal.segment.bytes=200")
	addSegments := func(count int) {
		for range count {
			l.must("write a segment", c.tryWrite(m.host, topic, 100))
		}
		_, err := c.read(topic)
		l.must("read all segments", err)
	}
	addSegments(limit + l.rng.IntN(20))
	if n := descriptors.refused.Load(); n > 0 {
		l.fail("the files of the logs alone have hit the limit %d times", n)
	}
	for i := range limit*3/4 + l.rng.IntN(limit/32) {
		link := peer.NewLink(peer.Options{Dial: l.net.Host(clientHost).Dial}, func() (string, error) { return m.host + brokerPort, nil })
		l.later(link.Close)
		ctx, cancel := context.WithTimeout(context.Background(), 40*time.Millisecond) // two round trips
		_, err := link.Do(ctx, &kmsg.MetadataRequest{Version: 9})
		cancel()
		l.must(fmt.Sprint("connection ", i+1), err)
	}
	addSegments(limit / 2)
}
