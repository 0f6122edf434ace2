package undo

// entry is a committed record of a key.
type entry struct {
	offset int64
	// gapEnd is the offset after the last gap below the record, or 0.
	gapEnd             int64
	digest             digest
	phase              phase
	tombstone, erasure bool
}

// keyHistory sums up the records of a key in one partition.
type keyHistory struct {
	partition    int32
	records      int
	secondOffset int64
	// touched is set if the key was written in the period, and reachable if no erasure has followed that.
	touched, reachable bool
	// disordered is set if the timestamps do not tell which record came before the period.
	disordered bool

	// earlier is the last record before the period or the last erasure, if hasEarlier is set. first is the next one in the period.
	earlier, first, last entry
	hasEarlier           bool
	// content is what an undo would write: that of earlier, or else a tombstone.
	content []byte
}

// add takes the records in the order of their offsets.
func (k *keyHistory) add(e entry, content []byte) {
	if k.records++; k.records == 2 {
		k.secondOffset = e.offset
	}
	switch {
	case e.erasure: // undo.U4
		k.earlier, k.hasEarlier, k.content = e, true, append(k.content[:0], content...)
		k.reachable, k.disordered = false, false
	case e.phase == before:
		k.earlier, k.hasEarlier, k.content = e, true, append(k.content[:0], content...)
		k.disordered = k.reachable
	case e.phase == within:
		if !k.reachable {
			k.first, k.reachable = e, true
		}
		if !k.hasEarlier {
			k.content = append(k.content[:0], content...)
		}
		k.disordered = k.disordered || (k.last.phase == after && !k.last.erasure)
	}
	k.touched, k.last = k.touched || e.phase == within, e
}

// endsInPeriod reports whether the key's last write is one to take back.
func (k *keyHistory) endsInPeriod() bool { return k.last.phase == within && !k.last.erasure }

func (k *keyHistory) wasAbsent() bool { return !k.hasEarlier || k.earlier.tombstone }

func (k *keyHistory) hasEarlierState() bool {
	if k.wasAbsent() {
		return k.last.tombstone
	}
	return k.last.digest == k.earlier.digest
}

// hasValueElsewhere reports whether a key ends with a value in another partition than one, once the period is undone.
func hasValueElsewhere(partitions []keyHistory, one int) bool {
	for i := range partitions {
		k := &partitions[i]
		absent := k.last.tombstone
		if k.endsInPeriod() {
			absent = k.wasAbsent()
		}
		if i != one && !absent {
			return true
		}
	}
	return false
}
