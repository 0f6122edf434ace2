package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/balancer"
	"github.com/kbroker/kbroker/internal/admin/moves"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

const defaultTolerancePercent = 10

// mover holds the flags of the commands that move partitions.
type mover struct {
	*command.Remote
	throttle *command.ByteRate
	detach   bool
}

// newPlanner returns a mover for a command that only plans.
func newPlanner(o command.Options, c *cobra.Command) *mover {
	return &mover{Remote: o.Remote(c), throttle: command.ThrottleFlag(c)}
}

func newMover(o command.Options, c *cobra.Command) *mover {
	m := newPlanner(o, c)
	c.Flags().BoolVar(&m.detach, "detach", false,
		"start all moves at once and return; the throttle stays until you run kbroker reassign wait")
	return m
}

func (m *mover) propose(ctx context.Context, g moves.Goal) (*moves.Proposal, error) {
	cl, err := m.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, m.Timeout+g.Sample)
	defer cancel()
	p, err := moves.Propose(ctx, m.AdminClient(cl), g)
	return p, command.Explain(err)
}

// measure adds the write rates to a proposal that was planned without them. Moves can do without, so a failure is only a warning.
func (m *mover) measure(ctx context.Context, p *moves.Proposal) {
	if balancer.AreBrief(p.Moves, int64(*m.throttle)) || len(p.Leaderless) > 0 {
		return
	}
	cl, err := m.Connect(ctx)
	if err == nil {
		defer cl.Close()
		sampling, cancel := context.WithTimeout(ctx, m.Timeout+moves.MeasureSample)
		defer cancel()
		err = moves.Measure(sampling, admin.New(cl), p.Moves)
	}
	if err != nil && ctx.Err() == nil {
		m.Warnf("the write rates could not be measured, so the throttle may be too low for the moves: %v", command.Explain(err))
	}
}

// estimate returns the cost of a proposal, and a value for --throttle under which its moves end.
func (m *mover) estimate(p *moves.Proposal) (cost balancer.Cost, ampleThrottle string) {
	cost, ample := balancer.Estimate(p.Moves, int64(*m.throttle), m.mayTakeTurns(p))
	return cost, moves.FormatThrottle(ample)
}

// mayTakeTurns reports whether the cluster can queue moves, and the command will stay to start them.
func (m *mover) mayTakeTurns(p *moves.Proposal) bool {
	return p.CanQueue && !m.detach && len(p.Leaderless) == 0
}

// planFile is a proposal in JSON. It extends the file of kafka-reassign-partitions.
type planFile struct {
	Version int `json:"version"`
	moves.Proposal
	Cost     balancer.Cost `json:"cost"`
	Executed bool          `json:"executed"`
}

// showProposal prints a proposal that is not carried out. It fails if the proposal has obstacles.
func (m *mover) showProposal(p *moves.Proposal) error {
	return errors.Join(m.showPlan(p, false), obstacles(p))
}

func obstacles(p *moves.Proposal) error {
	if len(p.Obstacles) == 0 {
		return nil
	}
	return errors.New(strings.Join(p.Obstacles, "\n"))
}

// maxListedMoves keeps the summary of a large plan on the screen.
const maxListedMoves = 50

func (m *mover) showPlan(p *moves.Proposal, executed bool) error {
	cost, ample := m.estimate(p)
	if m.JSON {
		return output.WriteJSON(m.Out, planFile{1, *p, cost, executed})
	}
	var errs []error
	if len(p.Moves) > 0 {
		tab := output.NewTable(m.Out, "PARTITION", "FROM", "TO", "COPIES", "REASON")
		moves := slices.Clone(p.Moves)
		lists.SortStableFunc(moves, func(a, b balancer.Move) int { return admin.CompareTopics(a.Topic, b.Topic) })
		for _, move := range moves[:min(len(moves), maxListedMoves)] {
			tab.Row(move.Key(), move.From, move.To, output.Size(move.Bytes*int64(len(move.Added()))), move.Reason)
		}
		if more := len(p.Moves) - maxListedMoves; more > 0 {
			tab.Row(fmt.Sprintf("and %d more; --json lists all", more))
		}
		errs = append(errs, tab.Flush(), output.Say(m.Out, ""))
	}
	if len(p.Brokers) > 0 {
		tab := output.NewTable(m.Out, "BROKER", "RACK", "STATE", "REPLICAS", "LEADERS", "SIZE", "WRITES/S")
		for _, b := range p.Brokers {
			tab.Row(b.ID, b.Rack, b.State, formatChange(b.Before.Replicas, b.After.Replicas),
				formatChange(b.Before.Leaders, b.After.Leaders),
				formatChange(output.Size(b.Before.Bytes), output.Size(b.After.Bytes)), formatWrites(b.Before.Rate, b.After.Rate))
		}
		errs = append(errs, tab.Flush(), output.Say(m.Out, ""))
	}
	return errors.Join(append(errs, output.Say(m.Out, "%s", m.formatCost(p, cost, ample)))...)
}

