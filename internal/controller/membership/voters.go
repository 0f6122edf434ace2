package membership

import (
	"context"
	"fmt"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/controller/controlnet"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
)

// ConfiguredVoters returns the members of a static quorum.
func ConfiguredVoters(c *config.Node) (voters []*metadata.Controller) {
	for _, v := range c.Voters {
		listeners := []metadata.Listener{{Name: c.ControllerListeners[0], Host: v.Host, Port: uint16(v.Port)}}
		voters = append(voters, &metadata.Controller{Member: model.NewMemberID(v.ID, 0), Voter: true, Listeners: listeners})
	}
	return voters
}

// Voters lists the voters of the quorum and their addresses on the named listener, or else on their first.
func Voters(node *config.Node, img *metadata.Image, listener string) (voters []config.Voter) {
	known := img.Controllers()
	if len(known) == 0 {
		known = ConfiguredVoters(node)
	}
	for _, c := range known {
		if l, ok := c.Listener(listener); ok && c.Voter {
			voters = append(voters, config.Voter{ID: c.Member.Node(), Host: l.Host, Port: int32(l.Port)})
		}
	}
	return voters
}

// Resign transfers the quorum's leadership, so that the others need not wait for an election timeout. q may be nil.
func Resign(ctx context.Context, c *config.Config, q *quorum.Quorum, d *controlnet.Directory) {
	if q == nil || len(q.Voters()) < 2 {
		return
	}
	active, tenure := d.Active()
	if active.ID == c.Node.ID && q.Resign(ctx) == nil {
		loop.Sleep(ctx, c.Controller.ElectionTimeout, tenure.Done())
	}
}

const (
	// LoneVoterGrace is the time that new controllers have to join before a lone voter is reported.
	LoneVoterGrace    = 15 * time.Second
	loneVoterReminder = time.Hour
)

// StandbysOfLoneVoter returns the ids of the controllers without a vote, if exactly one controller has a vote.
func StandbysOfLoneVoter(img *metadata.Image) (ids []string) {
	for _, c := range img.Controllers() {
		if !c.Voter {
			ids = append(ids, fmt.Sprint(c.Member.Node()))
		}
	}
	if len(img.Controllers())-len(ids) != 1 {
		return nil
	}
	return ids
}

// WatchLoneVoter warns while the cluster looks redundant but depends on one controller. changed must be woken when the
// controllers change.
func WatchLoneVoter(ctx context.Context, changed loop.Hint, image func() *metadata.Image, log *zap.Logger) {
	wait := LoneVoterGrace
	loop.RepeatWhile(ctx, changed, func() time.Duration {
		if len(StandbysOfLoneVoter(image())) == 0 {
			wait = LoneVoterGrace
			return 0
		}
		return wait
	}, func() {
		wait = loneVoterReminder
		log.Warn("only one controller is a voter, so no other can take over; add the others, or set "+
			"controller.quorum.auto.join.enable=true on them",
			zap.String("run", "kbroker quorum add "+strings.Join(StandbysOfLoneVoter(image()), " ")))
	})
}
