package takeover

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
	"github.com/kbroker/kbroker/protocol/private"
)

// handoverPoll is the time between two looks at the controllers.
const handoverPoll = 500 * time.Millisecond

type handoverFlags struct {
	noWait, cancel, ignoreDown, skipAudit bool
	readThrottle                          *command.ByteRate
}

func controllersCommand(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "controllers", Short: "Move the metadata from Apache Kafka's controllers to kbroker's",
		Args: command.Args(0, 0, "no argument"),
		Long: "Approve the last step of a takeover, and follow it. The command names each controller of Apache Kafka to stop. On a split\n" +
			"node the running kbroker takes its place; on a dedicated controller, start kbroker with the same configuration. The\n" +
			"metadata move once a majority is replaced, and brokers keep serving. The command may be interrupted and run again.",
	}
	r := o.Remote(c)
	var f handoverFlags
	c.Flags().BoolVar(&f.noWait, "no-wait", false, "approve, print the next step and return")
	c.Flags().BoolVar(&f.cancel, "cancel", false, "withdraw the approval; possible until a majority of the controllers is replaced")
	c.Flags().BoolVar(&f.ignoreDown, "ignore-down", false, "approve although a minority of the controllers is down")
	c.Flags().BoolVar(&f.skipAudit, "skip-audit", false, "approve without comparing the replicas of compacted topics")
	f.readThrottle = command.ReadThrottleFlag(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		h, err := describeHandover(c.Context(), r)
		switch {
		case err != nil:
		case f.cancel:
			return cancelHandover(c.Context(), r, h)
		case h.Phase == admin.PhaseKafka:
			err = approveHandover(c.Context(), r, h, f)
		}
		if err != nil {
			return err
		}
		return followHandover(c.Context(), r, h, f.noWait)
	}
	return c
}

func describeHandover(ctx context.Context, r *command.Remote) (h *admin.Handover, err error) {
	err = r.Ask(ctx, func(ctx context.Context, a *admin.Client) error {
		h, err = a.Handover(ctx)
		return err
	})
	return h, err
}

func approveHandover(ctx context.Context, r *command.Remote, h *admin.Handover, f handoverFlags) error {
	if h.Obstacle != "" {
		return errors.New(h.Obstacle)
	}
	if down := h.In(private.ControllerDown); len(down) > 0 && !f.ignoreDown {
		return fmt.Errorf("controller %d (%s) is down, so stopping another one may leave no majority: start it, or pass --ignore-down", down[0].ID, down[0].Address)
	}
	if !f.skipAudit {
		if err := requireRepaired(ctx, r, *f.readThrottle); err != nil {
			return fmt.Errorf("%w; --skip-audit approves all the same", err)
		}
	}
	h.Phase = admin.PhaseApproved
	return r.Ask(ctx, func(ctx context.Context, a *admin.Client) error {
		if err := keepKafkasFlushes(ctx, r, a); err != nil {
			return err
		}
		return a.ApproveHandover(ctx, true)
	})
}

// requireRepaired reads every replica of the compacted topics, so --timeout does not bound it.
func requireRepaired(ctx context.Context, r *command.Remote, throttle command.ByteRate) error {
	cl, err := r.Connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	return requireAgreement(ctx, r, cl, throttle)
}

var errHandedOver = errors.New("kbroker's controllers have taken the metadata over; the way back is kbroker takeover export")

func cancelHandover(ctx context.Context, r *command.Remote, h *admin.Handover) error {
	if h.Moved() {
		return errHandedOver
	}
	if len(h.In(private.ControllerKafka)) <= len(h.Controllers)/2 && h.Phase == admin.PhaseApproved {
		return errors.New("only a majority of Apache Kafka's controllers can withdraw the approval: start them again first")
	}
	sealed := h.In(private.ControllerSealed)
	err := r.Ask(ctx, func(ctx context.Context, a *admin.Client) (err error) {
		if err = a.ApproveHandover(ctx, false); err == nil {
			h, err = a.Handover(ctx) // kbroker's controllers may have been the ones that answered
		}
		return err
	})
	switch {
	case err != nil:
		return err
	case h.Moved():
		return errHandedOver
	}
	for _, c := range sealed {
		r.Warnf("controller %d is closed to Apache Kafka: "+
			"once kbroker has left its directory, delete __cluster_metadata-0/quorum-state there", c.ID)
	}
	if r.JSON {
		h.Phase = admin.PhaseKafka
		return output.WriteJSON(r.Out, h)
	}
	return output.Say(r.Out, "the approval is withdrawn; stop kbroker on dedicated controllers, and start Apache "+
		"Kafka's controllers again")
}

// followHandover prints every change until the handover is done. With --json it prints only the last state.
func followHandover(ctx context.Context, r *command.Remote, h *admin.Handover, once bool) error {
	for shown := ""; ; {
		if text := handoverText(h); text != shown && !r.JSON {
			shown = text
			if err := output.Text(r.Out, text); err != nil {
				return err
			}
		}
		if once || h.Phase == admin.PhaseDone {
			break
		}
		err := admin.Sleep(ctx, handoverPoll)
		if err == nil {
			h, err = describeHandover(ctx, r)
		}
		if err != nil {
			return &admin.UnfinishedError{Err: err, Advice: "the approval stays in force; run the command again to follow the handover"}
		}
		if h.Phase == admin.PhaseKafka {
			return errors.New("the approval has been withdrawn")
		}
	}
	if r.JSON {
		return output.WriteJSON(r.Out, h)
	}
	return nil
}

func handoverText(h *admin.Handover) string {
	if h.Phase == admin.PhaseDone {
		return "done: every controller runs kbroker"
	}
	var states []string
	for _, c := range h.Controllers {
		states = append(states, fmt.Sprint(c.ID, " ", c.State))
	}
	return fmt.Sprintf("%s: controller %s\n  next: %s", h.Phase, strings.Join(states, ", "), h.Next())
}
