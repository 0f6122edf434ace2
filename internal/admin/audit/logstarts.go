package audit

import (
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/protocol/record"
)

// compareLogStarts reports replicas that begin at different offsets. Apache Kafka's replicas apply retention each by itself, and
// any follower learns of a deletion late. So that is only a note, unless one lacks records that the leader still has to keep.
func (w *work) compareLogStarts(ctx context.Context) {
	f := Finding{Kind: LogStartsDiffer, Producer: -1, Blame: Blame{Wrong: []int32{}, Why: "records were deleted at different times"}}
	for _, r := range w.readings {
		f.Replicas = append(f.Replicas, Standing{r.replica.Broker, r.bounds.LogStart, LogStart})
	}
	if !slices.ContainsFunc(f.Replicas, func(s Standing) bool { return s.Offset != f.Replicas[0].Offset }) {
		return
	}
	// The leader is asked last, so a deletion during the audit cannot make a follower seem to be ahead of it.
	listed, _ := kadm.NewClient(w.Client).ListStartOffsets(ctx, w.p.Topic) // other partitions may lack a leader
	leader, ok := listed.Lookup(w.p.Topic, w.p.ID)
	complete := slices.IndexFunc(f.Replicas, func(s Standing) bool { return s.Offset <= leader.Offset })
	for _, s := range f.Replicas {
		if ok && leader.Err == nil && complete >= 0 && w.mustKeep(ctx, w.readings[complete].replica, span{leader.Offset, s.Offset}) {
			f.Wrong, f.Why = append(f.Wrong, s.Broker), "lacks the first records of the leader, which have not expired"
		}
	}
	if len(f.Wrong) > 0 {
		w.report.Findings = append(w.report.Findings, f)
	} else {
		w.report.Notes = append(w.report.Notes, f)
	}
}

// mustKeep reports whether a replica has records at either end of a span that retention cannot have removed from another.
func (w *work) mustKeep(ctx context.Context, r *Replica, s span) bool {
	if w.p.Keeps == 0 || s.start >= s.end {
		return false
	}
	unexpired := func(b record.Batch) bool {
		h, err := record.ParseHeader(b)
		return err == nil && h.BaseOffset < s.end && h.Count > 0 && time.Since(time.UnixMilli(h.MaxTimestamp)) < w.p.Keeps
	}
	return slices.ContainsFunc([]int64{s.end - 1, s.start}, func(from int64) bool {
		c, err := r.Fetch(ctx, from)
		return err == nil && slices.ContainsFunc(c.Batches, unexpired)
	})
}

// keepsFor returns Partition.Keeps for the configs of a topic.
func keepsFor(configs map[string]string) time.Duration {
	const forever = time.Duration(math.MaxInt64)
	millis, err := strconv.ParseInt(configs["retention.ms"], 10, 64)
	switch {
	case configs["cleanup.policy"] == "compact":
		return forever
	case err != nil || !strings.HasPrefix(configs["retention.bytes"], "-"):
		return 0
	case millis < 0 || millis > forever.Milliseconds():
		return forever
	}
	return time.Duration(millis) * time.Millisecond
}