func formatChange(before, after any) string {
	if before == after {
		return fmt.Sprint(before)
	}
	return fmt.Sprintf("%v -> %v", before, after)
}

// formatWrites returns "" if no writes were measured.
func formatWrites(before, after int64) string {
	if before+after == 0 {
		return ""
	}
	return formatChange(output.Size(before), output.Size(after))
}

func (m *mover) formatCost(p *moves.Proposal, c balancer.Cost, ampleThrottle string) string {
	work := output.Size(c.Bytes) + " to copy"
	if c.CompareBytes > 0 {
		work += fmt.Sprintf(" and %s to compare", output.Size(c.CompareBytes))
	}
	text := fmt.Sprintf("%s: %s with %s, %s", output.Plural(len(p.Moves), "move"), output.Plural(c.Replicas, "replica"), work,
		output.Plural(c.LeaderChanges, "leader change"))
	_, later := balancer.Admit(nil, p.Moves, int64(*m.throttle))
	switch {
	case len(p.Moves) == 0:
		return "no moves"
	case c.Seconds < 0:
		return fmt.Sprintf("%s; producers write faster than %s allows, and --throttle %s would do", text, m.throttle, ampleThrottle)
	case len(later) > 0 && m.mayTakeTurns(p):
		return fmt.Sprintf("%s; they take turns, for at least %v at %s", text, time.Duration(c.Seconds)*time.Second, m.throttle)
	case c.Seconds > 0:
		return fmt.Sprintf("%s; about %v at %s", text, time.Duration(c.Seconds)*time.Second, m.throttle)
	}
	return text
}

// execute starts a proposal, prints the moves that were not refused and waits for them.
func (m *mover) execute(ctx context.Context, p *moves.Proposal) error {
	run := &moves.Mover{Rate: int64(*m.throttle), Together: !m.mayTakeTurns(p), Moves: p.Moves}
	refused := m.Ask(ctx, run.Start)
	if refused != nil {
		if len(run.Moves) == 0 {
			return refused
		}
		p = &moves.Proposal{Moves: run.Moves, CanQueue: p.CanQueue, Obstacles: p.Obstacles, Leaderless: p.Leaderless}
	}
	errs := []error{refused, obstacles(p), m.showPlan(p, true)}
	switch {
	case len(run.Moves) == 0 && m.detach:
	case len(p.Leaderless) > 0:
		for _, tp := range p.Leaderless {
			m.Warnf("%s has no leader, so its move waits for a broker that has the records; "+
				"kbroker leader elect %s:%d --unclean gives them up",
				tp, tp.Topic, tp.Partition)
		}
		m.Warnf(movesGoOn)
	case m.detach:
		m.Warnf(movesGoOn)
	default:
		errs = append(errs, awaitMoves(ctx, m.Remote, run))
	}
	return errors.Join(errs...)
}

const movesGoOn = "the moves go on; kbroker reassign wait follows them and removes the throttle, kbroker reassign " +
	"cancel --all ends them"

// awaitMoves reports progress until the moves have ended. --timeout bounds each request, not the wait.
func awaitMoves(ctx context.Context, r *command.Remote, run *moves.Mover) error {
	cl, err := r.Connect(ctx)
	if err != nil {
		r.Warnf(movesGoOn)
		return err
	}
	defer cl.Close()
	last := ""
	done := 0
	err = run.Await(ctx, r.AdminClient(cl), r.Timeout, func(left []moves.Reassignment) {
		var missing, uncompared int64
		queued := 0
		for _, m := range left {
			if m.Queued {
				queued++
			}
			missing += m.Bytes - m.CopiedBytes
			uncompared += m.CompareBytes - m.ComparedBytes
		}
		total := len(run.Moves)
		done = total - len(left)
		line := fmt.Sprintf("%d of %s done, %s left to copy", done, output.Plural(total, "move"), output.Size(missing))
		if uncompared > 0 {
			line += fmt.Sprintf(" and %s to compare", output.Size(uncompared))
		}
		if queued > 0 {
			line += fmt.Sprintf(", %d waiting for room in the throttle", queued)
		}
		if done < total && line != last {
			r.Progressf("%s", line)
		}
		last = line
	})
	if done < len(run.Moves) {
		r.Warnf(movesGoOn)
	}
	if err != nil || r.JSON || len(run.Moves) == 0 {
		return command.Explain(err)
	}
	return output.Say(r.Out, "moved %s", output.Plural(len(run.Moves), "partition"))
}
