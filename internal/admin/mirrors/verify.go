package mirrors

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
)

// verifyPauses are the waits before the unread partitions are tried again. Together they outlast an election on either side.
var verifyPauses = []time.Duration{time.Second, 4 * time.Second, 10 * time.Second}

// Verification is the result of comparing a mirror with its source.
type Verification struct {
	Mirror     string               `json:"mirror"`
	Partitions []mirrorapi.Verified `json:"partitions"`
	// Uncompared has a sentence for each part of the selection that is not in Partitions.
	Uncompared []string `json:"uncompared"`
}

// Count returns the number of partitions with a verdict.
func (v *Verification) Count(verdict mirrorapi.Verdict) (n int) {
	for i := range v.Partitions {
		if v.Partitions[i].Verdict == verdict {
			n++
		}
	}
	return n
}

// retries returns how often the unread partitions are worth trying again. No election brings a deleted topic back. It gets one more
// attempt only because a broker of the source that has just started may not know its topics yet.
func (v *Verification) retries() (n int) {
	for i := range v.Partitions {
		switch p := &v.Partitions[i]; {
		case p.NotInSource:
			n = 1
		case p.Verdict == mirrorapi.Unread:
			return len(verifyPauses)
		}
	}
	return n
}

// mirrorVerifier is one run of Verify.
type mirrorVerifier struct {
	c         *admin.Client
	selection mirrorapi.Selection
	run       int64
	timeout   time.Duration
	progress  func(done, total int64)

	mu     sync.Mutex
	result Verification
}

// Verify has the leaders compare the selected topics with the source. It goes on for as long as that takes, also through
// elections and restarts. timeout bounds each request. The calls of progress do not overlap.
func Verify(
	ctx context.Context, c *admin.Client, s mirrorapi.Selection, timeout time.Duration, progress func(done, total int64),
) (*Verification, error) {
	uncreated := uncreatedTopics(ctx, c, s, timeout) // It comes first, because it waits for new topics.
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	d, err := Describe(limited, c, s)
	if err != nil {
		return nil, err
	}
	v := &mirrorVerifier{c: c, selection: s, run: rand.Int64(), timeout: timeout, progress: progress, result: unverified(&d, len(s.Topics) > 0)}
	v.result.Uncompared = append(v.result.Uncompared, uncreated...)
	for failures := 0; ; failures++ {
		before := v.result.Count(mirrorapi.Unread)
		if err := v.compareUnread(ctx); err != nil {
			return nil, err
		}
		unread := v.result.Count(mirrorapi.Unread)
		if unread < before {
			failures = 0
		}
		if failures >= v.result.retries() {
			return &v.result, nil
		}
		if err := admin.Sleep(ctx, verifyPauses[failures]); err != nil {
			return nil, err
		}
	}
}

// uncreatedTopics describes what the source has of a selection, and this cluster has no partition for.
func uncreatedTopics(ctx context.Context, c *admin.Client, s mirrorapi.Selection, timeout time.Duration) (sentences []string) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	topics, err := askMirror(ctx, c, mirrorapi.Uncreated, s)
	if err != nil {
		return []string{fmt.Sprintf("the source may have further topics or partitions, because they cannot be listed: %v", err)}
	}
	for _, name := range topics {
		sentences = append(sentences, fmt.Sprintf("topic %s or some of its partitions exist only in the source", name))
	}
	return sentences
}

