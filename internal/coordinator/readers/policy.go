package readers

import (
	"sync"
	"time"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/reading"
	"github.com/kbroker/kbroker/internal/metadata"
)

// policy is the part of a topic's config that concerns its readers. It is zero for a topic that is not compacted.
type policy struct {
	groups, ignored []string
	timeout         time.Duration
}

func (p policy) holds(group string) bool { return coord.Matches(p.groups, group) }

func (p policy) ignores(reader string) bool { return reading.Matches(p.ignored, reader) }

// holdEndMs returns when the timeout ends a named group's hold on a tombstone with that delete horizon, or 0 for never.
func (p policy) holdEndMs(horizonMs int64) int64 {
	if p.timeout < 0 {
		return 0
	}
	return horizonMs + p.timeout.Milliseconds()
}

// policyCache saves parsing a topic's config for each commit. It is replaced when any config changes.
type policyCache struct {
	// since is the offset of the image that brought the change. Older images must not fill the cache.
	since int64
	// topics maps topic ids to policies. The interface keeps the generic code of sync.Map out of the packages that use a Service.
	topics interface {
		Load(id any) (any, bool)
		Store(id, policy any)
	}
}

func newPolicyCache(since int64) *policyCache { return &policyCache{since, new(sync.Map)} }

// policy returns the policy of a topic that the image has.
func (s *Service) policy(img *metadata.Image, topic model.UUID) (p policy) {
	cache := s.policies.Load()
	if cached, ok := cache.topics.Load(topic); ok {
		return cached.(policy)
	}
	// The broker reports a config that cannot be read.
	cfg, err := s.o.Config().StoredTopic(img.Config(metadata.ResourceTopic, img.TopicByID(topic).Name))
	if err == nil && cfg.CleanupCompact {
		p = policy{groups: cfg.HeldGroups, ignored: cfg.IgnoredReaders, timeout: cfg.HoldTimeout}
	}
	if img.Offset() >= cache.since {
		cache.topics.Store(topic, p)
	}
	return p
}
