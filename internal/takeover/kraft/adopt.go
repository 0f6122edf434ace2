package kraft

import (
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Adopt turns an image of KRaft into the first image of kbroker's own quorum, at the same position and without controllers.
// All readers get the same records for one offset (kraft.K4). The counters are above every number that KRaft has used until then.
func Adopt(img *metadata.Image) (*metadata.Image, error) {
	extra := append(currentTopicConfigs(img),
		&metadata.FeatureRecord{Name: metadata.FeatureKRaftVersion},
		&metadata.FeatureRecord{Name: metadata.FeatureKbrokerVersion, Level: metadata.OldestServedLevel},
		&metadata.CountersRecord{LastIncarnation: Incarnation, LastBrokerEpoch: img.Offset()},
	)
	b, err := Rebuild(img, func(r metadata.Record) metadata.Record {
		if c, ok := r.(*metadata.ConfigRecord); ok && c.Resource.Type == metadata.ResourceTopic {
			return nil
		}
		return r
	}, extra...)
	if err != nil {
		return nil, err
	}
	adopted, _ := b.Build()
	return adopted, nil
}

// currentTopicConfigs returns the overrides of all topics without what only Kafka 3 accepts. kbroker's controller would refuse
// every later change of such a topic.
func currentTopicConfigs(img *metadata.Image) (records []metadata.Record) {
	for t := range img.AllTopics() {
		resource := metadata.ConfigResource{Type: metadata.ResourceTopic, Name: t.Name}
		for key, value := range config.CurrentTopicConfigs(img.Config(resource.Type, resource.Name)) {
			records = append(records, &metadata.ConfigRecord{Resource: resource, Key: key, Value: &value})
		}
	}
	return records
}

// Rebuild begins a copy of an image at the same position, without its unregistered brokers. Each record passes through edit,
// which may set its fields or return nil to drop it, but must not write into its slices. The extra records follow.
func Rebuild(img *metadata.Image, edit func(metadata.Record) metadata.Record, extra ...metadata.Record) (*metadata.Builder, error) {
	b := metadata.NewBuilder(metadata.Empty())
	b.SetPosition(img.Offset(), img.Epoch())
	for r := range img.Records() {
		if isOfDepartedBroker(img, r) {
			continue
		}
		if r = edit(r); r == nil {
			continue
		}
		if err := b.Apply(r); err != nil {
			return nil, err
		}
	}
	return b, applyAll(b, extra)
}

func applyAll(b *metadata.Builder, records []metadata.Record) error {
	for _, r := range records {
		if err := b.Apply(r); err != nil {
			return err
		}
	}
	return nil
}

// isOfDepartedBroker reports whether one of an image's records only preserves the epoch of an unregistered broker.
func isOfDepartedBroker(img *metadata.Image, r metadata.Record) bool {
	switch r := r.(type) {
	case *metadata.RegisterBrokerRecord:
		return img.Broker(r.ID) == nil
	case *metadata.UnregisterBrokerRecord:
		return true
	}
	return false
}
