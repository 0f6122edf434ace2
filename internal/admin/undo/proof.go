package undo

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/base/discard"
	"github.com/kbroker/kbroker/internal/base/lists"
)

// topicConfigs has the values that say how a topic loses records.
type topicConfigs map[string]string

func readConfigs(ctx context.Context, t *keys.Topic) (topicConfigs, error) {
	ctx, cancel := context.WithTimeout(ctx, t.Patience)
	defer cancel()
	entries, err := t.Client.Config(ctx, kmsg.ConfigResourceTypeTopic, t.Name)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return nil, admin.Refused("topic "+t.Name, kerr.TopicAuthorizationFailed, "an undo needs the permissions DESCRIBE_CONFIGS, READ and WRITE")
	}
	configs := admin.ConfigValues(entries)
	if err == nil && !discard.Compacts(configs) {
		err = fmt.Errorf("topic %s has %s, so a new record would not replace a bad one; only a compacted topic can be undone",
			t.Name, discard.Describe(discard.PolicyKey, configs))
	}
	return configs, err
}

// guarantees is what the configs promise about a period.
type guarantees struct {
	// lagCovers is set if no write of the period may be compacted yet, and tombstonesStay if none of its tombstones may be removed.
	lagCovers, tombstonesStay bool
	hasRetention, tiered      bool
}

// at takes the time since the period began.
func (c topicConfigs) at(age time.Duration) guarantees {
	covers := func(key string) bool { return c[key] != "" && age.Milliseconds() < discard.LimitOf(c[key]) }
	return guarantees{lagCovers: covers(discard.CompactionLagKey), tombstonesStay: covers(discard.DeleteRetentionKey),
		hasRetention: discard.Deletes(c), tiered: config.AsksForTier(c)}
}

// doubt is a reason why an undo could be wrong.
type doubt uint8

const (
	certain doubt = iota
	compacted
	lagUnproven
	expired
	disordered
	vanished
)

// doubtAbout judges the earlier state of a key. The package comment has the reasons.
func (g guarantees) doubtAbout(k *keyHistory, log *logShape) doubt {
	lagHolds := g.lagCovers && !log.gapBehindPeriod
	switch {
	case !k.endsInPeriod():
		return certain
	case k.disordered:
		return disordered
	case k.hasEarlier && (k.first.gapEnd <= k.earlier.offset || !g.tiered || lagHolds):
		return certain
	case k.hasEarlier:
		return compacted
	case k.first.gapEnd == 0:
		return certain
	case g.hasRetention && log.start > 0:
		return expired
	case !lagHolds || g.mayHaveLostKeys(log): // The key's first write may have been a tombstone that is gone.
		return compacted
	case log.firstOverwrite > k.first.offset:
		return lagUnproven
	}
	return certain
}

// mayHaveLostKeys reports whether a key that was written in the period may have no record left.
func (g guarantees) mayHaveLostKeys(log *logShape) bool {
	return (log.gapAtPeriod && !g.tombstonesStay) || (g.hasRetention && log.start > 0 && log.startsLate)
}

// doubts counts the keys of each doubt by partition.
type doubts map[doubt]map[int32]int

func (d doubts) add(kind doubt, partition int32) {
	if d[kind] == nil {
		d[kind] = map[int32]int{}
	}
	d[kind][partition]++
}

// doubtTexts take the number of keys and the partitions.
var doubtTexts = map[doubt]string{
	compacted: "compaction may have removed the earlier value of %s in %s; min.compaction.lag.ms keeps such history if it is set beforehand",
	lagUnproven: "no earlier value is left of %s in %s; that means a new key unless min.compaction.lag.ms was raised after the period began, " +
		"which the log does not show",
	expired:    "retention may have removed the earlier value of %s in %s; cleanup.policy=compact without delete keeps such history",
	disordered: "the timestamps of %s in %s are out of order; choose a longer period, and prevent this with message.timestamp.type=LogAppendTime",
	vanished: "writes of the period may be gone from %[2]s, so keys that it has deleted cannot be found; " +
		"min.compaction.lag.ms and retention.ms keep such history if they are set beforehand",
}

func (d doubts) explain(topic string) []string {
	texts := []string{}
	for _, kind := range lists.SortedKeys(d) {
		var names []string
		count := 0
		for _, p := range lists.SortedKeys(d[kind]) {
			names, count = append(names, admin.PartitionName(topic, p)), count+d[kind][p]
		}
		some := fmt.Sprint(count, " keys")
		if count == 1 {
			some = "1 key"
		}
		texts = append(texts, fmt.Sprintf(doubtTexts[kind], some, admin.AbridgePartitions(names)))
	}
	return texts
}
