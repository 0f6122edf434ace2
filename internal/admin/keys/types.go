package keys

import "github.com/kbroker/kbroker/internal/admin/keyview"

// severalTypes notices a value that matches keys of different types in one topic. Connect's types only warn, because their names
// change with that of the table.
func severalTypes(matches []*Match) (doubts []Doubt) {
	type group struct {
		value     int
		isConnect bool
	}
	first := map[group]*Match{}
	for _, m := range matches {
		for _, value := range m.selectedBy {
			g := group{value, m.Key.HasEnvelope()}
			switch other := first[g]; {
			case m.Key.Type == "" || m.Values == 0:
			case other == nil:
				first[g] = m
			case other.Key.Type != m.Key.Type:
				doubts = []Doubt{{Kind: DoubtTypes, Effect: Warns, Message: "keys of different types match", Examples: []keyview.View{other.Key, m.Key}}}
				if !g.isConnect {
					doubts[0].Effect = Refuses
					return doubts
				}
			}
		}
	}
	return doubts
}

func (r *Request) sharedIDEffect() Effect {
	if r.UserChoosesTopics {
		return Warns
	}
	return Refuses
}

// sharedIDs returns a doubt for each topic in which a value is the whole key of one thing, while in another topic it is that of
// another. Order 1004 is not customer 1004, and erasing it cannot be undone.
func sharedIDs(topics []*TopicFindings, effect Effect) map[string][]Doubt {
	type use struct{ identity, topic string }
	first, shared, doubts := map[int]use{}, map[int]bool{}, map[string][]Doubt{}
	each := func(visit func(f *TopicFindings, m *Match, value int)) {
		for _, f := range topics {
			for _, m := range f.Matches {
				for _, value := range m.selectedBy {
					if m.identity != "" {
						visit(f, m, value)
					}
				}
			}
		}
	}
	each(func(f *TopicFindings, m *Match, value int) { // A customer who is already deleted is still not the order.
		if other, seen := first[value]; !seen {
			first[value] = use{m.identity, f.Topic}
		} else if other.identity != m.identity && other.topic != f.Topic {
			shared[value] = true
		}
	})
	each(func(f *TopicFindings, m *Match, value int) {
		if shared[value] && m.Values > 0 && doubts[f.Topic] == nil {
			doubts[f.Topic] = []Doubt{{Kind: DoubtTypes, Effect: effect, Examples: []keyview.View{m.Key},
				Message: "the same id is a whole key in another topic, so it may name something else here, such as another person's order"}}
		}
	})
	return doubts
}
