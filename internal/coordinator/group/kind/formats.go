package kind

// ValueVersions are the versions in which the values of offsets and classic groups are written.
type ValueVersions struct{ Offset, Group int16 }

// LatestVersions are the versions that Kafka 4.4 writes.
var LatestVersions = ValueVersions{Offset: 4, Group: groupWithStaticMembers}

// The versions of a classic group's value that added a field.
const (
	groupWithStateTime     int16 = 2
	groupWithStaticMembers int16 = 3
)

// ValueVersions returns the versions that offsets.topic.format.version selects. Monitors that read the offsets topic skip
// versions that are newer than they are.
func (e *Env) ValueVersions() ValueVersions {
	switch e.Config().Offsets.FormatVersion {
	case "2.0":
		return ValueVersions{Offset: 1, Group: 1}
	case "2.1":
		return ValueVersions{Offset: 3, Group: groupWithStateTime}
	case "2.3":
		return ValueVersions{Offset: 3, Group: groupWithStaticMembers}
	}
	return LatestVersions
}

// lowestVersion returns the lowest version of the value that loses nothing that the next coordinator needs.
func (g *ClassicGroup) lowestVersion() int16 {
	if len(g.Members) == 0 {
		return groupWithStateTime // without the time, the group's offsets would expire early
	}
	for i := range g.Members {
		if g.Members[i].InstanceID != nil {
			return groupWithStaticMembers
		}
	}
	return 0
}
