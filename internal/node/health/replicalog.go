package health

import (
	"fmt"
	"slices"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
)

// LogReplicas returns a subscriber of the metadata that logs how this broker's leaderships and in-sync replicas change.
func (h *Health) LogReplicas() quorum.Subscriber {
	return (&replicaLog{h.nodeID, h.o.Logger, map[model.UUID]map[int32]bool{}}).apply
}

// replicaLog logs how leaderships and in-sync replicas change on one broker. A change of the metadata gives one line of
// each kind, however many partitions it concerns.
type replicaLog struct {
	id  int32
	log *zap.Logger
	// behind holds the partitions whose replica on this broker is out of sync, by topic id.
	behind map[model.UUID]map[int32]bool
}

// apply is a subscriber of the metadata.
func (l *replicaLog) apply(_ *metadata.Image, d *metadata.Delta) {
	var elected, shrunk, expanded []string
	caughtUp := false
	for i := range d.Topics {
		t := &d.Topics[i]
		if t.New == nil {
			delete(l.behind, t.Old.ID)
			continue
		}
		for _, index := range t.Partitions {
			now := t.New.Partitions[index]
			caughtUp = l.track(t.New.ID, index, now) || caughtUp
			if now.Leader != l.id || t.Old == nil || t.Old.Partition(index) == nil {
				continue
			}
			was, name := t.Old.Partition(index), model.TopicPartition{Topic: t.New.Name, Partition: index}
			if was.Leader != l.id {
				elected = append(elected, name.String())
			}
			if len(now.ISR) < len(was.ISR) {
				shrunk = append(shrunk, fmt.Sprint(name, now.ISR))
			} else if len(now.ISR) > len(was.ISR) {
				expanded = append(expanded, fmt.Sprint(name, now.ISR))
			}
		}
	}
	l.report("this broker became the leader of partitions", elected)
	l.report("the ISR of partitions shrank", shrunk)
	l.report("the ISR of partitions expanded", expanded)
	if caughtUp && len(l.behind) == 0 {
		l.log.Info("all replicas on this broker are in sync")
	}
}

// track updates behind, and reports whether the replica has just caught up.
func (l *replicaLog) track(topic model.UUID, index int32, p *metadata.Partition) (caughtUp bool) {
	inSync := slices.Contains(p.ISR, l.id)
	if p.HasReplica(l.id) && !inSync {
		if l.behind[topic] == nil {
			l.behind[topic] = map[int32]bool{}
		}
		l.behind[topic][index] = true
		return false
	}
	caughtUp = inSync && l.behind[topic][index]
	delete(l.behind[topic], index)
	if len(l.behind[topic]) == 0 {
		delete(l.behind, topic)
	}
	return caughtUp
}

func (l *replicaLog) report(message string, partitions []string) {
	if len(partitions) > 0 {
		l.log.Info(message, zap.Int("count", len(partitions)), zap.String("partitions", admin.Abridge(partitions)))
	}
}
