package takeover

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/metadata"
)

// topicsPerRequest bounds an answer to a few megabytes.
const topicsPerRequest = 2000

// ReadSettings adds the settings of brokers and topics, which Check needs.
func (s *Survey) ReadSettings(ctx context.Context, a *admin.Client) {
	s.static, s.dynamic, s.minISR = map[int32]map[string]string{}, map[metadata.ConfigResource]map[string]string{}, map[string]int{}
	for _, id := range lists.SortedKeys(s.software) {
		described, err := describe(ctx, a, kmsg.ConfigResourceTypeBroker, fmt.Sprint(id))
		s.note(fmt.Sprint("the settings of broker ", id), err)
		for _, r := range described {
			s.addBroker(id, r.Configs)
		}
	}
	for names := range slices.Chunk(lists.SortedKeys(s.partitionCounts()), topicsPerRequest) {
		described, err := describe(ctx, a, kmsg.ConfigResourceTypeTopic, names...)
		if s.note("the settings of the topics", err); err != nil {
			return
		}
		for _, r := range described {
			s.addTopic(r.ResourceName, r.Configs)
		}
	}
}

func describe(ctx context.Context, a *admin.Client, kind kmsg.ConfigResourceType, names ...string) ([]kmsg.DescribeConfigsResponseResource, error) {
	req := &kmsg.DescribeConfigsRequest{IncludeSynonyms: kind == kmsg.ConfigResourceTypeBroker}
	for _, name := range names {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name})
	}
	resp, err := req.RequestWith(ctx, a.Kgo)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Resources {
		if r.ErrorCode != 0 && r.ErrorCode != kerr.UnknownTopicOrPartition.Code { // a topic may have been deleted meanwhile
			return nil, admin.Code(kerr.TypedErrorForCode(r.ErrorCode))
		}
	}
	return resp.Resources, nil
}

// addBroker sorts a broker's settings by their source. Only the synonyms show a value of the file that a dynamic one hides.
func (s *Survey) addBroker(id int32, entries []kmsg.DescribeConfigsResponseResourceConfig) {
	s.static[id] = map[string]string{}
	for _, e := range entries {
		for _, v := range e.ConfigSynonyms {
			switch {
			case v.Source == kmsg.ConfigSourceDynamicBrokerConfig:
				s.override(brokerResource(fmt.Sprint(id)), v.Name, v.Value)
			case v.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig:
				s.override(brokerResource(""), v.Name, v.Value)
			case v.Source == kmsg.ConfigSourceStaticBrokerConfig && v.Value != nil:
				s.static[id][v.Name] = *v.Value
			}
		}
	}
}

func (s *Survey) addTopic(name string, entries []kmsg.DescribeConfigsResponseResourceConfig) {
	for _, e := range entries {
		// Kafka hides the value of a key that it does not know, and ignores it.
		if e.Source == kmsg.ConfigSourceDynamicTopicConfig && e.Value != nil {
			s.override(metadata.ConfigResource{Type: metadata.ResourceTopic, Name: name}, e.Name, e.Value)
		}
		if e.Name == "min.insync.replicas" && e.Value != nil {
			s.minISR[name], _ = strconv.Atoi(*e.Value) // the broker has parsed it
		}
	}
}

// hidden stands for a password, which no broker reveals.
const hidden = "[hidden]"

func (s *Survey) override(r metadata.ConfigResource, key string, value *string) {
	if s.dynamic[r] == nil {
		s.dynamic[r] = map[string]string{}
	}
	if s.dynamic[r][key] = hidden; value != nil {
		s.dynamic[r][key] = *value
	}
}

func brokerResource(name string) metadata.ConfigResource {
	return metadata.ConfigResource{Type: metadata.ResourceBroker, Name: name}
}

func (s *Survey) partitionCounts() map[string]int {
	counts := map[string]int{}
	for _, p := range s.health.Placements {
		counts[p.Topic]++
	}
	return counts
}
