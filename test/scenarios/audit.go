package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/kbroker/kbroker/internal/admin/audit"
)

// audit runs the checks of `kbroker audit`, without knowledge of the scenarios. It must report exactly the topics of which a
// replica serves wrong data.
func (p *play) audit(ctx context.Context) error {
	return p.until(ctx, "the audit can read all replicas", func() error { return p.auditOnce(ctx) })
}

func (p *play) auditOnce(ctx context.Context) error {
	partitions, err := audit.Partitions(ctx, p.admin, p.topics()...)
	if err != nil {
		return fmt.Errorf("audit: %w", err)
	}
	found := map[string][]string{}
	auditor := &audit.Auditor{Client: p.client}
	for _, partition := range partitions {
		rep, err := auditor.Audit(ctx, partition)
		if err != nil {
			return fmt.Errorf("audit of %s: %w", &partition, err)
		}
		for node, err := range rep.Unread {
			return fmt.Errorf("audit of %s: replica %d: %w", &partition, node, err)
		}
		for _, f := range slices.Concat(rep.Findings, rep.Notes) {
			found[partition.Topic] = append(found[partition.Topic], string(f.Kind))
		}
	}
	p.logf("kbroker audit finds fault with %d of %d topics", len(found), len(partitions))
	for _, s := range p.stages {
		if wrong := len(s.faults) > 0; wrong != (len(found[s.topicName()]) > 0) {
			s.fail("kbroker audit finds %s", quoted(found[s.topicName()]))
		}
	}
	return nil
}
