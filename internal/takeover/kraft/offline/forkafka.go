package offline

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
)

// The levels of metadata.version from which Kafka has these things.
const (
	levelDynamicQuorum = 21
	levelGroupConfigs  = 22
	levelELR           = 23
	levelHostRanges    = 32
)

// levelKafka40 is the highest metadata.version of the last release without internal.segment.bytes.
const levelKafka40 = 25

// kafkaSnapshot is what Kafka's controllers start from.
type kafkaSnapshot struct {
	at      kraft.Position
	image   *metadata.Image
	data    []byte
	dynamic bool
	// notes name what was left out.
	notes []string
}

// snapshotForKafka encodes an image without what Kafka would not understand, and with every broker stopped. If limits is not nil, it
// caps every feature. Lost has the nodes that will not return. The result depends on nothing else (offline.O4).
func snapshotForKafka(img *metadata.Image, limits map[string]int16, lost []int32) (*kafkaSnapshot, error) {
	f := kafkaFilter{levels: maps.Collect(img.Features()), lost: lost}
	if limits != nil {
		if limits[metadata.FeatureMetadataVersion] <= levelKafka40 {
			f.smallSegments = img
		}
		for name, level := range f.levels {
			f.levels[name] = min(level, limits[name])
		}
	}
	switch f.version = f.levels[metadata.FeatureMetadataVersion]; {
	case img.ClusterID() == "":
		return nil, errors.New("the cluster has never run, so there is nothing to export")
	case f.version < kraft.MinMetadataVersion:
		return nil, fmt.Errorf("an export needs the directory ids of metadata.version %d (Kafka 3.7), and this one would have %d", kraft.MinMetadataVersion, f.version)
	case f.version < levelELR:
		f.levels[metadata.FeatureELRVersion] = 0
	}
	f.obstacles = append(mirrors(img), tieredTopics(img)...)
	f.notes = slices.Concat(erasedPartitions(img), groupACLs(img), queuedMoves(img))
	b, err := kraft.Rebuild(img, f.edit)
	if err = errors.Join(err, kraft.Refuse(f.obstacles)); err != nil {
		return nil, err
	}
	// Kafka takes a broker's next epoch from the offset.
	s := &kafkaSnapshot{at: kraft.Position{EndOffset: max(img.Offset()+1, img.NextBrokerEpoch()), Epoch: img.Epoch() + 1}, notes: f.notes}
	s.image, _ = b.Build()
	options := kraft.SnapshotOptions{Epoch: s.at.Epoch}
	if f.version >= levelDynamicQuorum {
		options.Voters = votersOf(img)
	}
	s.data, s.dynamic = kraft.Snapshot(s.image, options), len(options.Voters) > 0
	return s, nil
}

// mirrors returns an obstacle for each mirror. Kafka would let producers write to its topics, and copy nothing more.
func mirrors(img *metadata.Image) (obstacles []kraft.Obstacle) {
	for m := range img.Mirrors() {
		obstacles = append(obstacles, kraft.Obstacle{
			Subject: "mirror " + m.Name, Reason: "Kafka cannot continue it",
			Remedy: "start kbroker, promote or delete the mirror's topics, and run kbroker mirror delete " + m.Name,
		})
	}
	return obstacles
}

// tieredTopics returns an obstacle for each topic with a tier. Kafka would find only the records on disk.
func tieredTopics(img *metadata.Image) (obstacles []kraft.Obstacle) {
	for t := range img.AllTopics() {
		if t.Tiered() {
			obstacles = append(obstacles, kraft.Obstacle{
				Subject: "topic " + t.Name, Reason: "it uses kbroker's tiered storage, which Kafka cannot read",
				Remedy: "start kbroker, and run kbroker tier leave " + t.Name,
			})
		}
	}
	return obstacles
}

// votersOf returns the voters of a dynamic quorum. A single node without a controller's port becomes a static quorum, because Kafka
// needs the address of every voter.
func votersOf(img *metadata.Image) (voters []kraft.Voter) {
	for _, c := range img.Controllers() {
		if !c.Voter {
			continue
		}
		if len(c.Listeners) == 0 {
			return nil
		}
		v := kraft.Voter{ID: c.Member.Node(), Directory: c.Directory}
		v.Supported.Max = 1
		for _, l := range c.Listeners {
			v.Endpoints = append(v.Endpoints, kraft.VoterEndpoint{Name: l.Name, Host: l.Host, Port: l.Port})
		}
		voters = append(voters, v)
	}
	return voters
}

// kafkaFilter adapts the records of an image to feature levels of Kafka.
type kafkaFilter struct {
	levels    map[string]int16
	version   int16
	lost      []int32
	notes     []string
	obstacles []kraft.Obstacle
	// smallSegments is the image if the release takes a small size in segment.bytes itself, and otherwise nil.
	smallSegments *metadata.Image
}

