package controller

import (
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// How far an update of a feature may go.
const (
	upgradeOnly     int8 = 1
	downgradeIfSafe int8 = 2
	downgradeAnyhow int8 = 3
)

// updateFeatures answers UpdateFeatures (key 57). Either all updates are made or none.
func (v *view) updateFeatures(req *kmsg.UpdateFeaturesRequest) decision {
	resp := req.ResponseKind().(*kmsg.UpdateFeaturesResponse)
	var records []metadata.Record
	for i := range req.FeatureUpdates {
		u := &req.FeatureUpdates[i]
		rs, err := v.updateFeature(u, upgradeType(req.Version, u), v.metadataVersionAfter(req))
		if err != nil {
			resp.ErrorCode, resp.ErrorMessage = answerOf(refuse(kerr.InvalidUpdateVersion,
				"The update failed for all features since the following feature had an error: %s", err))
			return decision{response: resp}
		}
		records = append(records, rs...)
		if req.Version < 2 {
			out := kmsg.NewUpdateFeaturesResponseResult()
			none := "NONE"
			out.Feature, out.ErrorMessage = u.Feature, &none
			resp.Results = append(resp.Results, out)
		}
	}
	if req.ValidateOnly {
		records = nil
	}
	return decision{response: resp, records: records, visible: true}
}

func upgradeType(version int16, u *kmsg.UpdateFeaturesRequestFeatureUpdate) int8 {
	switch {
	case version > 0:
		return u.UpgradeType
	case u.AllowDowngrade:
		return downgradeIfSafe
	}
	return upgradeOnly
}

// metadataVersionAfter returns the metadata.version that the cluster has if the request succeeds, or 0 if it has none.
func (v *view) metadataVersionAfter(req *kmsg.UpdateFeaturesRequest) int16 {
	level := v.img.Feature(metadata.FeatureMetadataVersion)
	for i := range req.FeatureUpdates {
		if u := &req.FeatureUpdates[i]; u.Feature == metadata.FeatureMetadataVersion {
			level = u.MaxVersionLevel
		}
	}
	return level
}

func (v *view) updateFeature(u *kmsg.UpdateFeaturesRequestFeatureUpdate, kind int8, metadataVersion int16) ([]metadata.Record, error) {
	name, level := u.Feature, u.MaxVersionLevel
	invalid := func(format string, args ...any) error {
		return refuse(kerr.InvalidUpdateVersion, "Invalid update version %d for feature %s. "+format, append([]any{level, name}, args...)...)
	}
	if kind < upgradeOnly || kind > downgradeAnyhow {
		return nil, invalid("The controller does not support the given upgrade type.")
	}
	if level < 0 {
		return nil, invalid("A feature version cannot be less than 0.")
	}
	spec, known := metadata.SupportedFeature(name)
	if !known {
		return nil, invalid("Local controller %d does not support this feature.", v.self.nodeID)
	}
	if level < spec.Min || level > spec.Max {
		return nil, invalid("Local controller %d only supports versions %d-%d", v.self.nodeID, spec.Min, spec.Max)
	}
	for b := range v.img.Brokers() {
		if lo, hi := brokerRange(b, name); level != 0 && (level < lo || level > hi) {
			return nil, invalid("Broker %d only supports versions %d-%d", b.ID, lo, hi)
		}
	}
	now := v.img.Feature(name)
	lossy := name == metadata.FeatureMetadataVersion && metadata.DowngradeLosesMetadata(now, level)
	switch {
	case level < now && kind == upgradeOnly:
		return nil, invalid("Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade.")
	case level < now && (name == metadata.FeatureKRaftVersion || name == metadata.FeatureKbrokerVersion):
		return nil, invalid("Can't downgrade the version of this feature.")
	case lossy && kind == downgradeIfSafe:
		return nil, refuse(kerr.InvalidUpdateVersion, "Unsupported metadata.version downgrade from %d to %d. "+
			"Refusing to perform the requested downgrade because it might delete metadata information.", now, level)
	case lossy:
		return nil, refuse(kerr.InvalidUpdateVersion, "Unsupported metadata.version downgrade from %d to %d. "+
			"Unsafe metadata downgrade is not supported in this version.", now, level)
	case level > now && kind != upgradeOnly:
		return nil, invalid("Can't downgrade to a newer version.")
	case level == now:
		return nil, nil
	case name == metadata.FeatureELRVersion && level > 0 && metadataVersion > 0 && metadataVersion < metadata.VersionELR:
		return nil, invalid("%s could not be set to %d because it depends on metadata.version level %d", name, level, metadata.VersionELR)
	}
	extra, err := v.featureSideEffects(name, level)
	if err != nil {
		return nil, err
	}
	return append([]metadata.Record{&metadata.FeatureRecord{Name: name, Level: level}}, extra...), nil
}

func brokerRange(b *metadata.Broker, feature string) (lo, hi int16) {
	for _, f := range b.Features {
		if f.Name == feature {
			return f.Min, f.Max
		}
	}
	return 0, 0
}

// featureSideEffects returns what has to change together with a feature. With ELR all brokers must agree on the number of
// in-sync replicas, so it moves from the brokers' own settings to the cluster's.
func (v *view) featureSideEffects(name string, level int16) ([]metadata.Record, error) {
	switch {
	case name == metadata.FeatureKRaftVersion:
		return v.upgradeQuorum()
	case name == metadata.FeatureKbrokerVersion:
		return nil, v.checkLevel(level)
	case name != metadata.FeatureELRVersion:
		return nil, nil
	}
	if level > 0 {
		return v.strictISRRecords(), nil
	}
	for t := range v.img.AllTopics() {
		for i, p := range t.Partitions {
			if len(p.ISR) == 0 {
				return nil, refuse(kerr.InvalidUpdateVersion, "Partition %s-%d has no in-sync replica: without eligible leader "+
					"replicas nobody would know any more who may lead it.", t.Name, i)
			}
		}
	}
	return nil, nil
}

// strictISRRecords sets the cluster's min.insync.replicas if it is unset, and removes the overrides of single brokers.
func (v *view) strictISRRecords() []metadata.Record {
	var records []metadata.Record
	cluster := metadata.ConfigResource{Type: metadata.ResourceBroker}
	if _, set := v.img.Config(cluster.Type, "")[minISRKey]; !set {
		value := "1"
		if text := v.cfg.Value(minISRKey); text != nil {
			value = *text
		}
		records = append(records, &metadata.ConfigRecord{Resource: cluster, Key: minISRKey, Value: &value})
	}
	for res, kv := range v.img.Configs() {
		if _, set := kv[minISRKey]; set && res.Type == metadata.ResourceBroker && res.Name != "" {
			records = append(records, &metadata.ConfigRecord{Resource: res, Key: minISRKey})
		}
	}
	return records
}
