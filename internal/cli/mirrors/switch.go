package mirrors

import (
	"cmp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/mirrors"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
)

// obstaclePeriod is the time between two lines about a wait.
const obstaclePeriod = 5 * time.Second

// newWait returns a wait that writes its first obstacle now and then, if that has changed.
func newWait(r *command.Remote, args []string) mirrors.Wait {
	last, at := "", time.Now()
	return mirrors.Wait{Selection: selection(args), Timeout: r.Timeout, Progress: func(obstacles []string) {
		if obstacles[0] != last && time.Since(at) >= obstaclePeriod && !r.JSON {
			last, at = obstacles[0], time.Now()
			r.Progressf("waiting: %s", last)
		}
	}}
}

// showStep prints the last step. As JSON, that includes one with obstacles.
func showStep(r *command.Remote, mirror string, step mirrorapi.Step, err error, write func(*report)) error {
	if err != nil && (!r.JSON || len(step.Obstacles) == 0) {
		return err
	}
	orEmpty := func(list []string) []string { return append([]string{}, list...) }
	result := map[string]any{
		"mirror": mirror, "done": err == nil, "topics": orEmpty(step.Topics), "obstacles": orEmpty(step.Obstacles), "notes": orEmpty(step.Notes),
	}
	return cmp.Or(show(r, result, write), err)
}

func wait(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "wait NAME [TOPIC...]", Short: "Wait until a mirror has what its source has now", Args: nameAndTopics,
		Long: "Wait until the topics, configs, log starts, records and group offsets that the source has now are committed in this cluster.\n" +
			"It fails for a stopped topic. Unless --timeout is given, it waits for as long as that takes.\n" +
			"New group offsets also wait for the topics that are not named, for up to five minutes, because the groups may write there.",
		Example: "  kbroker mirror wait prod\n  kbroker mirror wait prod orders --timeout 5m",
	}
	r := o.Remote(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		return withClient(c.Context(), r, func(cl *admin.Client) error {
			w := newWait(r, args)
			if !r.Given("timeout") {
				w.Timeout = 0
			}
			step, err := mirrors.Await(c.Context(), cl, w)
			return showStep(r, w.Mirror, step, err, func(p *report) {
				p.line("mirror %s has caught up in %s", w.Mirror, output.Plural(len(step.Topics), "topic"))
				p.notes(step.Notes...)
			})
		})
	}
	return c
}

func promote(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "promote NAME [TOPIC...]", Short: "Switch topics to this cluster, with nothing lost", Args: nameAndTopics,
		Long: "Turn mirrored topics into ordinary ones. Stop their producers and consumers in the source first. The command waits until\n" +
			"the source has been quiet and everything is copied, and returns when the topics take writes. If that needs more than\n" +
			"--timeout beyond the quiet period, it names the cause and changes nothing. It can be interrupted and repeated.\n" +
			"Afterwards, restart the clients with the address of this cluster. Until they write here, kbroker mirror resume undoes it.\n" +
			"Run it with --dry-run beforehand, while the clients still run. That exits with 1 if stopping them would not be enough.",
		Example: "  kbroker mirror promote prod --dry-run\n  kbroker mirror promote prod\n  kbroker mirror promote prod orders invoices --quiet-for 30s",
	}
	r := o.Remote(c)
	quietFor := c.Flags().Duration("quiet-for", 10*time.Second, "how long the source must get no writes and no new group offsets")
	keepLocal := c.Flags().Bool("keep-local-offsets", false, "let groups without members keep offsets that they have committed in this cluster")
	leaveBehind := c.Flags().Bool("leave-behind", false, "promote although the source has older records that start.from has left out")
	dryRun := c.Flags().Bool("dry-run", false,
		"only show what is in the way, the groups that move, the transactional ids that write, and the broker settings that differ")
	c.RunE = func(c *cobra.Command, args []string) error {
		if *quietFor < 0 {
			return command.Usagef("--quiet-for %v: want a time such as 10s", *quietFor)
		}
		return withClient(c.Context(), r, func(cl *admin.Client) error {
			w := newWait(r, args)
			if w.KeepLocalOffsets, w.LeaveBehind = *keepLocal, *leaveBehind; *dryRun {
				return previewPromotion(c.Context(), r, cl, w)
			}
			step, err := mirrors.Promote(c.Context(), cl, w, *quietFor)
			return showStep(r, args[0], step, err, func(p *report) {
				p.line("promoted %s of mirror %s; restart the clients with the address of this cluster", output.Plural(len(step.Topics), "topic"), args[0])
				p.notes(step.Notes...)
			})
		})
	}
	return c
}

