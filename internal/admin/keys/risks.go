package keys

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/protocol/record"
)

// The search for a record without a key ends after keylessTime or keylessBytes.
const (
	keylessTime  = 3 * time.Second
	keylessBytes = 256 << 20
)

const policyKey = "cleanup.policy"

// MayHaveRisks reports whether Risks has to ask the cluster.
func MayHaveRisks(partitions int32, changes []admin.ConfigChange) bool {
	return partitions > 0 || slices.ContainsFunc(changes, func(c admin.ConfigChange) bool { return c.Name == policyKey })
}

// Risks returns a sentence for each way in which a change would make the topic keep deleted keys or lose records. partitions is
// the new number, or 0. It returns nothing if the topic's configs cannot be read, because the change does not need that permission.
func (t *Topic) Risks(ctx context.Context, partitions int32, changes []admin.ConfigChange) (risks []string) {
	if !MayHaveRisks(partitions, changes) {
		return nil
	}
	entries, _ := t.Client.Config(ctx, kmsg.ConfigResourceTypeTopic, t.Name, policyKey)
	i := slices.IndexFunc(entries, func(e admin.ConfigEntry) bool { return e.Name == policyKey })
	if i < 0 || !compactsAfter(&entries[i], changes) {
		return nil
	}
	if partitions > 0 && t.growsWithRecords(ctx, partitions) {
		risks = append(risks, fmt.Sprintf("topic %s is compacted, and more partitions send most keys to another one: their old values "+
			"stay for good, and tombstones no longer delete them; produce the records again to a new topic instead", t.Name))
	}
	if !compacts(entries[i].Value) {
		if finding := t.findKeyless(ctx); finding != "" {
			risks = append(risks, fmt.Sprintf("topic %s %s: compaction deletes such records, and producers that send them will fail",
				t.Name, finding))
		}
	}
	return risks
}

func compacts(policy *string) bool { return policy != nil && strings.Contains(*policy, "compact") }

func compactsAfter(policy *admin.ConfigEntry, changes []admin.ConfigChange) bool {
	after := compacts(policy.Value)
	for _, c := range changes {
		if c.Name != policyKey {
			continue
		}
		switch c.Op {
		case kmsg.IncrementalAlterConfigOpSet:
			after = compacts(c.Value)
		case kmsg.IncrementalAlterConfigOpAppend:
			after = after || compacts(c.Value)
		case kmsg.IncrementalAlterConfigOpSubtract:
			after = after && !compacts(c.Value)
		default:
			i := slices.IndexFunc(policy.Synonyms, func(s admin.ConfigSynonym) bool { return s.Source != kmsg.ConfigSourceDynamicTopicConfig })
			after = i >= 0 && compacts(policy.Synonyms[i].Value)
		}
	}
	return after
}

// growsWithRecords assumes that a partition has records if its leader does not say.
func (t *Topic) growsWithRecords(ctx context.Context, partitions int32) bool {
	ctx, cancel := context.WithTimeout(ctx, keylessTime)
	defer cancel()
	starts, ends, err := admin.OffsetRanges(ctx, t.Client.Kadm, []string{t.Name})
	for p, end := range ends[t.Name] {
		if end.Err != nil || end.Offset > admin.OffsetOf(starts, t.Name, p) {
			return int(partitions) > len(ends[t.Name])
		}
	}
	return err != nil
}

// findKeyless returns the rest of a sentence about the topic, or "" if all its records have keys.
func (t *Topic) findKeyless(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, keylessTime)
	defer cancel()
	found, checked, bytes := "", 0, 0
	_, gaps, err := t.scanAll(ctx, func(p int32, r *record.Record) error {
		if r.Key == nil && found == "" {
			found = fmt.Sprintf("has records without a key, such as offset %d of partition %d", r.Offset, p)
		}
		if checked, bytes = checked+1, bytes+len(r.Encoded()); found != "" || bytes > keylessBytes {
			return errors.New("enough was read")
		}
		return nil
	})
	switch {
	case found != "" || err == nil && len(gaps) == 0:
		return found
	case checked == 0:
		return "could not be read, and may have records without a key"
	}
	return fmt.Sprintf("may have records without a key beyond the %d that were checked", checked)
}
