package metadata

import "slices"

// UnderKRaft reports whether Apache Kafka's controllers decide this image. They know none of kbroker's records, messages and
// tags, and FeatureKbrokerVersion stays at 0. Like the position, the mark is in no record: later images inherit it, and an image
// that is rebuilt from Records loses it. Only the takeover asks this; other code asks the Policy.
func (img *Image) UnderKRaft() bool { return img.underKRaft }

// SetUnderKRaft marks the image to be built as one of Apache Kafka's controllers.
func (b *Builder) SetUnderKRaft() { b.next.underKRaft, b.next.kafkaOrigin = true, true }

// IsKafkaBroker reports whether a broker may run Apache Kafka. Under KRaft that is every broker that is not registered with
// FeatureKbrokerVersion.
func (img *Image) IsKafkaBroker(id int32) bool {
	return img.underKRaft && !img.RunsKbroker(id)
}

// RunsKbroker reports whether a broker is registered with FeatureKbrokerVersion, which Apache Kafka does not know.
func (img *Image) RunsKbroker(id int32) bool {
	b := img.Broker(id)
	return b != nil && slices.ContainsFunc(b.Features, func(f FeatureRange) bool { return f.Name == FeatureKbrokerVersion })
}
