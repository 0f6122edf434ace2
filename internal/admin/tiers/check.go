package tiers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/operation"
	"github.com/kbroker/kbroker/internal/tier/tierapi"
)

const (
	// tierChecksPerBroker is how many partitions a check has under way for each broker.
	tierChecksPerBroker = 4
	// tierStepTime is added to the timeout of a step, which may download a whole segment. The broker gives up much
	// sooner if the store makes no progress.
	tierStepTime = 10 * time.Minute
	// tierCheckFailures is how many partitions in a row may fail on a broker before it is no longer asked. Otherwise a
	// store that hangs would cost a timeout for each partition.
	tierCheckFailures = 8
)

// ErrNoTierStore means that tiered storage is off in the whole cluster.
var ErrNoTierStore = errors.New("tiered storage is off; set remote.log.storage.system.enable=true and " +
	"remote.log.storage.url on every broker")

// CheckOptions selects what Check looks at.
type CheckOptions struct {
	// Topics must be tiered. If there are none, all are checked, and the store is searched for tiers without a topic.
	Topics []string
	// Verify downloads all objects. BytesPerSecond limits the average rate of that, unless it is 0.
	Verify         bool
	BytesPerSecond int64
	// RewriteManifests has leaders rebuild bad manifests from the objects. No other cluster may have restored the topics.
	RewriteManifests bool
	// GiveUpMissing has leaders give up the records of damaged or missing objects, unless a replica may have them.
	GiveUpMissing bool
	// Timeout bounds the requests that do not wait for the store.
	Timeout time.Duration
	// Progress gets bytes with Verify, and otherwise partitions. Its calls do not overlap. It may be nil.
	Progress func(done, total int64)
}

// CheckReport is the result of Check.
type CheckReport struct {
	// Intact is set if everything was checked and no finding is harmful.
	Intact   bool `json:"intact"`
	Verified bool `json:"verified"`
	// Partitions, Objects and Bytes count what was checked completely.
	Partitions int   `json:"partitions"`
	Objects    int64 `json:"objects"`
	Bytes      int64 `json:"bytes"`
	// Unfinished counts the objects that no manifest names yet. They are added to it or deleted later.
	Unfinished int               `json:"unfinishedUploads"`
	Findings   []tierapi.Finding `json:"findings"`
	Omitted    int               `json:"omittedFindings"`
	// Rewritten counts the manifests that RewriteManifests has repaired.
	Rewritten int `json:"rewrittenManifests"`
	// GivenUp has the objects that GiveUpMissing has replaced. They are not among the Findings.
	GivenUp []tierapi.Finding `json:"givenUp,omitempty"`
	// Errors say what was not checked, and why.
	Errors []string `json:"errors"`
}

// Harmful counts the findings that keep records from being read.
func (r *CheckReport) Harmful() (n int) {
	for i := range r.Findings {
		if r.Findings[i].Kind.Harmful() {
			n++
		}
	}
	return n
}

// tierCheck is one call of Check.
type tierCheck struct {
	CheckOptions
	brokers *admin.OperationBrokers
	// spare does the work for which there is no replica.
	spare     kadm.BrokerDetail
	began     time.Time
	rewritten atomic.Int32

	mu          sync.Mutex
	done, total int64
	givenUp     []tierapi.Finding
	// failures holds the errors of each broker since its last success.
	failures map[int32][]error
}

