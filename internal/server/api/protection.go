package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/protection"
)

// This file has a broker's part in protecting topics. Package protection says why the controller's checks are not enough.

// protectsRecords reports whether DeleteRecords is refused. It logs the reason, for which the response has no room.
func (s *Service) protectsRecords(r *Request, img *metadata.Image, topic string) bool {
	protected := protection.Covers(img, topic)
	if protected {
		s.limitedLog.Warn("refused to delete records", zap.String("host", r.Peer.Host), zap.Error(protection.RecordsRefusal(topic)))
	}
	return protected
}

func (s *Service) checkProtectedGrowth(q *kmsg.CreatePartitionsRequestTopic) error {
	if s.BrokerConfigs == nil {
		return nil
	}
	img := s.Cluster.Image()
	if t := img.Topic(q.Topic); t == nil || int(q.Count) <= len(t.Partitions) {
		return nil
	}
	return protection.CheckGrowth(img, s.Cluster.Config(), q.Topic)
}

// checkProtectedConfigs judges resource i of a request. It leaves all other faults of the change to the controller.
func (s *Service) checkProtectedConfigs(r *Request, i int, c configResource) error {
	img := s.Cluster.Image()
	if c.kind == kmsg.ConfigResourceTypeTopic && img.Topic(c.name) == nil {
		return nil
	}
	res := metadata.ConfigResource{Type: metadata.ResourceType(c.kind), Name: c.name}
	base := img.Config(res.Type, res.Name)
	ops, replacing := configOps(r, i)
	if replacing {
		base = protection.Kept(res, base)
	}
	cfg := s.Cluster.Config()
	next, invalid := cfg.Alter(c.kind, base, ops)
	maySee := func(topic string) bool { return s.maySeeTopic(r, topic) }
	// The end of a protection does not depend on defaults, so the controller alone judges it.
	ending := protection.IsOn(img.Config(res.Type, res.Name)) && !protection.IsOn(next)
	var err error
	if invalid == nil && !ending {
		err = protection.CheckConfigs(img, cfg, res, next, maySee)
		if err == nil && replacing {
			err = protection.CheckOmissions(img, cfg, res, next, maySee)
		}
	}
	return err
}

// warnOfDroppedProtection names the client whose accepted change has deleted a topic's protection by name. A tool that manages topics
// from a file does so with every override that the file lacks, and nobody may have meant it.
func (s *Service) warnOfDroppedProtection(r *Request, before *metadata.Image, res *kmsg.IncrementalAlterConfigsRequestResource) {
	drops := slices.ContainsFunc(res.Configs, func(c kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
		return c.Name == protection.Key && c.Op == kmsg.IncrementalAlterConfigOpDelete
	})
	if !drops || res.ResourceType != kmsg.ConfigResourceTypeTopic || !protection.Covers(before, res.ResourceName) {
		return
	}
	who := r.Caller()
	s.log.Warn("a topic is no longer protected, because a client has deleted "+protection.Key+"; if that is a tool, declare the config in its file",
		zap.String("topic", res.ResourceName), zap.Stringer("principal", who.Principal), zap.String("client_id", who.ClientID),
		zap.String("host", who.Host))
}
