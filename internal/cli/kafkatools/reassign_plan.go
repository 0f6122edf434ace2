package kafkatools

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/lists"
)

// plan is a sorted list of partitions with the replicas that they should get.
type plan []partitionEntry

// anyDir leaves the choice of the log directory to the broker.
const anyDir = "any"

func (p plan) topics() []string {
	return sortedSet(mapped(p, func(e partitionEntry) string { return e.Topic }))
}

func readPlan(path string) (plan, error) {
	file, err := readPartitionsFile(path)
	if err != nil {
		return nil, err
	}
	if len(file.Partitions) == 0 {
		return nil, throw(commandFailed, "Partition reassignment list cannot be empty")
	}
	for _, e := range file.Partitions {
		switch twice := duplicates(e.Replicas); {
		case len(e.Replicas) == 0:
			return nil, throw(commandFailed, "Partition replica list cannot be empty")
		case len(twice) > 0:
			return nil, throw(commandFailed, "Partition replica lists may not contain duplicate entries: %s contains multiple entries for %s", e.key(), joined(twice, ","))
		case e.LogDirs != nil && len(e.LogDirs) != len(e.Replicas):
			return nil, throw(commandFailed, "Size of replicas list [%s] is different from size of log dirs list [%s] for partition %s",
				joined(e.Replicas, ", "), joined(e.LogDirs, ", "), e.key())
		}
	}
	return file.Partitions, nil
}

func formatPlan(partitions []topicPartition, replicas map[topicPartition][]int32, dirs map[replica]string) string {
	return compactJSON(partitionsFile{Version: 1, Partitions: mapped(partitions, func(tp topicPartition) partitionEntry {
		return partitionEntry{
			Topic: tp.Topic, Partition: &tp.Partition, Replicas: replicas[tp],
			LogDirs: mapped(replicas[tp], func(id int32) string { return cmp.Or(dirs[replica{tp, id}], anyDir) }),
		}
	})})
}

func generatePlan(s *session, _ plan) error {
	file, err := readPartitionsFile(s.value("topics-to-move-json-file"))
	if err != nil {
		return err
	}
	topics := plan(file.Topics).topics()
	l, err := fetchLayout(s, topics)
	if err != nil {
		return err
	}
	for _, topic := range topics {
		if l.replicas[partitionOf(topic, 0)] == nil {
			return explained(kerr.UnknownTopicOrPartition, "Topic "+topic+" not found.")
		}
	}
	racks, err := chosenRacks(s, l)
	if err != nil {
		return err
	}
	partitions, proposed, next := sortedPartitions(l.replicas), map[topicPartition][]int32{}, spreadReplicas(racks)
	for _, tp := range partitions {
		factor := len(lists.Without(l.replicas[tp], l.moving[tp].Adding))
		if factor > len(racks) {
			return throw(classOf(kerr.InvalidReplicationFactor), "Replication factor: %d larger than available brokers: %d.",
				factor, len(racks))
		}
		proposed[tp] = next(factor)
	}
	s.printf("Current partition replica assignment\n%s\n", formatPlan(partitions, l.replicas, l.dirs))
	s.printf("Proposed partition reassignment configuration\n%s", formatPlan(partitions, proposed, nil))
	return nil
}

// chosenRacks returns the rack of each broker of --broker-list.
func chosenRacks(s *session, l *layout) (map[int32]string, error) {
	ids, err := parseIDs(s.value("broker-list"), ",")
	if twice := duplicates(ids); len(twice) > 0 {
		return nil, throw(commandFailed, "Broker list contains duplicate entries: [%s]", joined(twice, ", "))
	}
	racks := map[int32]string{}
	for _, id := range ids {
		i := slices.Index(l.live, id)
		if i < 0 {
			return nil, throw(commandFailed, "Unknown broker id %d", id)
		}
		racks[id] = valueOr(l.brokers[i].Rack, "")
		if s.has("disable-rack-aware") {
			racks[id] = ""
		}
		if (racks[id] == "") != (racks[ids[0]] == "") {
			return nil, throw(operationFailed, "Not all brokers have rack information. --disable-rack-aware makes a plan without it.")
		}
	}
	return racks, err
}

// spreadReplicas returns a function that places one partition after the other. The brokers lead in turn. A follower goes to
// the rack with the fewest replicas of the partition, and there to the broker that follows least. Ties go to the next broker
// after the leader, at a distance that changes each round, so the same brokers are not always paired.
func spreadReplicas(racks map[int32]string) func(factor int) []int32 {
	ids, follows, placed := lists.SortedKeys(racks), map[int32]int{}, 0
	return func(factor int) []int32 {
		leader, shift := placed%len(ids), placed/len(ids)%max(1, len(ids)-1)
		placed++
		others := slices.Concat(ids[leader+1:], ids[:leader])
		others = slices.Concat(others[shift:], others[:shift])
		replicas, inRack := []int32{ids[leader]}, map[string]int{racks[ids[leader]]: 1}
		for len(replicas) < factor {
			id := slices.MinFunc(lists.Without(others, replicas), func(a, b int32) int {
				return cmp.Or(inRack[racks[a]]-inRack[racks[b]], follows[a]-follows[b])
			})
			replicas = append(replicas, id)
			inRack[racks[id]]++
			follows[id]++
		}
		return replicas
	}
}
