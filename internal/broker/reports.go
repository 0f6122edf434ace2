package broker

import (
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/settings"
	"github.com/kbroker/kbroker/protocol/private"
)

// earlyAckMemory is how long a topic is reported after its last write with acks=1 or acks=0.
const earlyAckMemory = 10 * time.Minute

// reports keeps two facts about this broker in the metadata: its defaults for retention, and the topics that it acknowledges before the
// followers have the records. The controller leaves those topics with a silent leader until its session ends, as Apache Kafka does. A list
// in the controller's memory would not do, because the active controller may pause together with this broker.
type reports struct {
	b        *Broker
	defaults []metadata.TopicDefault

	mu        sync.Mutex
	earlyAcks map[model.UUID]earlyAck
}

type earlyAck struct {
	topic *hostedTopic
	last  time.Time
}

func (p *reports) init(b *Broker) {
	p.b, p.defaults, p.earlyAcks = b, settings.RetentionDefaults(b.o.Config), map[model.UUID]earlyAck{}
}

// noteEarlyAck takes the lock only for a topic's first write after each heartbeat.
func (p *reports) noteEarlyAck(r *hosted) {
	if r.topic.ackedEarly.Load() || r.topic.ackedEarly.Swap(true) {
		return
	}
	id := r.Stored.TopicID()
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, listed := p.earlyAcks[id]; !listed {
		p.b.registration.HeartbeatNow()
	}
	p.earlyAcks[id] = earlyAck{r.topic, time.Now()}
}

// earlyAckTopics forgets the topics without recent writes, and returns the others in order.
func (p *reports) earlyAckTopics() (topics []model.UUID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, e := range p.earlyAcks {
		e.topic.ackedEarly.Store(false)
		if time.Since(e.last) > earlyAckMemory {
			delete(p.earlyAcks, id)
		} else {
			topics = append(topics, id)
		}
	}
	if len(topics) > private.MaxEarlyAcks {
		return []model.UUID{{}}
	}
	lists.SortFunc(topics, func(a, b model.UUID) int { return slices.Compare(a[:], b[:]) })
	return topics
}

// attach adds to a heartbeat what the metadata do not have yet.
func (p *reports) attach(req *kmsg.BrokerHeartbeatRequest) {
	img, topics := p.b.Image(), p.earlyAckTopics()
	stored := img.Broker(p.b.o.NodeID)
	if stored == nil || img.Feature(metadata.FeatureKbrokerVersion) < metadata.LevelBrokerReports {
		return
	}
	if !slices.Equal(stored.Defaults, p.defaults) {
		var list []private.TopicDefault
		for _, d := range p.defaults {
			list = append(list, private.TopicDefault(d))
		}
		private.SetTopicDefaults(req, list)
	}
	if !slices.Equal(stored.EarlyAcks, topics) {
		private.SetEarlyAcks(req, topics)
	}
}
