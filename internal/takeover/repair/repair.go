package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/audit"
	"github.com/kbroker/kbroker/internal/admin/balancer"
	"github.com/kbroker/kbroker/internal/admin/moves"
	"github.com/kbroker/kbroker/internal/base/lists"
)

const pollInterval = 200 * time.Millisecond

// Execute makes one repair of a plan, and returns when an audit has confirmed it. After an error the next plan resumes it.
func (rp *Repairer) Execute(ctx context.Context, r Repair) error {
	for _, step := range []func(context.Context, *Repair) error{rp.checkAssignment, rp.writeJournal, rp.copyAll, rp.restore, rp.removeFromJournal, rp.confirm} {
		if err := step(ctx, &r); err != nil {
			return fmt.Errorf("%s: %w", r.Key(), err)
		}
	}
	return nil
}

// checkAssignment refuses a partition that was reassigned since its plan was made. The repair would undo that.
func (rp *Repairer) checkAssignment(ctx context.Context, r *Repair) error {
	p, err := rp.describe(ctx, r)
	if err != nil {
		return err
	}
	if len(lists.Without(p.Replicas, r.working()))+len(lists.Without(lists.Without(r.Replicas, r.Wrong), p.Replicas)) > 0 {
		return errors.Join(fmt.Errorf("its replicas have changed from %v to %v, so the repair was dropped", r.Replicas, p.Replicas), rp.removeFromJournal(ctx, r))
	}
	moving, err := rp.Client.Kadm.ListPartitionReassignments(ctx, r.set())
	if err == nil && len(moving[r.Topic]) > 0 && !r.resumed {
		return fmt.Errorf("it is being reassigned; kbroker reassign wait waits for that. New replicas may copy a wrong leader "+
			"and outvote the right replica, so then repair it with --from %s=%d", r.Key(), r.Source)
	}
	return err
}

