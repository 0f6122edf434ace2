package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/peer"
)

// answeredLocally are the APIs of both kinds of listeners that a broker does not forward.
var answeredLocally = []kmsg.Key{
	kmsg.SASLHandshake, kmsg.ApiVersions, kmsg.DescribeACLs, kmsg.DescribeConfigs, kmsg.SASLAuthenticate, kmsg.DescribeDelegationToken,
	kmsg.DescribeUserSCRAMCredentials, kmsg.DescribeCluster,
}

// advertisedAPIs returns the APIs for an ApiVersions response. A forwarded request travels in its client's version, so under
// Apache Kafka's controllers a broker offers only the versions that they serve too.
func (s *Service) advertisedAPIs(asked int16) (keys []kmsg.ApiVersionsResponseApiKey) {
	var kafka peer.Versions
	if s.KafkaAPIs != nil {
		kafka = s.KafkaAPIs()
	}
	for _, a := range s.table.Public() {
		if s.hidesTelemetry(a) {
			continue
		}
		k := apiKey(a, s.advertisesLegacy(a, asked))
		if kafka != nil && a.At == AtAll && !slices.Contains(answeredLocally, kmsg.Key(a.Key)) {
			atKafka, served := kafka[kmsg.Key(a.Key)]
			if atKafka.Min <= lowestForwarded[kmsg.Key(a.Key)] {
				atKafka.Min = 0 // forward raises the lower versions
			}
			if k.MinVersion, k.MaxVersion = max(k.MinVersion, atKafka.Min), min(k.MaxVersion, atKafka.Max); !served || k.MinVersion > k.MaxVersion {
				continue
			}
		}
		keys = append(keys, k)
	}
	return keys
}
