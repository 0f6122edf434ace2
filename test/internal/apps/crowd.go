package apps

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

const (
	// CrowdPartitions is how many partitions Feed has in a crowd.
	CrowdPartitions = 3
	// usualGroups is how many groups of each kind a library has in a crowd. The first of them has two members.
	usualGroups = 4
	// commitInterval is the longest default of the libraries for automatic commits. A consumer that restarts before its first commit
	// skips records on any broker.
	commitInterval = 5 * time.Second
)

// StartCrowd starts every kind of writer and many groups of each library, on the nodes that run. It returns once they all work.
// The first node leads the writers' topics and is the only coordinator. The partitions of Feed have different leaders. login may be nil.
func StartCrowd(c *Cluster, login *Login, libraries []Library) *Run {
	running := slices.DeleteFunc(c.Nodes(), func(n *kafka.Node) bool { return !n.Running() })
	var addresses []string
	for _, n := range running {
		addresses = append(addresses, login.address(n))
	}
	r, all := newRun(c), crowdOf(libraries)
	r.login = login
	r.bootstrap = strings.Join(addresses, ",")
	r.createTopics(CrowdPartitions, all)
	c.Arrange("the leaders to be in place", func(p kadm.PartitionDetail) []int32 {
		ids := IDs(running[:len(p.Replicas)])
		first := int(p.Partition) % len(ids)
		return slices.Concat(ids[first:], ids[:first])
	})
	r.start(libraries, all)
	r.Settle()
	return r
}

// Settle waits until all writers work, and all groups have read each partition and have had the time to commit.
func (r *Run) Settle() {
	since := time.Now()
	r.c.Await("the applications to settle", func(context.Context) error { return r.findSilent(since) })
	r.Idle(commitInterval + time.Second)
}

func crowdOf(libraries []Library) (all []Application) {
	for _, l := range libraries {
		for _, kind := range l.writers {
			all = append(all, l.Writer(kind, kind))
		}
		for _, kind := range l.members {
			for i := range cmp.Or(l.groups, usualGroups) {
				all = append(all, l.Member(kind, fmt.Sprint(kind, "-", i), Feed))
			}
			second := l.Member(kind, kind+"-0", Feed)
			second.Name += "-second"
			all = append(all, second)
		}
	}
	return all
}

// SleepFor waits for a fraction of the time between two writes to Feed.
func (r *Run) SleepFor(fraction float64) {
	time.Sleep(time.Duration(fraction * float64(r.pace)))
}

// Idle lets the applications work for some time. It counts that time in writes to Feed, so a busy machine gets more.
func (r *Run) Idle(d time.Duration) {
	r.waitAtMost(d, func() bool { return false })
}

// waitAtMost is Idle, but ends once done holds.
func (r *Run) waitAtMost(d time.Duration, done func() bool) {
	last := len(r.successesOf(Feed)) + int(d/r.pace)
	wait := r.c.Wait()
	wait.Patience += 5 * d
	wait.Pause = r.pace
	err := wait.Until(r.c.T.Context(), "the topic "+Feed+" takes writes", func() bool { return len(r.successesOf(Feed)) >= last || done() })
	if err != nil {
		r.c.T.Fatal(err)
	}
}
