package producer

// entries maps producer ids to their entries. Most partitions have one producer, and the smallest Go map is larger than its entry.
// So one producer is kept outside the map. The zero value is empty.
type entries struct {
	oneID  int64
	one    *entry
	others map[int64]*entry
}

func (m *entries) get(id int64) *entry {
	if m.one != nil && m.oneID == id {
		return m.one
	}
	return m.others[id]
}

// set adds or replaces the entry of an id.
func (m *entries) set(id int64, e *entry) {
	switch {
	case m.one == nil && m.others[id] == nil, m.one != nil && m.oneID == id:
		m.oneID, m.one = id, e
	case m.others == nil:
		m.others = map[int64]*entry{id: e}
	default:
		m.others[id] = e
	}
}

// remove may be called during all.
func (m *entries) remove(id int64) {
	if m.oneID == id {
		m.one = nil
	}
	delete(m.others, id)
}

func (m *entries) len() int {
	if m.one == nil {
		return len(m.others)
	}
	return 1 + len(m.others)
}

// all iterates in no particular order.
func (m *entries) all(yield func(int64, *entry) bool) {
	if m.one != nil && !yield(m.oneID, m.one) {
		return
	}
	for id, e := range m.others {
		if !yield(id, e) {
			return
		}
	}
}