func (f *kafkaFilter) edit(r metadata.Record) metadata.Record {
	switch r := r.(type) {
	case *metadata.FeatureRecord:
		if level := f.levels[r.Name]; level < r.Level && kraft.FromMetadata(r) != nil {
			f.notes = append(f.notes, fmt.Sprintf("%s is lowered from %d to %d", r.Name, r.Level, level))
			r.Level = level
		}
	case *metadata.RegisterBrokerRecord:
		r.Fenced = true // or Kafka would make the broker wait for its old session to expire
		r.Features = slices.DeleteFunc(slices.Clone(r.Features), func(x metadata.FeatureRange) bool { return x.Name == metadata.FeatureKbrokerVersion })
	case *metadata.PartitionRecord:
		f.stop(&r.State)
	case *metadata.ConfigRecord:
		if !f.knows(r) {
			f.notes = append(f.notes, fmt.Sprintf("%s of %s %q is left out, because Kafka does not know it",
				r.Key, strings.ToLower(r.Resource.Type.String()), cmp.Or(r.Resource.Name, "<default>")))
			return nil
		}
		return f.restoreSegmentBytes(r)
	case *metadata.ACLRecord:
		if a := r.ACL; f.version < levelHostRanges && strings.Contains(a.Host, "/") && metadata.ACLHostRange(a.Host).IsValid() {
			f.obstacles = append(f.obstacles, kraft.Obstacle{
				Subject: fmt.Sprintf("ACL of %s on %s", a.Principal, a.ResourceName), Reason: "Kafka before 4.4 would ignore it, because its host is the range " + a.Host,
				Remedy: "start kbroker and replace it by ACLs for single addresses",
			})
		}
	}
	return r
}

// restoreSegmentBytes undoes the renaming of config.CurrentTopicConfigs. A Kafka that does not know the new name refuses
// every change of such a topic.
func (f *kafkaFilter) restoreSegmentBytes(r *metadata.ConfigRecord) metadata.Record {
	const public, internal = "segment.bytes", "internal.segment.bytes"
	if f.smallSegments == nil || r.Resource.Type != metadata.ResourceTopic {
		return r
	}
	_, overridden := f.smallSegments.Config(r.Resource.Type, r.Resource.Name)[internal]
	switch {
	case r.Key == internal:
		r.Key = public
	case r.Key == public && overridden:
		return nil
	}
	return r
}

func (f *kafkaFilter) knows(r *metadata.ConfigRecord) bool {
	key := config.LookupKey(kmsg.ConfigResourceType(r.Resource.Type), r.Key)
	own := key != nil && key.Own || strings.HasPrefix(r.Key, "kbroker.")
	return !own && (r.Resource.Type != metadata.ResourceGroup || f.version >= levelGroupConfigs)
}

// stop gives a partition the state that Kafka has after the last of its brokers has shut down. A broker that found itself leader in
// the snapshot would begin to load its coordinators, and fail when its registration ends that leadership.
func (f *kafkaFilter) stop(p *metadata.Partition) {
	complete := slices.Concat(p.ISR, p.ELR) // these have every committed record
	if p.Leader != model.NoLeader {
		complete = append([]int32{p.Leader}, slices.DeleteFunc(complete, func(id int32) bool { return id == p.Leader })...)
		p.Leader, p.LeaderEpoch, p.PartitionEpoch = model.NoLeader, p.LeaderEpoch+1, p.PartitionEpoch+1
	}
	last := slices.Concat(complete, p.LastKnownELR)
	if len(last) > 0 {
		i := max(0, slices.IndexFunc(complete, func(id int32) bool { return !slices.Contains(f.lost, id) }))
		last = last[i : i+1]
	}
	switch {
	case f.levels[metadata.FeatureELRVersion] == 0:
		p.ISR, p.ELR, p.LastKnownELR = last, nil, nil
	case len(p.ISR) > 0:
		p.ISR, p.ELR, p.LastKnownELR = nil, complete, last
	case len(p.ELR) > 0 && len(p.LastKnownELR) > 1:
		p.LastKnownELR = p.LastKnownELR[:1] // Kafka keeps only the last leader there
	}
}

// groupACLs warns of the ACLs that Kafka stores but never applies.
func groupACLs(img *metadata.Image) []string {
	count := img.GroupACLCount()
	if count == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the ACLs for Group:NAME (%d in all) will not act in Kafka: members lose what they allow, "+
		"and are no longer kept from what they deny; replace them with ACLs for users", count)}
}

// queuedMoves warns of the reassignments that have not begun, because Kafka has no queue for them.
func queuedMoves(img *metadata.Image) (notes []string) {
	for t := range img.AllTopics() {
		if t.HasQueuedMoves() {
			notes = append(notes, fmt.Sprintf("the reassignments of topic %q that wait for their turn are left out; "+
				"start them again on Kafka", t.Name))
		}
	}
	return notes
}
