package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/schema/state"
	"github.com/kbroker/kbroker/protocol/private"
)

type contextID struct {
	context string
	id      int32
}

// write makes one attempt at a change, on the leader. An error that is no *state.Error means that nothing was written.
func (r *Registry) write(ctx context.Context, access state.Access, c *state.Change) (result state.Result, at position, err error) {
	if c.Action == state.Repair {
		if err := r.endGap(ctx); err != nil {
			return result, at, err
		}
	}
	err = r.writing.hold(ctx, func() error {
		_, end, err := r.leaderPositions(ctx)
		if err != nil {
			return err
		}
		plan, err := r.decide(ctx, end, access, c)
		if err != nil {
			return err
		}
		var id int32
		if plan.Writes() {
			if err := r.checkWritable(ctx, end); err != nil {
				return err
			}
			if id, err = r.reserveIDs(ctx, plan); err != nil {
				return err
			}
			if err := r.noteDeletedID(ctx, plan); err != nil {
				return err
			}
		}
		var records []state.Record
		records, result = plan.Finish(id)
		at = position{end.topicID, end.epoch, end.offset + int64(len(records))}
		if len(records) == 0 {
			return nil
		}
		err = r.appendAt(ctx, end, records)
		if id != 0 && err != nil && state.CodeOf(err) != state.OutcomeUnknown {
			r.spare = contextID{plan.Context, id} // the attempts of one request must not use up an id each
		}
		return err
	})
	return result, at, err
}

// decide waits until the state has reached the end of the log, and checks a change against it.
func (r *Registry) decide(ctx context.Context, end position, access state.Access, c *state.Change) (plan *state.Plan, err error) {
	waiting, release := r.tenure.Load().bound(ctx)
	defer release()
	s, err := r.await(waiting, end)
	if err != nil {
		return nil, err
	}
	if s.position != end {
		return nil, errLogMoved
	}
	plan, err = r.plan(ctx, s.state, access, c)
	if limit := r.o.Config().SchemaRegistry.MaxStateBytes(); err == nil && plan.Grows && s.state.Bytes() >= limit {
		return nil, state.Errorf(state.TooLarge, "The schemas take about %d bytes of memory, and the limit is %d. "+
			"Delete versions permanently, or raise schema.registry.max.bytes.", s.state.Bytes(), limit)
	}
	return plan, err
}

func (r *Registry) plan(ctx context.Context, s *state.State, access state.Access, c *state.Change) (plan *state.Plan, err error) {
	err = r.view(ctx, s, access, func(v state.View) error {
		return r.Compute(ctx, func() error {
			plan, err = v.Decide(ctx, c)
			return err
		})
	})
	return plan, err
}

// checkControllers enforces the first half of registry.R5.
func checkControllers(img *metadata.Image) error {
	if !img.Policy().OwnRecords {
		return state.Errorf(state.NotPermitted, "The schema registry serves only reads while the cluster has Apache Kafka's "+
			"controllers. Send changes to the previous registry until the takeover is complete.")
	}
	return nil
}

// checkNotMirrored refuses changes while a mirror copies the topic, or would copy it if its source had one.
func checkNotMirrored(img *metadata.Image) error {
	t := img.Topic(model.SchemasTopic)
	if t.Mirrored() {
		return state.Errorf(state.NotPermitted, "The schema registry serves only reads. %s", metadata.MirrorRefusal(t.MirroredBy(), t.Name, "takes no changes"))
	}
	if m := img.MirrorReserving(model.SchemasTopic); t == nil && m != nil {
		return state.Errorf(state.NotPermitted, "The schema registry does not create topic %s, because mirror %s selects that name. Send changes "+
			"to the registry of the source, or add %[1]s to topics.exclude with 'kbroker mirror alter %[2]s'.", model.SchemasTopic, m.Name)
	}
	return nil
}

func (r *Registry) beforeChange(ctx context.Context, logEnd int64) error {
	if r.o.BeforeChange == nil {
		return nil
	}
	return r.o.BeforeChange(ctx, logEnd)
}

// checkWritable returns an error if a record would be unsafe in the topic.
func (r *Registry) checkWritable(ctx context.Context, end position) error {
	img := r.o.Image()
	if err := cmp.Or(checkControllers(img), checkNotMirrored(img)); err != nil {
		return err
	}
	if r.expires(img) {
		return state.Errorf(state.NotPermitted, "The schema registry serves only reads: %s.", topicExpires)
	}
	if err := r.beforeChange(ctx, end.offset); err != nil {
		return err
	}
	group := r.o.Config().SchemaRegistry.PreviousGroup
	if group == "" {
		return nil
	}
	members, err := r.o.Cluster.GroupMembers(ctx, group)
	switch {
	case err != nil:
		return fmt.Errorf("it is not known whether another registry writes, because the coordinator of group %s does not answer: %w", group, err)
	case members > 0:
		return state.Errorf(state.NotPermitted, "The schema registry serves only reads while another registry writes to %s: "+
			"group %s has %d member(s). Send changes to that registry, or stop it.", model.SchemasTopic, group, members)
	}
	return nil
}

const topicExpires = "retention can delete schemas from topic _schemas. Run 'kbroker topic alter _schemas --config cleanup.policy=compact'"

// expires reports whether a topic that another program has created can lose records to retention.
func (r *Registry) expires(img *metadata.Image) bool {
	t, _ := r.o.Config().StoredTopic(img.Config(metadata.ResourceTopic, model.SchemasTopic)) // nil if it is invalid
	return img.Topic(model.SchemasTopic) != nil && t != nil && t.CleanupDelete && (t.Retention >= 0 || t.RetentionBytes >= 0)
}

