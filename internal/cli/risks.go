package cli

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

const (
	// riskPause lets a person cancel a change. A question would stop the scripts that are run from a terminal.
	riskPause      = 10 * time.Second
	parallelChecks = 8
)

// riskCheck warns before a change that harms the keys of a topic.
type riskCheck struct{ yes bool }

func (k *riskCheck) register(c *cobra.Command) {
	c.Flags().BoolVarP(&k.yes, "yes", "y", false, "do not pause on a terminal after a warning about a compacted topic")
}

// warn has a --timeout of its own, so that it takes no time from the change.
func (k *riskCheck) warn(ctx context.Context, r *command.Remote, topics []string, partitions int32, ops []admin.ConfigChange) error {
	if !keys.MayHaveRisks(partitions, ops) {
		return nil
	}
	byTopic := make([][]string, len(topics))
	err := r.Ask(ctx, func(ctx context.Context, a *admin.Client) error {
		var checks errgroup.Group
		checks.SetLimit(parallelChecks)
		for i, name := range topics {
			checks.Go(func() error {
				byTopic[i] = (&keys.Topic{Client: a, Name: name, Patience: r.Timeout}).Risks(ctx, partitions, ops)
				return nil
			})
		}
		return checks.Wait()
	})
	risks := slices.Concat(byTopic...)
	for _, risk := range risks {
		r.Warnf("warning: %s", risk)
	}
	if err != nil || len(risks) == 0 || k.yes || !output.IsTerminal(r.Err) {
		return err
	}
	r.Warnf("going on in %v; Ctrl-C cancels, and --yes skips this pause", riskPause)
	return admin.Sleep(ctx, riskPause)
}
