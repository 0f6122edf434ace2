package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/erasedapi"
	"github.com/kbroker/kbroker/internal/metadata/protection"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
)

// alterErased answers AlterErased (private).
func (v *view) alterErased(req *private.AlterErasedRequest) decision {
	var records []metadata.Record
	change, err := erasedapi.DecodeChange(req.Operation, req.Arguments)
	if err == nil {
		records, err = v.changeErased(&change)
	}
	resp := &private.AlterErasedResponse{}
	resp.ErrorCode, resp.ErrorMessage = protocol.CodeOf(err), protocol.MessageOf(err)
	return decision{response: resp, records: records, visible: true}
}

func (v *view) changeErased(c *erasedapi.Change) ([]metadata.Record, error) {
	t, err := c.Find(v.img)
	switch {
	case err != nil:
		return nil, err
	case len(c.Ranges) == 0 && c.DropBelow <= 0:
		return nil, v.checkErasable(t)
	case len(c.Ranges) > 0 && c.DropBelow > 0:
		return nil, refuse(kerr.InvalidRequest, "a change cannot both add and drop entries; send two changes")
	case t.Partition(c.Partition) == nil:
		return nil, kerr.UnknownTopicOrPartition
	case t.Partition(c.Partition).LeaderEpoch != c.LeaderEpoch: // The new leader may have other records at these offsets.
		return nil, kerr.NotLeaderForPartition
	}
	id := model.PartitionID{Topic: t.ID, Partition: c.Partition}
	if c.DropBelow > 0 {
		return dropErased(id, t.Erased(c.Partition), c), nil
	}
	ranges, err := c.ValidRanges()
	if err != nil {
		return nil, err
	}
	return v.addErased(t, id, t.Erased(c.Partition).Unlisted(ranges))
}

// addErased accepts a request without new records in any case, because the response to its first attempt may be lost.
func (v *view) addErased(t *metadata.Topic, id model.PartitionID, unlisted []erased.Range) (records []metadata.Record, _ error) {
	if len(unlisted) == 0 {
		return nil, nil
	}
	if err := v.checkErasable(t); err != nil {
		return nil, err
	}
	size := v.img.ErasedBytes()
	for ranges := range slices.Chunk(unlisted, erased.MaxRanges) { // Listed records can split one range into many.
		request := erased.Request{ID: v.newID(), Ranges: ranges}
		size += request.Bytes()
		records = append(records, metadata.NewEraseRecord(id, request))
	}
	if limit := v.cfg.Log.MaxErasedBytes; size > limit {
		return nil, refuse(kerr.PolicyViolation, "the lists of erased records would take %d bytes, and record.erasure.max.bytes allows %d; "+
			"raise that cluster config, or wait until retention has passed older entries", size, limit)
	}
	return records, nil
}

// dropErased raises the floor only as far as the entries that it replaces, and not at all if there are none.
func dropErased(id model.PartitionID, list *erased.List, c *erasedapi.Change) []metadata.Record {
	floor := erased.Floor{Epoch: c.LeaderEpoch}
	for r := range list.Within(0, c.DropBelow-1) {
		floor.Below, floor.Epoch = max(floor.Below, r.Last+1), max(floor.Epoch, r.Epoch)
	}
	if floor.Below <= list.Floor().Below {
		return nil
	}
	return []metadata.Record{&metadata.DropErasedRecord{ID: id, Floor: floor}}
}

// checkErasable names the reasons that no config can remove first, so that nobody enables erasures in vain.
func (v *view) checkErasable(t *metadata.Topic) error {
	configs, err := v.cfg.StoredTopic(v.img.Config(metadata.ResourceTopic, t.Name))
	switch {
	case err != nil:
		return err
	case model.IsInternalTopic(t.Name) || v.isSchemasTopic(t.Name):
		return refuse(kerr.PolicyViolation, "the topic is internal, so its records cannot be erased; delete the group or the schema instead")
	case configs.ErasureForbidden:
		return refuse(kerr.PolicyViolation, "the topic has %s=true, which cannot be undone; its records leave only from the start of "+
			"the log, by retention or 'kbroker topic delete-records'", metadata.ErasureForbiddenKey)
	case configs.CleanupCompact:
		return refuse(kerr.PolicyViolation, "the topic is compacted, so erasing a record could bring back an older value of its key; "+
			"'kbroker compaction run %s --wait --keep-tombstones' removes the values that are overwritten, "+
			"and 'kbroker key erase' deletes a key with its newest one", t.Name)
	case !v.cfg.Log.RecordErasure:
		return refuse(kerr.PolicyViolation, "erasing records is turned off in this cluster; turn it on with "+
			"'kbroker config alter broker default --set record.erasure.enable=true'")
	}
	return nil
}

// checkErasureForbidden keeps record.erasure.forbidden=true for as long as the topic exists.
func (v *view) checkErasureForbidden(topic string, next map[string]string) error {
	if forbidsErasure(v.img.Config(metadata.ResourceTopic, topic)) && !forbidsErasure(next) {
		return refuse(kerr.InvalidConfig, "Topic %s has %s=true, which can never be changed or removed. Keep that config.",
			topic, metadata.ErasureForbiddenKey)
	}
	return nil
}

// permanentConfigs returns the overrides that AlterConfigs does not replace. Its users leave out the configs that they do not know,
// and could otherwise never change such a topic.
func permanentConfigs(res metadata.ConfigResource, current map[string]string) map[string]string {
	kept := protection.Kept(res, current)
	if res.Type == metadata.ResourceTopic && forbidsErasure(current) {
		kept[metadata.ErasureForbiddenKey] = current[metadata.ErasureForbiddenKey]
	}
	return kept
}

func forbidsErasure(overrides map[string]string) bool {
	forbidden, err := config.ParseBool(overrides[metadata.ErasureForbiddenKey])
	return err == nil && forbidden
}
