package apps

import (
	"cmp"
	"fmt"
	"time"
)

// usualPace is the time between two records of an application.
const usualPace = 200 * time.Millisecond

// Application describes one client and its work. The package's comment lists the kinds.
type Application struct {
	Library, Kind, Name string
	// Topic is what it writes or reads.
	Topic string
	// Group is set for a member of a group.
	Group string
	// Zone is its client.rack, if it has one.
	Zone string
	// Bootstrap and Pace are those of the run unless they are set.
	Bootstrap string
	Pace      time.Duration
}

// Writer returns an application that writes to the topic of its name.
func (l Library) Writer(kind, name string) Application {
	name = l.Name + "-" + name
	return Application{Library: l.Name, Kind: kind, Name: name, Topic: name}
}

// Member returns an application that reads a topic, alone in the group of its name.
func (l Library) Member(kind, name, topic string) Application {
	a := l.other(kind, name, topic)
	a.Group = a.Name
	return a
}

func (l Library) other(kind, name, topic string) Application {
	return Application{Library: l.Name, Kind: kind, Name: l.Name + "-" + name, Topic: topic}
}

func (a Application) isWriter() bool { return a.Topic == a.Name }

// line returns the application as the programs in the folder clients read it.
func (a Application) line() string {
	return fmt.Sprintln(a.Kind, a.Name, a.Topic, cmp.Or(a.Group, "-"), cmp.Or(a.Zone, "-"), a.Bootstrap, a.Pace.Milliseconds())
}