// Check has the brokers compare the store with the manifests, and tells the replicas about damaged objects, which
// makes their leaders replace them if they can. What cannot be checked is part of the report.
func Check(ctx context.Context, c *admin.Client, o CheckOptions) (*CheckReport, error) {
	k := &tierCheck{CheckOptions: o, began: time.Now(), failures: map[int32][]error{}}
	partitions, err := k.prepare(ctx, c)
	if err != nil {
		return nil, err
	}
	defer k.brokers.Close()
	results, errs := make([]tierapi.Checked, len(partitions)), make([]error, len(partitions))
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(tierChecksPerBroker * len(k.brokers.Up))
	for i := range partitions {
		group.Go(func() error {
			if results[i], errs[i] = k.checkPartition(running, &partitions[i]); errors.Is(errs[i], kerr.ClusterAuthorizationFailed) {
				return errs[i]
			}
			return ctx.Err()
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	r, unchecked := &CheckReport{Verified: o.Verify, Findings: []tierapi.Finding{}, Errors: []string{}}, admin.PartitionErrors{}
	for i, result := range results {
		r.Findings, r.Omitted = append(r.Findings, result.Findings...), r.Omitted+result.Omitted
		if unchecked.Add(partitions[i].Topic, partitions[i].Partition.Partition, errs[i]); errs[i] == nil {
			r.Partitions, r.Objects, r.Bytes = r.Partitions+1, r.Objects+result.Objects, r.Bytes+result.Bytes
			r.Unfinished += result.Unfinished
		}
	}
	for reason, names := range unchecked {
		r.Errors = append(r.Errors, fmt.Sprintf("%s could not be checked: %s", admin.AbridgePartitions(names), reason))
	}
	lists.Sort(r.Errors)
	if len(o.Topics) == 0 {
		k.findUnused(ctx, r)
	}
	lists.SortFunc(k.givenUp, func(a, b tierapi.Finding) int { return strings.Compare(a.Key, b.Key) })
	r.Rewritten, r.GivenUp = int(k.rewritten.Load()), k.givenUp
	r.Intact = len(r.Errors) == 0 && r.Harmful() == 0
	return r, ctx.Err()
}

// prepare finds the partitions and the brokers.
func (k *tierCheck) prepare(ctx context.Context, c *admin.Client) ([]admin.TierPartition, error) {
	ctx, cancel := context.WithTimeout(ctx, k.Timeout)
	defer cancel()
	d, err := c.DescribeTier(ctx, k.Topics...)
	if err != nil {
		return nil, err
	}
	if !d.HasStore() {
		return nil, ErrNoTierStore
	}
	if err := d.RequireTiered(k.Topics); err != nil {
		return nil, err
	}
	if k.brokers, err = c.TierBrokers(ctx); err != nil {
		return nil, err
	}
	k.spare = k.brokers.Up[0]
	for _, s := range d.Stores {
		if b, up := k.brokers.Find(s.Broker); up && s.Location != "" && s.Error == "" {
			k.spare = b
		}
	}
	for i := range d.Partitions {
		if k.total++; k.Verify {
			k.total += max(0, d.Partitions[i].TieredBytes)
		}
	}
	return d.Partitions, nil
}

func tierStep[A, R any](ctx context.Context, k *tierCheck, b kadm.BrokerDetail, op operation.Name[A, R], arguments A) (R, error) {
	ctx, cancel := context.WithTimeout(ctx, k.Timeout+tierStepTime)
	defer cancel()
	return admin.AskOperation(ctx, k.brokers, b, op, arguments)
}

// checkPartition prefers the leader, which knows best how new the manifest must be. Findings may come with an error.
func (k *tierCheck) checkPartition(ctx context.Context, p *admin.TierPartition) (tierapi.Checked, error) {
	defer k.advance(1)
	b, up := k.brokers.Find(p.Leader)
	if !up || p.End < 0 && !k.RewriteManifests {
		b = k.spare
	}
	k.mu.Lock()
	failed := k.failures[b.NodeID]
	k.mu.Unlock()
	if len(failed) >= tierCheckFailures {
		return tierapi.Checked{}, failed[0]
	}
	result, err := k.compare(ctx, b, p.Partition)
	if err == nil && k.Verify {
		err = k.verify(ctx, b, p.Partition, &result)
	}
	if err == nil && k.GiveUpMissing {
		result.Findings = k.giveUp(ctx, b, p, result.Findings)
	}
	k.reportDamage(ctx, p, result.Findings)
	k.mu.Lock()
	defer k.mu.Unlock()
	if err == nil {
		delete(k.failures, b.NodeID)
	} else if !errors.Is(err, kerr.InvalidRequest) { // a topic that was deleted meanwhile says nothing about the others
		k.failures[b.NodeID] = append(k.failures[b.NodeID], err)
	}
	return result, err
}

// compare returns what is still wrong after the manifest was rebuilt, if that was asked for.
func (k *tierCheck) compare(ctx context.Context, b kadm.BrokerDetail, p tierapi.Partition) (tierapi.Checked, error) {
	result, err := tierStep(ctx, k, b, tierapi.Check, p)
	if !k.RewriteManifests || !slices.ContainsFunc(result.Findings, func(f tierapi.Finding) bool { return f.Kind.Harmful() }) {
		return result, err
	}
	if _, err := tierStep(ctx, k, b, tierapi.RewriteManifest, p); err != nil {
		result.Findings[0].Detail += fmt.Sprintf("; it was not rewritten: %v", err)
		return result, nil
	}
	k.rewritten.Add(1)
	return tierStep(ctx, k, b, tierapi.Check, p)
}

func (k *tierCheck) verify(ctx context.Context, b kadm.BrokerDetail, p tierapi.Partition, result *tierapi.Checked) error {
	for rest := (tierapi.VerifyArguments{Partition: p, End: result.End}); rest.From < rest.End; {
		if err := admin.Sleep(ctx, k.ahead()); err != nil {
			return err
		}
		v, err := tierStep(ctx, k, b, tierapi.Verify, rest)
		if err != nil {
			return err
		}
		for _, found := range v.Findings {
			if !slices.ContainsFunc(result.Findings, func(f tierapi.Finding) bool { return f.Key == found.Key }) {
				result.Add(found)
			}
		}
		k.advance(v.Bytes)
		rest.From = v.Next
	}
	return nil
}

// ahead returns how far the verification is ahead of its rate.
func (k *tierCheck) ahead() time.Duration {
	if k.BytesPerSecond <= 0 {
		return 0
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return time.Duration(float64(k.done)/float64(k.BytesPerSecond)*float64(time.Second)) - time.Since(k.began)
}

func (k *tierCheck) advance(n int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.done += n; k.Progress != nil {
		k.Progress(k.done, k.total)
	}
}

// giveUp returns the findings that remain.
func (k *tierCheck) giveUp(ctx context.Context, leader kadm.BrokerDetail, p *admin.TierPartition, findings []tierapi.Finding) (rest []tierapi.Finding) {
	for _, f := range findings {
		if f.FirstOffset < 0 {
			rest = append(rest, f)
			continue
		}
		err := checkLeaderHasMost(p, f)
		if err == nil {
			f.Lost, err = tierStep(ctx, k, leader, tierapi.GiveUp, tierapi.Damage{Partition: p.Partition, Keys: []string{f.Key}})
		}
		if err != nil {
			f.Detail += fmt.Sprintf("; giving it up has failed: %v", err)
			rest = append(rest, f)
			continue
		}
		k.mu.Lock()
		k.givenUp = append(k.givenUp, f)
		k.mu.Unlock()
		k.reportDamage(ctx, p, []tierapi.Finding{f}) // The followers then read the new manifest, and forget the damage.
	}
	return rest
}

// checkLeaderHasMost returns an error if a follower may have records of an object that the leader's disk lacks.
func checkLeaderHasMost(p *admin.TierPartition, f tierapi.Finding) error {
	lostBelow := f.LastOffset + 1
	if i := slices.IndexFunc(p.Replicas, func(r tierapi.Disk) bool { return r.Broker == p.Leader }); i >= 0 {
		lostBelow = min(lostBelow, p.Replicas[i].LocalStart)
	}
	for _, r := range p.Replicas {
		if r.LocalStart < 0 {
			return fmt.Errorf("broker %d may have the records, but has not answered; try again once it runs. "+
				"Only if it is gone for good, remove it from the replicas", r.Broker)
		}
		if r.LocalBytes > 0 && max(r.LocalStart, f.FirstOffset) < lostBelow {
			return fmt.Errorf("broker %d has more of the records; make it the leader", r.Broker)
		}
	}
	return nil
}

// reportDamage tells all replicas, because a follower may have the last good copy.
func (k *tierCheck) reportDamage(ctx context.Context, p *admin.TierPartition, findings []tierapi.Finding) {
	damage := tierapi.Damage{Partition: p.Partition}
	for i := range findings {
		if f := &findings[i]; f.FirstOffset >= 0 {
			damage.Keys = append(damage.Keys, f.Key)
			if !k.GiveUpMissing { // Otherwise the refusal has the remedy.
				f.Detail += "; " + localCopy(p, max(f.FirstOffset, p.Start))
			}
		}
	}
	for _, r := range p.Replicas {
		if b, up := k.brokers.Find(r.Broker); up && r.LocalStart >= 0 && len(damage.Keys) > 0 {
			limited, cancel := context.WithTimeout(ctx, k.Timeout)
			_, _ = admin.AskOperation(limited, k.brokers, b, tierapi.ReportDamage, damage) // the next check finds the damage again
			cancel()
		}
	}
}

// localCopy says whether an object that begins at an offset can be uploaded again.
func localCopy(p *admin.TierPartition, offset int64) string {
	advice := "no broker that is up has these records on its disk"
	for _, r := range p.Replicas {
		switch {
		case r.LocalStart < 0 || r.LocalStart > offset:
		case r.Broker == p.Leader:
			return "the leader uploads the records again, unless kbroker health reports a conflict or damage on its disk"
		default:
			advice = fmt.Sprintf("broker %d has the records, and uploads them again if it becomes the leader", r.Broker)
		}
	}
	return advice
}

func (k *tierCheck) findUnused(ctx context.Context, r *CheckReport) {
	for cursor := ""; ; {
		u, err := tierStep(ctx, k, k.spare, tierapi.FindUnused, tierapi.UnusedArguments{Cursor: cursor})
		if err != nil {
			r.Errors = append(r.Errors, fmt.Sprintf("the bucket could not be searched for tiers without a topic: %v", err))
		}
		if r.Findings, cursor = append(r.Findings, u.Findings...), u.Next; cursor == "" {
			return
		}
	}
}
