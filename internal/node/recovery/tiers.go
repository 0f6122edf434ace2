package recovery

import (
	"cmp"
	"slices"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/protocol/private"
)

// tierOfLog returns the id of the tier that has a part of the log in dir, or zero.
func tierOfLog(fsys vfs.FS, dir string) (model.UUID, error) {
	names, err := vfs.ReadNames(fsys, dir)
	for _, name := range names {
		if mark, ok := seglog.ParseTierMark(name); ok {
			return mark.Tier, nil
		}
	}
	return model.UUID{}, err
}

// tierRecords gives topics the tiers that only their logs show. A replica would otherwise take the old metadata to mean
// that its tier was turned off, and give up all records that are not on its disk.
func (s *seeder) tierRecords() (records []metadata.Record) {
	topics := map[string]*metadata.Topic{}
	for t := range s.Old.AllTopics() {
		topics[t.Name] = t
	}
	for name, l := range s.adopted {
		topics[name] = &metadata.Topic{Name: name, ID: l.TopicID}
	}
	for _, name := range lists.SortedKeys(topics) {
		t := topics[name]
		if tier := s.unrecordedTier(t); !tier.IsZero() {
			resource := metadata.ConfigResource{Type: metadata.ResourceTopic, Name: name}
			records = append(records, &metadata.TopicTierRecord{TopicID: t.ID, TierID: tier},
				&metadata.ConfigRecord{Resource: resource, Key: config.TopicTierKey, Value: new("true")})
		}
	}
	return records
}

// unrecordedTier returns the tier that a topic's logs belong to, unless the old image has it or has given it up.
func (s *seeder) unrecordedTier(t *metadata.Topic) (tier model.UUID) {
	partitions := s.logs[t.ID]
	for _, index := range lists.SortedKeys(partitions) {
		for _, l := range partitions[index] {
			deletion := s.Old.TierDeletion(l.TierID)
			switch {
			case l.TierID.IsZero():
			case l.TierID == t.TierID:
				return model.UUID{}
			case deletion != nil && deletion.Phase != metadata.TierKept:
			case deletion != nil && deletion.TopicID == t.ID && t.EverTiered: // the topic has left it
			case l.TierID == t.ID && t.EverTiered: // the topic's first tier, which was turned off
			case tier.IsZero() || tier == t.ID: // a later tier has another id than its topic
				tier = l.TierID
			}
		}
	}
	return tier
}

func (s *seeder) hasStore() bool {
	return !s.Old.TierStore().Owner.IsZero() || len(s.tierRecords()) > 0
}

// storeRecords makes the cluster a copy that only reads the store, because the original may still run. It gets an owner id of its
// own, so that a takeover fences the original.
func (s *seeder) storeRecords() []metadata.Record {
	if !s.hasStore() {
		return nil
	}
	old := s.Old.TierStore()
	origin := old.Owner
	if old.Access != metadata.TierOwned {
		origin = old.Origin
	}
	return []metadata.Record{
		&metadata.TierStoreRecord{Store: metadata.TierStore{Owner: model.NewUUID(), Location: old.Location}},
		&metadata.TierAccessRecord{Access: metadata.TierReadOnly, Origin: origin},
	}
}

// store names the store that the contents depend on, or returns an empty string.
func (c *Contents) store() string {
	known := c.Image.TierStore()
	if known.Owner.IsZero() && !slices.ContainsFunc(c.Logs, func(l private.RecoveryLog) bool { return !l.TierID.IsZero() }) {
		return ""
	}
	return cmp.Or(known.Location, "remote.log.storage.url")
}
