package partition

import "github.com/kbroker/kbroker/internal/storage/journal"

// durability gives a broker the state of the log's syncs, and the steps that it shares among many logs: the journal, a flush of the whole
// volume (flush_volume.go), and the advance of the durable point (points_advance.go).
type durability struct {
	*syncState
	p *Partition
}

// Durability is for a broker, which can make appends durable through a journal. Other programs use Flush and RecoveryPoint.
func (p *Partition) Durability() durability { return durability{&p.synced, p} }

// Attach gives the log an ID file, so that the journal can take what is appended after the next Flush.
func (d durability) Attach() error {
	p := d.p
	p.changing.Lock()
	defer p.changing.Unlock()
	if err := p.Err(); err != nil || d.Attached() {
		return err
	}
	if err := d.detach(); err != nil { // This completes one that has failed.
		return err
	}
	p.manifest.ensure()
	id, err := d.createID()
	if err != nil {
		return err
	}
	if err := p.log.syncFolder(); err != nil { // Without the file, a replay would skip the entries.
		return p.log.fail(err)
	}
	d.attachAs(id)
	return nil
}

// Detach makes the log independent of the journal. Unlike Flush, it needs no space.
func (d durability) Detach() error {
	d.p.changing.Lock()
	defer d.p.changing.Unlock()
	if err := d.p.Err(); err != nil {
		return err
	}
	return d.detach()
}

// TailOrBypass returns what the journal must take to make the whole log durable, or the reason why that needs a Flush.
func (d durability) TailOrBypass() (t unsyncedTail, bypass journal.Bypass) {
	t, bypass = d.tail()
	if d.p.log.isOffline() || d.p.manifest.needsFlush() {
		return unsyncedTail{}, journal.Unavailable
	}
	return t, bypass
}

// Tail is TailOrBypass without the reason. ok is false if the log needs a Flush.
func (d durability) Tail() (t unsyncedTail, ok bool) {
	t, bypass := d.TailOrBypass()
	return t, bypass == journal.NoBypass
}
