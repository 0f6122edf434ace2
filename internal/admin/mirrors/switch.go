package mirrors

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/operation"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
)

const (
	// shortestStep and longestStep bound the time that a broker gets for the checks of one step.
	shortestStep, longestStep = 5 * time.Second, time.Minute
	// stepGrace is the time for the controller and for the response after that.
	stepGrace = 15 * time.Second
)

// Wait configures a wait or a promotion.
type Wait struct {
	mirrorapi.Selection
	// Timeout is the time after which no further step begins. 0 is no limit.
	Timeout time.Duration
	// KeepLocalOffsets and LeaveBehind are those of mirrorapi.StepArguments.
	KeepLocalOffsets, LeaveBehind bool
	// Progress gets the obstacles after each step. It may be nil.
	Progress func(obstacles []string)
}

func (w *Wait) arguments() mirrorapi.StepArguments {
	return mirrorapi.StepArguments{Selection: w.Selection, Run: rand.Int64(), KeepLocalOffsets: w.KeepLocalOffsets, LeaveBehind: w.LeaveBehind}
}

// Timeout ends a wait or a promotion that still has obstacles.
type Timeout struct{ Obstacles []string }

func (e *Timeout) Error() string { return "the time ran out:" + mirrorapi.SomeLines(e.Obstacles) }

// Await returns once this cluster has committed what the source has now.
func Await(ctx context.Context, c *admin.Client, w Wait) (mirrorapi.Step, error) {
	step, _, err := stepThrough(ctx, c, mirrorapi.Wait, w, 0)
	return step, err
}

// Promote makes mirrored topics ordinary ones, once the source has been quiet and all is copied. The timeout counts from the
// end of the first quiet period, and again for the leaders to take writes. Unless the error is an UnfinishedError, nothing has changed.
func Promote(ctx context.Context, c *admin.Client, w Wait, quietFor time.Duration) (mirrorapi.Step, error) {
	step, unanswered, err := stepThrough(ctx, c, mirrorapi.Promote, w, quietFor)
	switch {
	case err != nil && unanswered:
		return step, &admin.UnfinishedError{Err: err, Advice: "the topics may or may not be promoted, so run the same command again"}
	case err != nil:
		return step, fmt.Errorf("nothing was promoted: %w", err)
	}
	return step, awaitWritable(ctx, c, w.Mirror, step.Topics, max(w.Timeout, shortestStep))
}

// PreviewPromotion tells what Promote would meet now, without waiting for it to pass. The lists of the result are not nil.
func PreviewPromotion(ctx context.Context, c *admin.Client, w Wait) (mirrorapi.Preview, error) {
	a, limit := w.arguments(), max(w.Timeout, shortestStep)
	a.TimeoutMs = limit.Milliseconds()
	ctx, cancel := context.WithTimeout(ctx, limit+stepGrace)
	defer cancel()
	p, err := askMirror(ctx, c, mirrorapi.PreviewPromotion, a)
	if err != nil || p.Transactions == nil {
		return p, cmp.Or(err, errors.New("the broker that runs the mirror has not looked for transactional ids; upgrade it"))
	}
	for _, list := range []*[]string{&p.Topics, &p.Blockers, &p.Waits, &p.Notes} {
		*list = append([]string{}, *list...)
	}
	adviseOnJobs(&p)
	return p, nil
}

// stepThrough checks the time only between steps, so that it learns the outcome of each. unanswered is set if it has not.
func stepThrough(
	ctx context.Context, c *admin.Client, op operation.Name[mirrorapi.StepArguments, mirrorapi.Step], w Wait, quietFor time.Duration,
) (step mirrorapi.Step, unanswered bool, err error) {
	a := w.arguments()
	a.QuietForMs = quietFor.Milliseconds()
	for began := time.Now(); ; {
		limit := longestStep
		if w.Timeout > 0 {
			limit = min(max(w.Timeout+quietFor-time.Since(began), shortestStep), longestStep)
		}
		a.TimeoutMs = limit.Milliseconds()
		limited, cancel := context.WithTimeout(ctx, limit+stepGrace)
		step, err = admin.AskMirrorOnce(limited, c, op, a)
		cancel()
		switch {
		case mayPass(err):
			unanswered, step.Obstacles = true, []string{err.Error()}
		case err != nil || len(step.Obstacles) == 0:
			return step, unanswered || ctx.Err() != nil, err
		}
		if w.Timeout > 0 && time.Since(began) >= w.Timeout+quietFor {
			return step, unanswered, &Timeout{step.Obstacles}
		}
		if w.Progress != nil {
			w.Progress(step.Obstacles)
		}
		// Each step reads the source, so a long wait asks less often.
		if err := admin.Sleep(ctx, min(200*time.Millisecond+time.Since(began)/50, 2*time.Second)); err != nil {
			return step, unanswered, err
		}
	}
}

