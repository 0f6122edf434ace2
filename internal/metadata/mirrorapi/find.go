package mirrorapi

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Refuse returns an error about what the operator has asked for. Asking again does not help.
func Refuse(format string, args ...any) error {
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), kerr.InvalidRequest)
}

// Find returns the mirror of a name.
func Find(img *metadata.Image, name string) (*metadata.Mirror, error) {
	if m := img.Mirror(name); m != nil {
		return m, nil
	}
	return nil, Refuse("there is no mirror %.250q; 'kbroker mirror list' shows the mirrors", name)
}

// FindTopics returns the named topics of a mirror in order, or all of them if there is no name.
func FindTopics(img *metadata.Image, m *metadata.Mirror, names []string) (topics []*metadata.Topic, err error) {
	if len(names) == 0 {
		return img.TopicsOfMirror(m), nil
	}
	for _, name := range slices.Compact(lists.Sorted(names)) {
		t := img.Topic(name)
		if !m.Has(t) {
			return nil, NoSuchTopic(m.Name, name)
		}
		topics = append(topics, t)
	}
	return topics, nil
}

// NoSuchTopic is the error about a name that is not one of a mirror's topics.
func NoSuchTopic(mirror, topic string) error {
	return Refuse("mirror %s has no topic %.250q; 'kbroker mirror describe %[1]s' shows its topics", mirror, topic)
}

// CheckBrokerCount refuses a source with more brokers than any real cluster has, because each may cost a connection.
func CheckBrokerCount(n int) error {
	const most = 5000
	if n > most {
		return fmt.Errorf("the source lists %d brokers, and a mirror allows %d", n, most)
	}
	return nil
}
