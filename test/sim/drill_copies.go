package sim

import (
	"context"

	"github.com/kbroker/kbroker/internal/broker/registration"
	"github.com/kbroker/kbroker/internal/node/recovery"
)

func copyDrills() []scenario {
	return []scenario{{name: "copied-disk", script: (*drill).copiedDisk, nodes: largeCluster}}
}

// checkIdentity stands in for internal/node, which has a broker at a new address compare its directories with its registration.
// An id has one process here, so no original answers at the old address.
func (l *life) checkIdentity(ctx context.Context, info registration.Info) (admitted bool, err error) {
	for current := l.w.image.Offset(); l.control.quorum.Image().Offset() < current; {
		if !l.Sleep(ctx, 5*grain, nil) {
			return false, nil
		}
	}
	disk := &recovery.Disk{FS: l.node.data, Dirs: l.data.dirs}
	id, registered := disk.ReadIdentity(), l.control.quorum.Image().Broker(l.node.id)
	if old, _ := registered.Listener(info.Listeners[0].Name); old.Host != l.node.address && disk.Superseded(id, registered) {
		l.w.note(l.node, "finds that its disk is a copy")
		l.refused = true
		return false, nil
	}
	err = disk.WriteIdentity(id.WithProcess(info.Process, registered))
	return err == nil, err
}

// copiedDisk starts an old copy of a broker's disk at another address while the original, which has records of its own, is
// down. Afterwards the original moves there, which must work.
func (d *drill) copiedDisk() {
	d.createStream(leaderSuffices)
	d.stop(d.a)
	d.a.address = "original"
	d.start(d.a)
	d.settle()
	d.write()
	end := pick(d.world, func() { d.stop(d.a) }, d.a.kill)
	end()
	backup := d.a.data.KillClone()
	d.start(d.a)
	d.settle()
	d.stop(d.b, d.c)
	d.write()
	end()
	original := d.a.data
	d.a.data, d.a.address, d.a.damaged, d.a.sinceLoss = backup, "elsewhere", true, nil
	d.a.restart()
	d.start(d.b, d.c)
	d.await("the copy is refused or there is a leader", func() bool { return d.a.life.refused || d.unhealedPartition() == "" })
	d.a.kill()
	d.a.data = original
}
