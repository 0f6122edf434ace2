package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/authorizer"
	"github.com/kbroker/kbroker/protocol/private"
)

// restoreMetadata answers RestoreMetadata (private). It only adds, so a request can be repeated.
func (v *view) restoreMetadata(req *private.RestoreMetadataRequest) decision {
	resp := &private.RestoreMetadataResponse{}
	restoring := *v
	restoring.exemptFromPolicy = true
	records, err := metadata.DecodeBatch(req.Records)
	switch {
	case err != nil:
		err = refuse(kerr.InvalidRequest, "%v", err)
	case len(records) > private.MaxRestoredRecords || len(req.Topic.LeaderEpochs) > private.MaxRestoredPartitions:
		err = refuse(kerr.PolicyViolation, "One request may restore at most %d records and %d partitions.",
			private.MaxRestoredRecords, private.MaxRestoredPartitions)
	case req.Topic.Name != "":
		records, err = restoring.restoreTopic(&req.Topic, records, req.ValidateOnly)
	default:
		records, resp.Skipped = restoring.restoreRecords(records)
	}
	if resp.ErrorCode, resp.ErrorMessage = answerOf(err); err != nil || req.ValidateOnly {
		records = nil
	}
	return decision{response: resp, records: records, visible: true}
}

func (v *view) restoreTopic(t *private.RestoredTopic, configs []metadata.Record, validateOnly bool) ([]metadata.Record, error) {
	// The response to an earlier attempt may be lost. A validation must fail, because it permits the broker to change the tier.
	if existing := v.img.Topic(t.Name); existing != nil && existing.ID == t.ID && existing.TierID == t.TierID && !validateOnly {
		return nil, nil
	}
	req := &kmsg.CreateTopicsRequestTopic{Topic: t.Name, NumPartitions: int32(len(t.LeaderEpochs)), ReplicationFactor: t.ReplicationFactor}
	for _, record := range configs {
		if r, ok := record.(*metadata.ConfigRecord); ok {
			req.Configs = append(req.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: r.Key, Value: r.Value})
		}
	}
	made, err := v.planTopic(req, nil, nil, v.img.NextIncarnation())
	if err != nil {
		return nil, err
	}
	tiered := config.AsksForTier(made.configs)
	if err := v.checkRestoredIDs(t, tiered); err != nil {
		return nil, err
	}
	if !tiered {
		return made.records(t.ID), nil
	}
	// As after an unclean election, the leader continues the tier before it serves, and the followers have to catch up.
	for i, p := range made.partitions {
		p.LeaderEpoch, p.ISR, p.Recovering = t.LeaderEpochs[i], []int32{p.Leader}, true
	}
	made.tier = t.TierID
	return append(made.records(t.ID), &metadata.UntrackedRecord{TopicID: t.ID}), nil
}

func (v *view) checkRestoredIDs(t *private.RestoredTopic, tiered bool) error {
	if model.UUID(t.ID).IsReserved() || tiered == model.UUID(t.TierID).IsZero() || slices.Min(t.LeaderEpochs) < 0 || isCoordinatorTopic(t.Name) {
		return refuse(kerr.InvalidRequest, "The name, the ids or the leader epochs are not those of a restored topic.")
	}
	if d := v.img.TierDeletion(t.TierID); d != nil && d.Phase != metadata.TierKept {
		return refuse(kerr.PolicyViolation, "The deletion of its tier has begun, because remote.log.delete.delay.ms has passed.")
	}
	for other := range v.img.AllTopics() {
		if other.ID == t.ID || tiered && other.TierID == t.TierID {
			return refuse(kerr.TopicAlreadyExists, "It exists already, under the name '%s'.", other.Name)
		}
	}
	return nil
}

// restoreRecords returns the records that add what the cluster lacks. A refused one gets a second attempt, because a
// config may be valid only together with a later one.
func (v *view) restoreRecords(saved []metadata.Record) (records []metadata.Record, skipped []private.SkippedRecord) {
	attempt := func(i int) error {
		added, err := v.restoreRecord(saved[i])
		if err != nil {
			return err
		}
		if len(added) == 0 {
			skipped = append(skipped, private.SkippedRecord{Index: int32(i)})
			return nil
		}
		after, err := v.with(added...)
		if err == nil {
			v, records = after, append(records, added...)
		}
		return err
	}
	var refused []int
	for i := range saved {
		if attempt(i) != nil {
			refused = append(refused, i)
		}
	}
	for _, i := range refused {
		if err := attempt(i); err != nil {
			_, reason := answerOf(err)
			skipped = append(skipped, private.SkippedRecord{Index: int32(i), Reason: *reason})
		}
	}
	return records, skipped
}

var errOtherValue = refuse(kerr.InvalidRequest, "This cluster has another value, which stays.")

// restoreRecord returns no record if the cluster has the same already.
func (v *view) restoreRecord(record metadata.Record) (_ []metadata.Record, err error) {
	var same, other bool
	switch r := record.(type) {
	case *metadata.ConfigRecord:
		return v.restoreConfig(r)
	case *metadata.TierAccessRecord:
		return v.setTierAccess(r)
	case *metadata.TierVerdictRecord:
		return v.takeTierVerdict(r)
	case *metadata.TierMarksRecord:
		return v.takeCheckedTiers(r)
	case *metadata.PartitionRecord:
		return v.reelect(r)
	case *metadata.ACLRecord:
		same, err = v.img.HasACL(r.ACL), authorizer.Validate(&r.ACL)
	case *metadata.SCRAMCredentialRecord:
		err = v.checkCredential(r.User.Name, r.User.Mechanism)
		for _, u := range v.img.SCRAMUser(r.User.Name) {
			if u.Mechanism == r.User.Mechanism {
				same, other = slices.Equal(u.Credential.StoredKey, r.User.Credential.StoredKey), true
			}
		}
	case *metadata.ClientQuotaRecord:
		if _, err := v.with(r); err != nil { // It checks the key, which is used as an index.
			return nil, err
		}
		value := v.img.Quotas().Of(r.Entity)[r.Key]
		same, other, err = value == r.Value, value != 0, checkQuotaValue(r.Key, r.Value)
	case *metadata.ProducerIDsRecord:
		same = r.Next <= v.img.NextProducerID()
	case *metadata.SchemaIDsRecord:
		same = r.Highest <= v.img.HighestSchemaID(r.Context)
	default:
		err = refuse(kerr.InvalidRequest, "A backup has no record of type %T.", r)
	}
	switch {
	case same:
		return nil, nil
	case other:
		return nil, errOtherValue
	}
	return []metadata.Record{record}, err
}

func (v *view) restoreConfig(r *metadata.ConfigRecord) ([]metadata.Record, error) {
	switch value, set := v.img.Config(r.Resource.Type, r.Resource.Name)[r.Key]; {
	case r.Value == nil || r.Resource.Type == metadata.ResourceTopic:
		return nil, refuse(kerr.InvalidRequest, "A restore removes no config, and changes no topic that exists.")
	case set && value == *r.Value:
		return nil, nil
	case set:
		return nil, errOtherValue
	}
	op := config.Op{Name: r.Key, Op: kmsg.IncrementalAlterConfigOpSet, Value: r.Value}
	return v.alterConfig(kmsg.ConfigResourceType(r.Resource.Type), r.Resource.Name, []config.Op{op}, false)
}
