package follow

import (
	"fmt"
	"maps"
	"slices"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
)

// Kafka39 is the highest metadata.version of Apache Kafka 3.9, the oldest release beside which kbroker serves.
const Kafka39 int16 = 21

// admit decides whether this broker may join, and stores the first image (follow.F2).
func (f *Follower) admit() error {
	if err := kraft.Refuse(append(kraft.Obstacles(f.state.Facts()), oldBrokers(f.state.Image())...)); err != nil {
		return err
	}
	if err := f.o.Admit(f.state.Image()); err != nil {
		return err
	}
	f.admitted = true
	f.store()
	return nil
}

// oldBrokers finds the running brokers that would not understand this one's requests.
func oldBrokers(img *metadata.Image) (found []kraft.Obstacle) {
	old := func(r metadata.FeatureRange) bool {
		return r.Name == metadata.FeatureMetadataVersion && r.Max < Kafka39
	}
	for b := range img.Brokers() {
		if !b.Fenced && slices.ContainsFunc(b.Features, old) {
			found = append(found, kraft.Obstacle{Subject: fmt.Sprint("broker ", b.ID), Reason: "it runs a Kafka older than 3.9", Remedy: "upgrade it first"})
		}
	}
	return found
}

// publish passes a later image on, and logs what in it would have kept this broker from joining. The broker keeps serving,
// because otherwise one topic's setting would stop all kbrokers at once.
func (f *Follower) publish(d *metadata.Delta, to quorum.Subscriber) {
	to(d.New, d)
	if len(d.Configs) == 0 {
		return
	}
	changed := kraft.Facts{Features: maps.Collect(d.New.Features()), Configs: map[metadata.ConfigResource]map[string]string{}}
	for _, resource := range d.Configs {
		changed.Configs[resource] = d.New.Config(resource.Type, resource.Name)
	}
	for _, o := range kraft.Obstacles(changed) {
		f.o.Logger.Error("the cluster now has a setting that kbroker does not serve; this broker will not start again while it is there",
			zap.String("subject", o.Subject), zap.String("reason", o.Reason), zap.String("remedy", o.Remedy))
	}
}