func awaitWritable(ctx context.Context, c *admin.Client, mirror string, topics []string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	const topicsPerRequest = 4000
	for chunk := range slices.Chunk(topics, topicsPerRequest) {
		for pause := time.Duration(0); ; {
			left, err := askMirror(ctx, c, mirrorapi.Unwritable, mirrorapi.Selection{Mirror: mirror, Topics: chunk})
			if err == nil && len(left) == 0 {
				break
			}
			if pause = loop.Backoff(pause, 20*time.Millisecond, 500*time.Millisecond); err == nil && !loop.Sleep(ctx, pause, nil) {
				err = errors.New("no leader takes writes yet for " + mirrorapi.Some(left))
			}
			if err != nil {
				return &admin.UnfinishedError{Err: err, Advice: "the topics are promoted, and 'kbroker health' shows whether a partition lacks a leader"}
			}
		}
	}
	return nil
}

// Failover says what a failover may lose.
type Failover struct {
	Mirror   string `json:"mirror"`
	Executed bool   `json:"executed"`
	// Topics are those that are still mirrored, with their last known lag.
	Topics       []mirrorapi.Topic  `json:"topics"`
	HiddenTopics int                `json:"hiddenTopics,omitempty"`
	Sync         mirrorapi.Sync     `json:"sync"`
	Exposure     mirrorapi.Exposure `json:"exposure"`
	// GroupsAtRisk may have offsets that are ahead of their output, so that they would skip input.
	GroupsAtRisk []string `json:"groupsAtRisk"`
	// GroupsError is why that list may be incomplete.
	GroupsError string `json:"groupsError,omitempty"`
}

// FailOver shows what a failover may lose, and with execute makes it. It needs nothing from the source. The timeout
// applies to each of its three parts. The result is nil if it could not be described.
func FailOver(ctx context.Context, c *admin.Client, s mirrorapi.Selection, execute bool, timeout time.Duration) (*Failover, error) {
	f, all, err := previewFailover(ctx, c, s, timeout)
	if err != nil || !execute {
		return f, err
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	changed, err := askMirror(limited, c, mirrorapi.FailOver, s)
	if mayPass(err) || errors.Is(err, context.Canceled) {
		err = &admin.UnfinishedError{Err: err, Advice: "the failover may or may not have happened, so run the same command again"}
	}
	if err != nil {
		return f, err
	}
	f.Executed = true
	return f, awaitWritable(ctx, c, s.Mirror, append(all, changed.Topics...), timeout)
}

// previewFailover also returns the names of the selected topics, including those that are promoted already.
func previewFailover(ctx context.Context, c *admin.Client, s mirrorapi.Selection, timeout time.Duration) (_ *Failover, all []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	d, err := Describe(ctx, c, s)
	if err != nil {
		return nil, nil, err
	}
	f := &Failover{Mirror: s.Mirror, Sync: d.Sync, HiddenTopics: d.HiddenTopics, Topics: []mirrorapi.Topic{}, GroupsAtRisk: []string{}}
	mirrored := map[string]bool{}
	for _, t := range d.Topics {
		if all = append(all, t.Name); t.State != metadata.MirrorPromoted {
			f.Topics, mirrored[t.Name] = append(f.Topics, t), true
		}
	}
	if f.Exposure, err = askMirror(ctx, c, mirrorapi.Exposed, s); err != nil {
		return nil, nil, err
	}
	if !f.Exposure.Unknown && len(f.Exposure.Partitions) == 0 {
		return f, all, nil
	}
	groups, err := c.Kadm.ListGroups(ctx) // Nothing tells where a job writes, so each group that reads these topics may be the one.
	if err != nil {
		f.GroupsError = err.Error()
	}
	for name, g := range c.Kadm.FetchManyOffsets(ctx, groups.Groups()...) {
		reads := slices.ContainsFunc(lists.SortedKeys(g.Fetched), func(topic string) bool { return mirrored[topic] })
		if reads || (g.Err != nil && groups[name].ProtocolType != "share") {
			f.GroupsAtRisk = append(f.GroupsAtRisk, name)
		}
	}
	f.GroupsAtRisk = slices.DeleteFunc(append(f.GroupsAtRisk, f.Exposure.Writers...), func(group string) bool {
		_, safe := slices.BinarySearch(f.Exposure.SafeGroups, group)
		return safe
	})
	lists.Sort(f.GroupsAtRisk)
	f.GroupsAtRisk = slices.Compact(f.GroupsAtRisk)
	return f, all, nil
}
