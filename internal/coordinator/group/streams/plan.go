package streams

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
	"github.com/kbroker/kbroker/internal/metadata"
)

type status = kmsg.StreamsGroupHeartbeatResponseStatus

// The status codes of a heartbeat response.
const (
	staleTopology int8 = iota
	missingSourceTopics
	incorrectlyPartitioned
	// MissingInternalTopics is the status that goes with Answer.Create.
	MissingInternalTopics
	shutdownApplication
	assignmentDelayed
	missingClientTags
)

// maxTasks bounds the tasks of a group. A small topology could otherwise multiply a large topic into gigabytes of them.
const maxTasks = 100_000

func newStatus(code int8, format string, args ...any) *status {
	return &status{StatusCode: code, StatusDetail: fmt.Sprintf(format, args...)}
}

// plan is a topology applied to the topics of one image. It is immutable once it is cached.
type plan struct {
	topology
	source        *topology // the cache key, with topicsVersion
	topicsVersion int64
	topicsHash    int64

	readers  map[string][]*subtopology // by input topic
	inputs   map[string][]string       // by subtopology
	internal map[string]kmsg.TopicInfo // repartition and changelog topics
	// partitions holds the count that each topic has or must have. tasks holds the count of each subtopology.
	partitions, tasks map[string]int32
	// problem is nil if tasks can be assigned (streams.N10).
	problem *status
	create  []kmsg.CreateTopicsRequestTopic
}

func indexTopology(t *topology) *plan {
	p := &plan{topology: modern.Or(t, topology{}), source: t, readers: map[string][]*subtopology{}, inputs: map[string][]string{},
		internal: map[string]kmsg.TopicInfo{}, partitions: map[string]int32{}, tasks: map[string]int32{}}
	for i := range p.Subtopologies {
		s := &p.Subtopologies[i]
		// A repeated topic would repeat all its partitions in each list of endpoints.
		p.inputs[s.SubtopologyID] = withoutRepeats(inputTopics(s))
		for _, name := range p.inputs[s.SubtopologyID] {
			p.readers[name] = append(p.readers[name], s)
		}
		for _, t := range slices.Concat(s.StateChangelogTopics, s.RepartitionSourceTopics) {
			p.internal[t.Topic] = t
		}
	}
	for _, s := range p.Subtopologies {
		for _, name := range s.SourceTopics {
			delete(p.internal, name) // An optimized table uses its source topic as its changelog.
		}
	}
	return p
}

// withoutRepeats keeps the first occurrence of each name. It modifies the list.
func withoutRepeats(names []string) []string {
	seen := map[string]bool{}
	return slices.DeleteFunc(names, func(name string) bool {
		repeated := seen[name]
		seen[name] = true
		return repeated
	})
}

func newPlan(t *topology, img *metadata.Image) *plan {
	p := indexTopology(t)
	p.topicsHash = modern.HashTopics(img, slices.Values(p.topics()))
	existing := func(name string) int32 { return int32(len(modern.Or(img.Topic(name), metadata.Topic{}).Partitions)) }
	if missing := p.sizeInputs(existing); len(missing) > 0 {
		p.problem = newStatus(missingSourceTopics, "Source topics %s are missing.", summarize(missing))
	} else if p.problem = cmp.Or(p.copartition(), p.sizeTasks()); p.problem == nil {
		p.problem = p.checkInternal(existing)
	}
	return p
}

// isFlexible reports whether the coordinator chooses a topic's partition count.
func (p *plan) isFlexible(name string) bool {
	t, internal := p.internal[name]
	return internal && t.NumPartitions <= 0
}

// sizeInputs finds the partition counts of all input topics, and returns the source topics that do not exist. A flexible
// repartition topic gets the largest count upstream of it. Large counts spread first, so each subtopology is visited once.
func (p *plan) sizeInputs(existing func(topic string) int32) (missing []string) {
	fixed := slices.DeleteFunc(lists.SortedKeys(p.readers), p.isFlexible)
	for _, name := range fixed {
		if p.partitions[name] = cmp.Or(p.internal[name].NumPartitions, existing(name)); p.partitions[name] == 0 {
			missing = append(missing, name)
		}
	}
	lists.SortStableFunc(fixed, func(a, b string) int { return cmp.Compare(p.partitions[a], p.partitions[b]) })
	visited := map[*subtopology]bool{}
	for stack := fixed; len(stack) > 0; {
		name := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		for _, s := range p.readers[name] {
			if visited[s] {
				continue
			}
			visited[s] = true
			for _, sink := range s.RepartitionSinkTopics {
				if _, sized := p.partitions[sink]; !sized && p.isFlexible(sink) {
					p.partitions[sink], stack = p.partitions[name], append(stack, sink)
				}
			}
		}
	}
	return missing
}

// copartition gives the topics of each join one partition count: that of the fixed ones, or else the largest.
func (p *plan) copartition() *status {
	for i := range p.Subtopologies {
		for _, g := range p.Subtopologies[i].CopartitionGroups {
			names := copartitioned(&p.Subtopologies[i], g)
			fixed := slices.DeleteFunc(lists.Sorted(names), p.isFlexible)
			count := cmp.Or(p.largest(fixed), p.largest(names))
			if slices.ContainsFunc(fixed, func(name string) bool { return p.partitions[name] != count }) {
				for j, name := range fixed {
					fixed[j] = fmt.Sprint(name, "=", p.partitions[name])
				}
				return newStatus(incorrectlyPartitioned, "Following topics do not have the same number of partitions: [{%s}]", summarize(fixed))
			}
			for _, name := range names {
				p.partitions[name] = count
			}
		}
	}
	return nil
}

func (p *plan) largest(topics []string) (count int32) {
	for _, name := range topics {
		count = max(count, p.partitions[name])
	}
	return count
}

// sizeTasks gives a subtopology one task per partition of its largest input, and its changelogs as many partitions.
func (p *plan) sizeTasks() *status {
	var total int64
	for _, s := range p.Subtopologies {
		count := p.largest(p.inputs[s.SubtopologyID])
		p.tasks[s.SubtopologyID], total = count, total+int64(count)
		for _, t := range s.StateChangelogTopics {
			if p.readers[t.Topic] == nil {
				p.partitions[t.Topic] = max(p.partitions[t.Topic], count)
			}
		}
	}
	if total > maxTasks {
		return newStatus(incorrectlyPartitioned, "The topology has %d tasks, and at most %d are supported.", total, maxTasks)
	}
	return nil
}

// checkInternal compares the internal topics with the cluster, and lists those to create.
func (p *plan) checkInternal(existing func(topic string) int32) *status {
	var missing []string
	for _, name := range lists.SortedKeys(p.internal) {
		if found := existing(name); found == 0 {
			missing = append(missing, name)
		} else if found != p.partitions[name] {
			return newStatus(incorrectlyPartitioned, "Existing topic %s has different number of partitions: expected %d, found %d", name, p.partitions[name], found)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	for _, name := range missing {
		t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: p.partitions[name], ReplicationFactor: cmp.Or(p.internal[name].ReplicationFactor, -1)}
		for _, c := range p.internal[name].Configs {
			t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: c.Key, Value: &c.Value})
		}
		p.create = append(p.create, t)
	}
	return newStatus(MissingInternalTopics, "Internal topics are missing: %s", summarize(missing))
}

// summarize joins the first names of a list, because every heartbeat repeats the text.
func summarize(names []string) string {
	const shown = 10
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}
