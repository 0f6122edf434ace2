package compaction

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/protocol/private"
)

// erasureTimeout is enough for a broker to ask all others twice.
const erasureTimeout = 20 * time.Second

// ErrNoErasure means that the cluster cannot tell erasure times at all.
var ErrNoErasure = errors.New("erasure times need kbroker 0.8.0 or later on every broker and controller")

// Erasure says how far the deleted values of a compacted topic have left all copies.
type Erasure struct {
	Topic string `json:"topic"`
	// Time is the erasure time: every value that was deleted or overwritten before it is gone. It is zero while none is known.
	Time admin.Time `json:"time,omitzero"`
	// Mirror names the mirror that copies the topic, if any. A deletion then counts from the arrival of its tombstone in this cluster.
	Mirror string `json:"mirror,omitempty"`
	// DeadlineMs is how long the topic's configs allow an erasure to take, or 0 without a limit. OverdueMs is by how much it is late.
	DeadlineMs int64 `json:"deadlineMs"`
	OverdueMs  int64 `json:"overdueMs"`
	// Done is set if nothing is in the way.
	Done bool `json:"done"`
	// Brokers have searched their copies.
	Brokers []int32 `json:"brokers"`
	// Obstacles begin with those that need an operator. MoreObstacles counts those that are left out.
	Obstacles     []ErasureObstacle `json:"obstacles"`
	MoreObstacles int               `json:"moreObstacles,omitempty"`
	// NotCovered is what a receipt must name in addition to copies.NotCovered. Only ConfirmErasure sets it.
	NotCovered []string `json:"-"`
	// Unanswered is set if no broker has answered for the topic. DeadlineMs is then not known.
	Unanswered bool `json:"-"`
	// NoStore is set if the cluster is known to have no tiered storage.
	NoStore bool `json:"-"`
}

// ErasureObstacle is a copy that may hold deleted values, or a place that cannot be searched.
type ErasureObstacle = copies.Obstacle

// Erased reports whether every value that a record below the offsets has deleted or overwritten has left every copy. below is by
// partition. It does not wait and forces no compaction. For a caller with ALTER on the topic, the brokers remove replaced files and
// objects before their delays have passed.
func Erased(ctx context.Context, c *admin.Client, topic string, below map[int32]int64) (Erasure, error) {
	return ConfirmErasure(ctx, c, topic, below, nil, nil)
}

// ConfirmErasure is Erased, but also asks about the records below some log starts, which the first segment of a replica may still have.
// If there is a receipt and the result is Done, the broker writes it to its audit log.
func ConfirmErasure(ctx context.Context, c *admin.Client, topic string, below, starts map[int32]int64, receipt *copies.Receipt) (Erasure, error) {
	if _, err := admin.MustExist(ctx, c.Kadm, topic); err != nil {
		return Erasure{}, err
	}
	all, err := askErasures(ctx, c, copies.Query{Topics: []string{topic}, Below: below, Starts: starts, Hurry: true, Receipt: receipt})
	if err != nil || len(all) == 0 {
		return unknownErasure(topic), err
	}
	return all[0], nil
}

// unknownErasure stands for a topic that no broker has answered for.
func unknownErasure(topic string) Erasure {
	return Erasure{Topic: topic, Unanswered: true, Brokers: []int32{}, Obstacles: []ErasureObstacle{{
		Kind: copies.KindBroker, Broker: copies.None, Partition: copies.None,
		What: "the broker that watches the topic has not answered", Remedy: "if that lasts, see kbroker health"}}}
}

// Erasures has the brokers search for the named topics. Without names, it returns the last results for all. It leaves out the topics
// that are not compacted, and those whose broker does not answer.
func Erasures(ctx context.Context, c *admin.Client, names ...string) ([]Erasure, error) {
	return askErasures(ctx, c, copies.Query{Topics: names})
}