func failover(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "failover NAME [TOPIC...]", Short: "Switch topics to this cluster without their source", Args: nameAndTopics,
		Long: "Turn mirrored topics into ordinary ones as they are now, also stopped ones. What was not copied is lost, the last\n" +
			"transactions may be incomplete, and jobs may repeat work. Without --execute it only shows the last known lag, and the groups\n" +
			"whose offsets may be ahead of their output. If the source still runs, use kbroker mirror promote.",
		Example: "  kbroker mirror failover prod\n  kbroker mirror failover prod --execute",
	}
	r := o.Remote(c)
	execute := c.Flags().Bool("execute", false, "make the switch, which cannot be undone")
	c.RunE = func(c *cobra.Command, args []string) error {
		return withClient(c.Context(), r, func(cl *admin.Client) error {
			f, err := mirrors.FailOver(c.Context(), cl, selection(args), *execute, r.Timeout)
			if f == nil || (err != nil && !f.Executed) {
				return err
			}
			return cmp.Or(show(r, f, func(p *report) { p.failover(f) }), err)
		})
	}
	return c
}

func (p *report) failover(f *mirrors.Failover) {
	count := len(f.Topics) + f.HiddenTopics
	if count == 0 {
		p.line("no topic of mirror %s is left to fail over", f.Mirror)
		return
	}
	p.topics(f.Topics, f.Sync.Skipped, f.HiddenTopics)
	p.line("")
	p.line("LAG is the last known one; whatever the source has got since then is lost too")
	p.line("the last transactions may be incomplete, and jobs may repeat work")
	if age := duration(f.Sync.OffsetsAgeSeconds); age != "" {
		p.line("the group offsets are those of %s ago", age)
	}
	groups := strings.Join(f.GroupsAtRisk, ", ")
	switch {
	case groups != "" && f.Exposure.Unknown:
		p.line("these groups may skip input, because broker %d has not seen how their offsets were copied: %s", f.Sync.Broker, groups)
	case groups != "":
		p.line("these groups may skip input if they write to %s: %s", mirrorapi.Some(f.Exposure.Partitions), groups)
	case f.GroupsError == "" && len(f.Exposure.Conflicts) == 0 && f.Exposure.ConflictsError == "" && len(f.Exposure.Overtaken) == 0:
		p.line("no group's offsets are ahead of the copied records")
	}
	for _, group := range lists.SortedKeys(f.Exposure.Conflicts) {
		p.line("group %q may skip or repeat input, because it has committed in this cluster: %s; 'kbroker group reset' moves it",
			group, f.Exposure.Conflicts[group])
	}
	if f.Exposure.ConflictsError != "" {
		p.line("warning: groups that have committed in this cluster may skip input: %s", f.Exposure.ConflictsError)
	}
	if len(f.Exposure.Overtaken) > 0 {
		p.line("these groups may skip input, because the source has deleted records above their copied offsets: %s", strings.Join(f.Exposure.Overtaken, ", "))
	}
	if len(f.Exposure.NewGroups) > 0 {
		p.line("these groups may lack offsets here, and then begin where their auto.offset.reset says: %s", strings.Join(f.Exposure.NewGroups, ", "))
	}
	if f.GroupsError != "" {
		p.line("warning: groups that could not be listed may skip input: %s", f.GroupsError)
	}
	if f.Executed {
		p.line("failed over %s of mirror %s; restart the clients with the address of this cluster", output.Plural(count, "topic"), f.Mirror)
	} else {
		p.line("nothing has changed; add --execute to fail over %s", output.Plural(count, "topic"))
	}
}