// reserveIDs enforces registry.R1. It returns a new id if the plan needs one.
func (r *Registry) reserveIDs(ctx context.Context, plan *state.Plan) (int32, error) {
	if spare := r.spare; plan.NeedsID() && spare.context == plan.Context && spare.id > plan.UsedID {
		r.spare = contextID{}
		return spare.id, nil
	}
	if !plan.NeedsID() && plan.UsedID <= r.o.Image().HighestSchemaID(plan.Context) {
		return 0, nil
	}
	resp, err := r.askController(ctx, &private.SchemaIDsRequest{Context: plan.Context, Used: plan.UsedID, Allocate: plan.NeedsID()})
	if errors.Is(err, kerr.PolicyViolation) {
		return 0, state.Errorf(state.NotPermitted, "%v", err)
	}
	if err != nil {
		return 0, err
	}
	return resp.ID, nil
}

// noteDeletedID tells the controller of an id before its last record goes, so that no import takes it unawares.
func (r *Registry) noteDeletedID(ctx context.Context, plan *state.Plan) error {
	if plan.DeletedID <= r.o.Image().HighestDeletedSchemaID(plan.Context) {
		return nil
	}
	_, err := r.askController(ctx, &private.SchemaIDsRequest{Context: metadata.DeletedSchemaIDs(plan.Context), Used: plan.DeletedID})
	return err
}

func (r *Registry) askController(ctx context.Context, req *private.SchemaIDsRequest) (*private.SchemaIDsResponse, error) {
	answer, err := r.o.Cluster.Controller(ctx, req)
	if err != nil {
		return nil, fmt.Errorf("the controller does not answer: %w", err)
	}
	resp := answer.(*private.SchemaIDsResponse)
	return resp, errorOf(resp.ErrorCode, resp.ErrorMessage)
}

// maxRecordBytes leaves room for the largest schema, whose text grows when it is quoted.
const maxRecordBytes = 16 << 20

const flushKey = "flush.messages"

// isAdopted reports whether another program has created the topic. No other registry asks for a sync of each record.
func isAdopted(img *metadata.Image) bool {
	return img.Config(metadata.ResourceTopic, model.SchemasTopic)[flushKey] == ""
}

// createTopic is called for the first change, so that an unused registry leaves the name to a restore or a mirror.
func (r *Registry) createTopic(ctx context.Context) error {
	if err := checkNotMirrored(r.o.Image()); err != nil {
		return err
	}
	if err := r.beforeChange(ctx, 0); err != nil {
		return err
	}
	factor := r.o.Config().SchemaRegistry.ReplicationFactor
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = model.SchemasTopic, 1, factor
	set := func(name, value string) {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	set("cleanup.policy", "compact")
	set("compression.type", "producer")
	set(flushKey, "1") // records are rare, and other topics cannot be read without them
	set("max.message.bytes", strconv.Itoa(maxRecordBytes))
	set("min.insync.replicas", strconv.Itoa(int(factor+1)/2))
	set("unclean.leader.election.enable", "false")
	if r.o.Config().Tier.Enabled() {
		set("remote.storage.enable", "true")
		set("remote.upload.interval.ms", "10000") // a restore must not have to wait for a segment to roll
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.Topics = req.MaxVersion(), []kmsg.CreateTopicsRequestTopic{t}
	answer, err := r.o.Cluster.Controller(ctx, req)
	if err != nil {
		return fmt.Errorf("the controller does not answer: %w", err)
	}
	for _, created := range answer.(*kmsg.CreateTopicsResponse).Topics {
		switch err := errorOf(created.ErrorCode, created.ErrorMessage); {
		case errors.Is(err, kerr.InvalidReplicationFactor):
			return state.Errorf(state.Unavailable, "Topic %s cannot be created. %v Start the other brokers, or lower "+
				"schema.registry.topic.replication.factor.", model.SchemasTopic, err)
		case err != nil && !errors.Is(err, kerr.TopicAlreadyExists):
			return state.Errorf(state.StoreFailed, "Topic %s cannot be created. %v", model.SchemasTopic, err)
		}
	}
	r.ImageChanged()
	return nil
}

// maintenanceInterval spaces the attempts to secure what another registry has written.
const maintenanceInterval = 30 * time.Second

// maintain secures the records of another registry on the leader, without waiting for a change of its own.
func (r *Registry) maintain(ctx context.Context) {
	for ctx.Err() == nil {
		changed := r.published.Next()
		pause := loop.Forever
		if s := r.Loaded(); s != nil && r.tenure.Load().ID == r.o.NodeID {
			if err := r.secure(ctx, s); err != nil {
				r.o.Logger.Debug("the records of another schema registry are not secured yet", zap.Error(err))
				pause, changed = maintenanceInterval, nil
			}
		}
		r.loops.Sleep(ctx, pause, changed)
	}
}

// secure stores the highest ids in the metadata, and writes the tombstones that are missing.
func (r *Registry) secure(ctx context.Context, s *state.State) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	if err := checkControllers(r.o.Image()); err != nil {
		return err
	}
	for name, id := range s.HighestIDs() {
		if id <= r.o.Image().HighestSchemaID(name) {
			continue
		}
		if _, err := r.askController(ctx, &private.SchemaIDsRequest{Context: name, Used: id}); err != nil {
			return err
		}
	}
	if !s.NeedsRepair() {
		return nil
	}
	return r.retry(ctx, func(*tenure) error {
		_, _, err := r.write(ctx, state.AllowAll, &state.Change{Action: state.Repair})
		return err
	})
}
