package metadata

const kindKafkaOrigin recordKind = 29

// KafkaOriginRecord notes that Apache Kafka has run this cluster. It is part of the first image after a takeover.
type KafkaOriginRecord struct{}

func (*KafkaOriginRecord) kind() recordKind { return kindKafkaOrigin }

func (*KafkaOriginRecord) code(*coder) {}

// FromKafka reports whether Apache Kafka runs this cluster or once did. A log of such a cluster may lack tombstones and markers that
// another replica has not seen.
func (img *Image) FromKafka() bool { return img.kafkaOrigin }
