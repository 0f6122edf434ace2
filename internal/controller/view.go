package controller

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/quota"
)

// Caller is the sender of a request.
type Caller = identity.Caller

// view holds all inputs of a decision (controller.C1).
type view struct {
	img *metadata.Image
	// cfg is the configuration of the active controller with the cluster's dynamic configs applied.
	cfg  *config.Config
	now  time.Time
	rng  *rand.Rand
	who  Caller
	self self
	// sessions tracks the brokers' heartbeats.
	sessions *sessions
	tokens   *tokenIndex
	// quotas counts the mutations of clients. It may be nil.
	quotas *quota.Manager
	// members is set only for requests that concernsMembers knows.
	members members
	log     *zap.Logger
	// exemptFromPolicy is set for restored and mirrored topics, which were not made under this cluster's rules.
	exemptFromPolicy bool
	// doubtfulClock forbids deleting anything because of its age at now.
	doubtfulClock bool
	// doubtfulLeadership is set if a majority has not confirmed this controller lately, so that another one may have replaced it.
	doubtfulLeadership bool
}

// self is what the controller knows of its own node.
type self struct {
	nodeID int32
	// onlyVoter is set when this node is the whole metadata quorum.
	onlyVoter bool
	// voters has the node ids of the quorum, and reports what its members have told this controller.
	voters  []int32
	reports map[model.MemberID]levelReport
	// staticVoters are the members of a static quorum, which the image does not list.
	staticVoters []*metadata.Controller
}

// decision is the result of a request.
type decision struct {
	response kmsg.Response
	records  []metadata.Record
	// visible makes the answer wait until the brokers of this process have seen the records.
	visible bool
	// committed, when set, is called once the records are committed, with their offset. It must be quick and may run on any
	// goroutine.
	committed func(offset int64)
	// change is a membership change of the quorum, made together with the records.
	change *quorum.Change
	// resign makes this controller hand its place over; then there is no answer.
	resign bool
	// announced is a member of a static quorum to remember.
	announced *metadata.Controller
	// report is a controller's supported level to remember.
	report *levelReport
}

// newID returns a random id that prints without a leading '-'.
func (v *view) newID() model.UUID {
	for {
		var u model.UUID
		binary.BigEndian.PutUint64(u[:8], v.rng.Uint64())
		binary.BigEndian.PutUint64(u[8:], v.rng.Uint64())
		u[6] = u[6]&0x0f | 0x40
		u[8] = u[8]&0x3f | 0x80
		if u[0]>>2 != 62 && v.img.TopicByID(u) == nil {
			return u
		}
	}
}

// eligible reports whether a broker may lead and be in an ISR.
func (v *view) eligible(broker int32) bool {
	b := v.img.Broker(broker)
	return b != nil && b.Eligible()
}

// eligibleOf returns the members of replicas that may be in an ISR, in order.
func (v *view) eligibleOf(replicas []int32) []int32 {
	var out []int32
	for _, r := range replicas {
		if v.eligible(r) {
			out = append(out, r)
		}
	}
	return out
}

// topicSetting returns the text of a topic's config as the image has it: the topic's own or the cluster's. A view with
// changed configs in its image sees the changed ones, unlike cfg.
func (v *view) topicSetting(topic, key string) (text string, ok bool) {
	if text, ok = v.img.Config(metadata.ResourceTopic, topic)[key]; ok {
		return text, true
	}
	text, ok = v.img.Config(metadata.ResourceBroker, "")[key]
	return text, ok
}

// minISR returns the number of in-sync replicas that a partition of the topic must have for acks=all.
func (v *view) minISR(topic string) int {
	if text, ok := v.topicSetting(topic, minISRKey); ok {
		if n, err := config.ParseInt(text); err == nil {
			return n
		}
	}
	return int(v.topicDefaults().MinInsyncReplicas)
}

// uncleanElection reports whether a topic prefers an outdated leader over none.
func (v *view) uncleanElection(topic string) bool {
	if text, ok := v.topicSetting(topic, uncleanKey); ok {
		if b, err := config.ParseBool(text); err == nil {
			return b
		}
	}
	return v.topicDefaults().UncleanLeaderElection
}

// topicDefaults is the configuration of a topic without overrides. The configuration was checked when it was made, so
// there always is one.
func (v *view) topicDefaults() *config.Topic {
	t, err := v.cfg.Topic(nil)
	if err != nil {
		return &config.Topic{MinInsyncReplicas: 1}
	}
	return t
}

// with returns the view after some records. They were made for its image, so they fit.
func (v *view) with(records ...metadata.Record) (*view, error) {
	img, _, err := v.img.Apply(records)
	if err != nil {
		return nil, err
	}
	after := *v
	after.img = img
	return &after, nil
}

// replicaOnline reports whether a broker may lead a partition and be in its ISR. The broker and the replica's directory must be online.
func (v *view) replicaOnline(p *metadata.Partition, broker int32) bool {
	return v.usable(broker, p.Directory(broker))
}

// usable reports whether a broker and one of its log directories are online. A zero directory is not assigned yet and counts as
// online.
func (v *view) usable(broker int32, dir model.UUID) bool {
	b := v.img.Broker(broker)
	return b != nil && b.Eligible() && dirOnline(b, dir)
}

// dirOnline reports whether a log directory of a broker is online, as far as that is known.
func dirOnline(b *metadata.Broker, dir model.UUID) bool {
	return dir.IsZero() || slices.Contains(b.LogDirs, dir)
}

// elrEnabled reports whether eligible leader replicas are kept (KIP-966).
func (v *view) elrEnabled() bool { return v.img.Feature(metadata.FeatureELRVersion) > 0 }
