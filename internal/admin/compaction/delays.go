package compaction

import (
	"fmt"
	"strings"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
)

// Delays returns the sentences with which compaction describe and the console begin: what waits for whom. There is at least one.
func Delays(partitions []Partition, missing admin.PartitionErrors) (sentences []string) {
	var unasked []string
	for _, reason := range lists.SortedKeys(missing) {
		unasked = append(unasked, missing[reason]...)
	}
	if len(unasked) > 0 {
		sentences = append(sentences, fmt.Sprintf("It is not known whether tombstones wait in %s, for which no leader could be asked.",
			admin.AbridgePartitions(unasked)))
	}
	for _, w := range SumWaits(partitions) {
		sentences = append(sentences, describeReplicaWait(w))
	}
	namesByDelay := map[string][]string{}
	for _, p := range partitions {
		for _, delay := range otherDelays(p) {
			namesByDelay[delay] = append(namesByDelay[delay], admin.PartitionName(p.Topic, p.Partition))
		}
	}
	for _, delay := range lists.SortedKeys(namesByDelay) {
		sentences = append(sentences, fmt.Sprintf("The removal of tombstones in %s %s", admin.AbridgePartitions(namesByDelay[delay]), delay))
	}
	if len(sentences) == 0 {
		return []string{"No broker or group delays the removal of the tombstones that compaction has met so far."}
	}
	return sentences
}

func describeReplicaWait(w ReplicaWait) string {
	var kept []string
	if w.Tombstones > 0 {
		kept = append(kept, plural(w.Tombstones, "tombstone"))
	}
	if w.Markers > 0 {
		kept = append(kept, plural(w.Markers, "marker"))
	}
	verb := "wait"
	if w.Tombstones+w.Markers == 1 {
		verb = "waits"
	}
	return fmt.Sprintf("%s %s for broker %d, which is %s.", strings.Join(kept, " and "), verb, w.Broker, w.State)
}

// otherDelays returns the end of a sentence for each delay that the partition's Waits do not count.
func otherDelays(p Partition) (delays []string) {
	if p.Obstacle != "" {
		delays = append(delays, "waits for an answer: "+p.Obstacle)
	} else if p.WaitsForGroup() {
		delays = append(delays, "waits for groups that have not read them.")
	}
	if p.Error != "" {
		delays = append(delays, "waits for a pass that has failed: "+p.Error)
	}
	return delays
}

func plural(n int64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