// AddErasures sets Erasure in the first partition of each topic, and returns those. partitions is the result of Compaction for the
// names. A cluster that cannot tell erasure times gets none.
func AddErasures(ctx context.Context, c *admin.Client, partitions []Partition, names ...string) (added []Erasure) {
	if deadline, ok := ctx.Deadline(); ok { // a broker that hangs must leave time to show the rest
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)*3/4)
		defer cancel()
	}
	all, err := Erasures(ctx, c, names...)
	if errors.Is(err, ErrNoErasure) {
		return nil
	}
	for i := range partitions {
		topic := partitions[i].Topic
		if topic == "" || i > 0 && partitions[i-1].Topic == topic || len(names) == 0 && model.IsInternalTopic(topic) {
			continue
		}
		e := unknownErasure(topic)
		if at, found := slices.BinarySearchFunc(all, topic, func(e Erasure, name string) int { return cmp.Compare(e.Topic, name) }); found {
			e = all[at]
		} else if err != nil {
			e.Obstacles[0].What += ": " + err.Error()
		}
		partitions[i].Erasure, added = &e, append(added, e)
	}
	return added
}

func askErasures(ctx context.Context, c *admin.Client, q copies.Query) (all []Erasure, err error) {
	brokers, err := c.Kadm.ListBrokers(ctx)
	if err != nil {
		return nil, err
	}
	links := c.LookupBrokers()
	defer links.Close()
	ctx, cancel := context.WithTimeout(ctx, erasureTimeout)
	defer cancel()
	type answer struct {
		topics []copies.Status
		err    error
	}
	answers := make(chan answer, len(brokers))
	for _, b := range brokers {
		go func() {
			topics, err := askErasure(ctx, links, b, q)
			answers <- answer{topics, err}
		}()
	}
	seen, answered := map[string]bool{}, false
	for range brokers {
		a := <-answers
		if errors.Is(a.err, ErrNoErasure) || errors.Is(a.err, kerr.ClusterAuthorizationFailed) || errors.Is(a.err, kerr.UnknownTopicOrPartition) {
			return nil, a.err
		}
		err, answered = cmp.Or(err, a.err), answered || a.err == nil
		for _, s := range a.topics {
			if !seen[s.Topic] {
				seen[s.Topic], all = true, append(all, erasureOf(s))
			}
		}
		if len(all) > 0 && len(all) == len(q.Topics) {
			break
		}
	}
	if !answered {
		return nil, err
	}
	lists.SortFunc(all, func(a, b Erasure) int { return cmp.Compare(a.Topic, b.Topic) })
	return all, nil
}

func askErasure(ctx context.Context, links *admin.LookupBrokers, b kadm.BrokerDetail, q copies.Query) (topics []copies.Status, err error) {
	req := &private.DescribeErasureRequest{}
	if req.Query, err = json.Marshal(q); err != nil {
		return nil, err
	}
	resp, err := links.Ask(ctx, b, req)
	if errors.Is(err, peer.ErrUnsupported) {
		return nil, ErrNoErasure
	} else if err != nil {
		return nil, admin.NoAnswer(b, err)
	}
	answer := resp.(*private.DescribeErasureResponse)
	if err = kerr.ErrorForCode(answer.ErrorCode); errors.Is(err, kerr.UnsupportedVersion) {
		return nil, ErrNoErasure
	} else if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return nil, admin.Refused("the cluster", err, "searching its copies needs the permission DESCRIBE on the cluster")
	} else if err != nil {
		return nil, admin.Refused(fmt.Sprintf("broker %d", b.NodeID), err, *cmp.Or(answer.ErrorMessage, new("")))
	}
	return decodeStatuses(q, answer.Result)
}

func decodeStatuses(q copies.Query, result []byte) (topics []copies.Status, err error) {
	if err = json.Unmarshal(result, &topics); q.Records == nil {
		return topics, err
	}
	if err == nil { // The broker has ignored q.Records, and speaks of compaction.
		return nil, ErrNoErasure
	}
	var status copies.RecordStatus
	err = json.Unmarshal(result, &status)
	return status.Topics, err
}

func erasureOf(s copies.Status) Erasure {
	return Erasure{Topic: s.Topic, Time: admin.TimeOf(max(-1, s.Time.UnixMilli())), DeadlineMs: s.Deadline.Milliseconds(),
		OverdueMs: s.Overdue.Milliseconds(),
		Done:      s.Done, Brokers: append([]int32{}, s.Brokers...), Obstacles: append([]ErasureObstacle{}, s.Obstacles...), MoreObstacles: s.More,
		NotCovered: s.NotCovered, NoStore: s.NoStore, Mirror: s.Mirror}
}
