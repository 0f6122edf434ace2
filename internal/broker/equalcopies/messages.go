package equalcopies

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/erasedapi"
)

func unavailable(cause error) *erasedapi.Equality {
	return &erasedapi.Equality{
		Outcome: erasedapi.Unavailable,
		Cause:   "an earlier compaction may have left the copies with different records, and they cannot be compared now: " + cause.Error(),
		Remedy:  "try again when kbroker health finds no problem, or move that replica to another broker",
	}
}

func unfinished(cause string) *erasedapi.Equality {
	return &erasedapi.Equality{Outcome: erasedapi.Unfinished, Cause: cause, Remedy: "try again in a moment"}
}

func policyIsChanging() *erasedapi.Equality {
	return unfinished("a change of cleanup.policy has not reached all replicas yet")
}

// different describes an offset that only one copy of a pair has.
func different(t *metadata.Topic, partition int32, p pair, offset, bound int64) *erasedapi.Equality {
	e := &erasedapi.Equality{Outcome: erasedapi.Different, Cause: fmt.Sprintf(
		"compaction has left %s and %s with different records, first at offset %d, so a search could miss a value and an erasure could "+
			"bring an older one back", p.a, p.b, offset)}
	switch {
	case p.a.Compacts:
		e.Remedy = fmt.Sprintf("run 'kbroker compaction run %s --wait --keep-tombstones', and try again", t.Name)
		return e
	case p.a.Tier || p.b.Tier:
		e.Remedy = fmt.Sprintf("lower local.retention.ms until only the tier has the offsets below %d", bound)
	default:
		replicas := t.Partitions[partition].Replicas
		leaderFirst := append([]int32{p.a.Broker}, lists.Without(replicas, []int32{p.a.Broker})...)
		e.Remedy = fmt.Sprintf("to let %s copy the leader's log, run '%s' and then '%s'", p.b,
			reassignment(t.Name, partition, lists.Without(leaderFirst, []int32{p.b.Broker})), reassignment(t.Name, partition, replicas))
	}
	// A topic of events may have been compacted by mistake. Compacting it again would destroy the history that it has kept since.
	e.Remedy += "; or, if the topic may lose all but the newest record of every key, set cleanup.policy=compact and use 'kbroker key erase'"
	e.Remedy += fmt.Sprintf("; records from offset %d on can be erased with --offset", bound)
	return e
}

func reassignment(topic string, partition int32, brokers []int32) string {
	ids := make([]string, len(brokers))
	for i, id := range brokers {
		ids[i] = strconv.Itoa(int(id))
	}
	return fmt.Sprintf("kbroker reassign start %s:%d=%s", topic, partition, strings.Join(ids, ","))
}
