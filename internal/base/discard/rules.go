package discard

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/kbroker/kbroker/config"
)

// The topic configs that decide what is discarded, besides those of tiered storage.
const (
	PolicyKey          = "cleanup.policy"
	RetentionTimeKey   = "retention.ms"
	RetentionBytesKey  = "retention.bytes"
	CompactionLagKey   = "min.compaction.lag.ms"
	DeleteRetentionKey = "delete.retention.ms"
	HoldKey            = "compaction.coordination.groups"
	HoldTimeoutKey     = "compaction.coordination.group.timeout.ms"
	UncleanKey         = "unclean.leader.election.enable"
)

// Keys lists every config that the rules read.
var Keys = []string{
	PolicyKey, RetentionTimeKey, RetentionBytesKey, CompactionLagKey, DeleteRetentionKey, HoldKey, HoldTimeoutKey, UncleanKey,
	config.TopicTierKey, config.LeaveKey,
}

// WorstDefaults stand in for defaults that the user may not read, so that removing an override counts as a loss if it can be one.
var WorstDefaults = map[string]string{
	PolicyKey: "compact,delete", RetentionTimeKey: "0", RetentionBytesKey: "0", CompactionLagKey: "0", DeleteRetentionKey: "0",
	HoldKey: "", HoldTimeoutKey: "0", UncleanKey: "true",
}

// Loss names the records that a change can discard. Its text follows the word "discards".
type Loss string

// The kinds of Loss.
const (
	None              Loss = ""
	ByCompaction      Loss = "all but the newest record of each key, and records without a key"
	ByRetention       Loss = "the records beyond retention.ms or retention.bytes, even the newest of a key"
	ByLowerLimit      Loss = "the records beyond the new limit"
	OverwrittenValues Loss = "overwritten values that the topic still keeps"
	UnreadTombstones  Loss = "tombstones that consumers may not have read"
	TieredRecords     Loss = "the records that only tiered storage has (kbroker tier leave keeps them)"
	ByUncleanElection Loss = "committed records whenever a replica that is out of sync becomes the leader"
)

// LossOf says which records the change of one config can discard. before and after have the topic's effective configs.
//
// It goes by the configs alone, so that a dry run still holds when the topic has grown. For example, lowering retention.ms from seven
// days to one is a loss even if no record is a day old yet. With cleanup.policy=compact it is none, because retention does not apply.
func LossOf(key string, before, after map[string]string) Loss {
	deletes := Deletes(after)
	compacts := Compacts(after)
	lowered := LimitOf(after[key]) < LimitOf(before[key])
	hasRetention := min(LimitOf(after[RetentionTimeKey]), LimitOf(after[RetentionBytesKey])) < NoLimit
	switch {
	case key == PolicyKey && compacts && !Compacts(before):
		return ByCompaction
	case key == PolicyKey && deletes && !hasPolicy(before, "delete") && hasRetention:
		return ByRetention
	case (key == RetentionTimeKey || key == RetentionBytesKey) && deletes && lowered:
		return ByLowerLimit
	case key == CompactionLagKey && compacts && lowered:
		return OverwrittenValues
	case key == DeleteRetentionKey && compacts && lowered,
		key == HoldTimeoutKey && compacts && lowered && before[HoldKey] != "",
		key == HoldKey && compacts && releasesGroups(before[key], after[key]):
		return UnreadTombstones
	case key == config.TopicTierKey && config.AsksForTier(before) && !config.AsksForTier(after),
		key == config.LeaveKey && config.AsksForTier(before) && config.LeaveOf(after) == config.LeaveByDiscard:
		return TieredRecords
	case key == UncleanKey && isTrue(after[key]) && !isTrue(before[key]):
		return ByUncleanElection
	}
	return None
}

// LosingKeys returns the configs whose change can discard records, in the order of Keys.
func LosingKeys(before, after map[string]string) []string {
	return slices.DeleteFunc(slices.Clone(Keys), func(key string) bool { return LossOf(key, before, after) == None })
}

// Compacts reports whether a topic with these effective configs is compacted.
func Compacts(configs map[string]string) bool { return hasPolicy(configs, "compact") }

// Deletes reports whether retention applies to a topic with these effective configs.
func Deletes(configs map[string]string) bool { return hasPolicy(configs, "delete") }

func hasPolicy(configs map[string]string, policy string) bool {
	return slices.Contains(SplitList(strings.ToLower(configs[PolicyKey])), policy)
}

// releasesGroups reports whether a group can match the old patterns but not the new ones. Replacing app-1 with app-* releases none.
func releasesGroups(before, after string) bool {
	kept := SplitList(after)
	return before != after && slices.ContainsFunc(SplitList(before), func(old string) bool {
		return !slices.ContainsFunc(kept, func(pattern string) bool {
			prefix, isPrefix := strings.CutSuffix(pattern, "*")
			return pattern == old || (isPrefix && strings.HasPrefix(old, prefix))
		})
	})
}

// NoLimit is greater than every other result of LimitOf.
const NoLimit int64 = math.MaxInt64

// LimitOf takes a negative or unknown value for NoLimit.
func LimitOf(text string) int64 {
	if n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64); err == nil && n >= 0 {
		return n
	}
	return NoLimit
}

func isTrue(text string) bool {
	on, err := config.ParseBool(text)
	return err == nil && on
}

// SplitList splits a config value as Kafka does.
func SplitList(text string) (elements []string) {
	if strings.TrimSpace(text) == "" {
		return nil
	}
	for element := range strings.SplitSeq(text, ",") {
		elements = append(elements, strings.TrimSpace(element))
	}
	return elements
}
