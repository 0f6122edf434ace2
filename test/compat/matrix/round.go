package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

// round is one run of the matrix.
type round struct {
	workspace *kafka.Workspace
	// options are what all clusters have in common.
	options kafka.Options
	secure  bool
	// cases lists the cases to run. Empty means all.
	cases []string
	// logs is the folder for what clients print, and for the output of the brokers of those that fail.
	logs string
	// out takes a line per client.
	out io.Writer
	// busy is read-locked by every running client, and write-locked by a client that must run alone.
	busy sync.RWMutex
}

// runAll installs the clients and then runs several at a time, because they mostly wait. Installation comes first, because a
// compiler would make running clients miss their deadlines. The verdicts are in the clients' order.
func (r *round) runAll(ctx context.Context, list []client, atOnce int) []*verdict {
	verdicts := r.installAll(ctx, list)
	var wg sync.WaitGroup
	free := make(chan struct{}, atOnce)
	for _, v := range longestFirst(verdicts) {
		if len(v.faults) > 0 {
			continue
		}
		free <- struct{}{}
		wg.Go(func() {
			defer func() { <-free }()
			r.runClient(ctx, v)
			v.fault(v.log.Close())
			fmt.Fprintf(r.out, "%s: %d passed, %d failed, %d skipped (%.0fs)\n", v.client.Name, v.count(passed), v.count(failed), v.count(skipped), v.took.Seconds())
		})
	}
	wg.Wait()
	return verdicts
}

func (r *round) installAll(ctx context.Context, list []client) (verdicts []*verdict) {
	for _, c := range list {
		verdicts = append(verdicts, r.install(ctx, c))
	}
	return verdicts
}

// longestFirst starts the suites with the most brokers first, because they take longest.
func longestFirst(verdicts []*verdict) []*verdict {
	return slices.SortedStableFunc(slices.Values(verdicts), func(a, b *verdict) int { return b.client.Nodes - a.client.Nodes })
}

// log is where a client's output goes.
func (r *round) log(c client) (io.WriteCloser, error) {
	if err := os.MkdirAll(r.logs, 0o755); err != nil {
		return nil, err
	}
	return os.Create(filepath.Join(r.logs, c.Name+"-"+string(r.options.Software)+".log"))
}

// slowInstall is the duration from which an installation is reported. A faster one found everything cached.
const slowInstall = 10 * time.Second

// install installs a client. The verdict records a failure.
func (r *round) install(ctx context.Context, c client) *verdict {
	maps.DeleteFunc(c.Readers, func(name string, _ reader) bool { return len(r.cases) > 0 && !slices.Contains(r.cases, name) })
	v := &verdict{client: c}
	var err error
	if v.log, err = r.log(c); err != nil {
		v.fault(err)
		return v
	}
	begin := time.Now()
	v.fault(runners[c.Runner].install(ctx, c, v.log))
	if took := time.Since(begin); took > slowInstall {
		fmt.Fprintf(r.out, "%s: installed (%.0fs)\n", c.Name, took.Seconds())
	}
	return v
}

// runClient runs a client and judges its results.
func (r *round) runClient(ctx context.Context, v *verdict) {
	r.busy.RLock()
	defer r.busy.RUnlock()
	var err error
	v.results, err = r.attempt(ctx, v, r.cases)
	if err == nil {
		err = r.runAgain(ctx, v)
	}
	v.fault(err)
	fewer := 0
	if len(r.cases) > 0 {
		fewer = v.client.Cases - len(r.cases)
	} else if r.options.Software != kafka.ApacheKafka {
		fewer = v.client.later()
	}
	v.judge(fewer)
}

// attemptLimit bounds a client's run.
const attemptLimit = 30 * time.Minute

// attempt runs the client's cases, or only some, against a new cluster.
func (r *round) attempt(ctx context.Context, v *verdict, only []string) ([]result, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptLimit)
	defer cancel()
	j, err := r.prepare(ctx, v.client, v.log)
	if err != nil {
		return nil, err
	}
	defer j.cluster.Close()
	j.only = only
	begin := time.Now()
	results, err := runners[v.client.Runner].run(ctx, j)
	v.took += time.Since(begin)
	for _, n := range j.cluster.Nodes() {
		if !n.Running() {
			err = errors.Join(err, fmt.Errorf("the broker ended; the end of its output:\n%s", n.Log()))
		}
	}
	if r.options.Software == kafka.KBroker {
		v.fault(j.checkLegacyUse())
	}
	if err != nil || slices.ContainsFunc(results, func(r result) bool { return r.outcome == failed }) {
		err = errors.Join(err, kit.SaveOutput(filepath.Join(r.logs, filepath.Base(j.dir)), j.cluster.Nodes()...))
	}
	return results, err
}

// prepare starts the client's cluster and selects the cases to leave out.
func (r *round) prepare(ctx context.Context, c client, log io.Writer) (*job, error) {
	o := r.options
	o.Config, o.Nodes = kafka.Defaults(c.Nodes), c.Nodes
	maps.Copy(o.Config, c.Config)
	if wants := runners[c.Runner].wants; wants != nil {
		if err := wants(&o); err != nil {
			return nil, err
		}
	}
	dir, err := os.MkdirTemp(r.workspace.Dir(), c.Name+"-")
	if err != nil {
		return nil, err
	}
	j := &job{client: c, workspace: r.workspace, binary: o.Binary, secure: r.secure, advertised: o.Advertised, dir: dir, log: log}
	j.leave = append(slices.Collect(maps.Keys(c.Skips)), c.Secure.Only...)
	if o.Software != kafka.ApacheKafka {
		j.leave = append(j.leave, slices.Collect(maps.Keys(c.Later))...)
	}
	slices.Sort(j.leave)
	if j.secure {
		if err := j.addSecureListener(&o); err != nil {
			return nil, err
		}
	}
	j.cluster, err = r.workspace.Start(ctx, o)
	if err == nil && j.secure {
		err = j.createUsers(ctx)
	}
	return j, err
}

// maxRetriedCases is the number of failures that chance can explain. More mean that something is broken.
const maxRetriedCases = 10

// runAgain retries the failed cases with no other client running. Suites miss deadlines on a busy machine and have races of
// their own, also on Apache Kafka. A case that passes only now is reported as a note.
func (r *round) runAgain(ctx context.Context, v *verdict) error {
	var again []string
	for _, res := range v.results {
		if res.outcome == failed {
			again = append(again, res.name)
		}
	}
	if len(again) == 0 || len(again) > maxRetriedCases {
		return nil
	}
	second, err := r.alone(func() ([]result, error) { return r.attempt(ctx, v, again) })
	for _, again := range second {
		i := slices.IndexFunc(v.results, func(r result) bool { return r.name == again.name })
		if i >= 0 && again.outcome == passed {
			v.notes = append(v.notes, fmt.Sprintf("%s: %s passed at the second attempt; the first: %s", v.client.Name, again.name, v.results[i].detail))
			v.repeated = append(v.repeated, again.name)
			v.results[i] = again
		}
	}
	return err
}

// alone runs an attempt after the other clients have ended, and keeps new ones from starting.
func (r *round) alone(attempt func() ([]result, error)) ([]result, error) {
	r.busy.RUnlock()
	defer r.busy.RLock()
	r.busy.Lock()
	defer r.busy.Unlock()
	return attempt()
}
