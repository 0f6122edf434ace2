package coord

// Repairing lowers the progress before the records from an offset on are replaced by those of another replica, which may have compacted
// less. The limits stay: the other replica has compacted as far as they reach.
func (m *Machine) Repairing(from int64) { m.own = m.own.cut(from) }