func (rp *Repairer) copyAll(ctx context.Context, r *Repair) error {
	for len(r.Wrong) > 0 {
		if !r.Emptied {
			if err := rp.deleteWrongLog(ctx, r); err != nil {
				return err
			}
		}
		rp.stepf(r, "broker %d copies from broker %d", r.Wrong[0], r.Source)
		if err := rp.assign(ctx, r, r.working()); err != nil {
			return err
		}
		r.Wrong, r.Emptied = r.Wrong[1:], false
		if err := rp.writeJournal(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// deleteWrongLog makes the first wrong replica delete its log (repair.N1, repair.N2).
func (rp *Repairer) deleteWrongLog(ctx context.Context, r *Repair) error {
	p, err := rp.describe(ctx, r)
	if err != nil {
		return err
	}
	wrong, absent := r.Wrong[0], lists.Without(r.working(), p.Replicas)
	rp.stepf(r, "broker %d leads", r.Source)
	if err := rp.assignWithSourceLeading(ctx, r, lists.Without(r.working(), absent)); err != nil {
		return err
	}
	if !slices.Contains(absent, wrong) {
		if err := rp.saveExtraValues(ctx, r, wrong); err != nil {
			return fmt.Errorf("the values that only broker %d has could not be saved, so its log was kept: %w", wrong, err)
		}
	}
	// A spare broker takes its place in one reassignment, which removes the wrong replica only when the spare is in sync.
	rp.stepf(r, "broker %d deletes its log", wrong)
	if err := rp.assignWithSourceLeading(ctx, r, lists.Without(r.working(), []int32{wrong})); err != nil {
		return err
	}
	if err := rp.await(ctx, func(ctx context.Context) error { return rp.checkDeleted(ctx, r, wrong) }); err != nil {
		return err
	}
	r.Emptied = true
	return rp.writeJournal(ctx, r)
}

func (rp *Repairer) saveExtraValues(ctx context.Context, r *Repair, broker int32) error {
	p, err := rp.auditedPartition(ctx, r)
	if err != nil {
		return err
	}
	return rp.Save(r.Key(), broker, func(add func(*kgo.Record) error) error {
		return rp.auditor().Surplus(ctx, *p, broker, r.Source, add)
	})
}

func (rp *Repairer) auditedPartition(ctx context.Context, r *Repair) (*audit.Partition, error) {
	partitions, err := audit.Partitions(ctx, rp.Client.Kadm, r.Topic)
	if p := findPartition(partitions, r.Key()); p != nil {
		return p, nil
	}
	return nil, cmp.Or(err, errNotListed)
}

var errNotListed = errors.New("the cluster does not list the partition")

func (rp *Repairer) checkDeleted(ctx context.Context, r *Repair, broker int32) error {
	dirs, err := rp.Client.Kadm.DescribeBrokerLogDirs(ctx, broker, r.set())
	if err = cmp.Or(err, dirs.Error()); err != nil {
		return fmt.Errorf("log directories of broker %d: %w", broker, err)
	}
	if _, there := dirs.LookupPartition(r.Topic, r.Partition); there || len(dirs) == 0 {
		return fmt.Errorf("broker %d has not deleted its log", broker)
	}
	return nil
}

func (rp *Repairer) restore(ctx context.Context, r *Repair) error {
	rp.stepf(r, "the replicas return to their order")
	return rp.assign(ctx, r, r.Replicas)
}

// confirm audits the partition again. A wrong replica may have led during a copy, if the source failed.
func (rp *Repairer) confirm(ctx context.Context, r *Repair) error {
	p, err := rp.auditedPartition(ctx, r)
	if err != nil {
		return err
	}
	rep, err := rp.auditor().Audit(ctx, *p)
	if err == nil && len(rep.Findings)+len(rep.Unread) > 0 {
		return errors.New("it was copied, but its replicas still differ or could not be compared")
	}
	return err
}

// assign reassigns the partition, waits for the copies, and elects the first replica.
func (rp *Repairer) assign(ctx context.Context, r *Repair, to []int32) error {
	p, err := rp.describe(ctx, r)
	if err != nil {
		return err
	}
	mover := moves.Mover{Rate: rp.Throttle, Moves: []balancer.Move{{Topic: r.Topic, Partition: r.Partition, From: p.ISR, To: to}}}
	if err := mover.Start(ctx, rp.Client); err != nil {
		return err
	}
	return mover.Await(ctx, rp.Client, rp.Timeout, func([]moves.Reassignment) {})
}

// assignWithSourceLeading is assign, and then waits until the source leads and all replicas are in sync.
func (rp *Repairer) assignWithSourceLeading(ctx context.Context, r *Repair, to []int32) error {
	if err := rp.assign(ctx, r, to); err != nil {
		return err
	}
	return rp.await(ctx, func(ctx context.Context) error {
		p, err := rp.describe(ctx, r)
		if err == nil && (p.Leader != r.Source || !slices.Equal(p.Replicas, to) || len(p.ISR) < len(to)) {
			return fmt.Errorf("broker %d should lead with %v in sync, but the leader is %d and the ISR is %v", r.Source, to, p.Leader, p.ISR)
		}
		return err
	})
}

// describe asks a broker, not the client's cache.
func (rp *Repairer) describe(ctx context.Context, r *Repair) (p kadm.PartitionDetail, err error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &r.Topic}}
	resp, err := req.RequestWith(ctx, rp.Client.Kgo)
	if err != nil {
		return p, err
	}
	for _, t := range resp.Topics {
		for _, d := range t.Partitions {
			if d.Partition == r.Partition {
				return kadm.PartitionDetail{Leader: d.Leader, Replicas: d.Replicas, ISR: d.ISR}, nil
			}
		}
	}
	return p, errNotListed
}

// await calls try until it succeeds. After Timeout it returns the last error.
func (rp *Repairer) await(ctx context.Context, try func(context.Context) error) error {
	for deadline := time.Now().Add(rp.Timeout); ; {
		if err := try(ctx); err == nil || time.Now().After(deadline) {
			return err
		}
		if err := admin.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}

func (rp *Repairer) stepf(r *Repair, format string, a ...any) {
	if rp.Step != nil {
		rp.Step(r.Key().String() + ": " + fmt.Sprintf(format, a...))
	}
}