// unverified returns the result before any comparison, in which no partition is equal.
func unverified(d *mirrorapi.Description, named bool) Verification {
	v := Verification{Mirror: d.Name, Partitions: []mirrorapi.Verified{}, Uncompared: []string{}}
	for _, t := range d.Topics {
		if t.State == metadata.MirrorPromoted {
			if named {
				v.Uncompared = append(v.Uncompared, fmt.Sprintf("topic %s is promoted", t.Name))
			}
			continue
		}
		for _, p := range t.Partitions {
			v.Partitions = append(v.Partitions, mirrorapi.Verified{
				PartitionName: mirrorapi.PartitionName{Topic: t.Name, Partition: p.Partition},
				Verdict:       mirrorapi.Unread, Details: []string{"it has no leader in this cluster that answers"},
			})
		}
	}
	for _, name := range lists.SortedKeys(d.Sync.Skipped) {
		v.Uncompared = append(v.Uncompared, fmt.Sprintf("topic %s is not copied as the source has it: %s", name, d.Sync.Skipped[name]))
	}
	if d.HiddenTopics > 0 {
		v.Uncompared = append(v.Uncompared, fmt.Sprintf("you lack the permission to describe %d of the topics", d.HiddenTopics))
	}
	if len(v.Partitions)+len(v.Uncompared) == 0 {
		v.Uncompared = append(v.Uncompared, "the mirror copies no topic")
	}
	return v
}

// compareUnread gives each unread partition to its present leader, once. It returns only errors that another attempt would meet too.
func (v *mirrorVerifier) compareUnread(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, v.timeout)
	defer cancel()
	topics, listing := v.c.Kadm.ListTopicsWithInternal(limited)
	brokers, err := v.c.OperationBrokers(limited, admin.MirrorCarrier)
	if listing != nil || err != nil {
		return ctx.Err()
	}
	defer brokers.Close()
	byLeader := map[int32][]*mirrorapi.Verified{}
	for i := range v.result.Partitions {
		p := &v.result.Partitions[i]
		if found, exists := topics[p.Topic].Partitions[p.Partition]; exists && p.Verdict == mirrorapi.Unread {
			byLeader[found.Leader] = append(byLeader[found.Leader], p)
		}
	}
	leaders, ctx := errgroup.WithContext(ctx)
	for leader, partitions := range byLeader {
		leaders.Go(func() error { return v.compareOn(ctx, brokers, leader, partitions) })
	}
	return leaders.Wait()
}

func (v *mirrorVerifier) compareOn(ctx context.Context, brokers *admin.OperationBrokers, leader int32, left []*mirrorapi.Verified) error {
	b, up := brokers.Find(leader)
	for up && len(left) > 0 {
		a := mirrorapi.VerifyArguments{Mirror: v.selection.Mirror, Run: v.run}
		for _, p := range left[:min(len(left), mirrorapi.MaxVerified)] {
			a.Partitions = append(a.Partitions, p.PartitionName)
		}
		limited, cancel := context.WithTimeout(ctx, max(v.timeout, shortestStep))
		results, err := admin.AskOperation(limited, brokers, b, mirrorapi.Verify, a)
		cancel()
		if err == nil && len(results) != len(a.Partitions) {
			err = fmt.Errorf("broker %d has not answered for every partition", leader)
		}
		if errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, context.Canceled) {
			return err
		}
		left = v.record(left, results, err)
	}
	return nil
}

// record takes the results for the first partitions of a leader, or an error for all. It returns those that are still to be asked for.
func (v *mirrorVerifier) record(asked []*mirrorapi.Verified, results []mirrorapi.Verified, err error) []*mirrorapi.Verified {
	v.mu.Lock()
	defer v.mu.Unlock()
	if err != nil {
		for _, p := range asked {
			p.Verdict, p.Details, p.Percent, p.NotInSource = mirrorapi.Unread, []string{err.Error()}, 0, false
		}
		return nil
	}
	var running []*mirrorapi.Verified
	for i, result := range results {
		if *asked[i] = result; result.Verdict == "" {
			running = append(running, asked[i])
		}
	}
	percents := 100 * (len(v.result.Partitions) - v.result.Count(mirrorapi.Unread) - v.result.Count(""))
	for i := range v.result.Partitions {
		percents += v.result.Partitions[i].Percent
	}
	v.progress(int64(percents), int64(100*len(v.result.Partitions)))
	return slices.Concat(running, asked[len(results):])
}
