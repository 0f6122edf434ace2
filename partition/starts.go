package partition

// reconcileStarts returns the log start and the local start that the files of a log give. m and mark may be nil. The first segment
// counts only if nothing else says where the disk begins: otherwise lost segments would pass for retention, and the other replicas
// would delete their copies (partition.P10). It never counts in a tiered topic, where the tier would be deleted too.
func reconcileStarts(checkpoint, firstSegment int64, m *manifest, log *localLog, tiered bool) (logStart, local int64) {
	mark, hasMark := log.tierMark()
	local = max(0, checkpoint)
	if m != nil {
		local = max(local, m.Start) // the checkpoint may be lost or old
	}
	stated := m != nil || hasMark || tiered // mutant: ignore-lost-start
	if !stated {
		local = max(local, firstSegment)
	}
	if !hasMark || local > mark.LocalStart {
		return local, local
	}
	return max(mark.LogStart, checkpoint), mark.LocalStart
}

// DeletedBelow returns the last log start that retention, DeleteRecords or the leader has set, or 0 if none is known. The manifest
// stores it before segments are dropped. So after a crash it tells deleted segments from lost ones, even if the owner's checkpoint of
// the log start is older.
func (p *Partition) DeletedBelow() int64 { return p.manifest.deletedBelow() }
