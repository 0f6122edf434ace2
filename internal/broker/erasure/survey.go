package erasure

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

const (
	answerTimeout = 2*searchTime + time.Second
	// maxObstacles bounds the obstacles that are named for one topic.
	maxObstacles = 20
)

// survey is what all brokers have said about one topic.
type survey struct {
	topic *metadata.Topic
	// began is a time before any of them was asked, or zero if the clock is not trusted.
	began   time.Time
	brokers []int32
	logs    []heldLog
	// general are the obstacles that hold for all offsets.
	general []copies.Obstacle
}

type heldLog struct {
	broker int32
	copies.Log
}

// ask surveys some topics. Every broker is asked, because one without a replica may have a stray. q has only Hurry and Records.
func (s *Service) ask(ctx context.Context, img *metadata.Image, topics []*metadata.Topic, q copies.Query) []*survey {
	began := time.Now()
	q.Disturbed = map[string]int64{}
	if !s.o.Host.ClockTrusted(began) {
		began = time.Time{}
	}
	for _, t := range topics {
		q.Topics = append(q.Topics, t.Name)
		if t.Tiered() {
			s.update(t, func(w *watch) { q.Disturbed[t.Name] = w.disturbed })
		}
	}
	brokers := slices.Collect(img.Brokers())
	reports, errs := make([][]copies.Report, len(brokers)), make([]error, len(brokers))
	var wg sync.WaitGroup
	for i, b := range brokers {
		wg.Go(func() { reports[i], errs[i] = s.askBroker(ctx, b, q) })
	}
	wg.Wait()
	surveys, removed := make([]*survey, len(topics)), removedBrokers(img, s.o.Host.Config().Log.WipedBrokers)
	for i, t := range topics {
		v, layout := &survey{topic: t, began: began, general: slices.Concat(removed, formerTiers(img, t))}, layoutFor(q, t)
		for j, b := range brokers {
			switch {
			case errs[j] != nil:
				v.general = append(v.general, unsearched(b.ID, errs[j]))
			case reports[j][i].Layout != layout:
				v.general = append(v.general, brokerObstacle(b.ID, "the topic's replicas or leaders are changing", seeHealth))
				v.addLoose(b.ID, &reports[j][i]) // A stray contradicts the erasure time whoever leads.
			default:
				v.add(b.ID, &reports[j][i])
			}
		}
		if p := slices.IndexFunc(t.Partitions, func(p *metadata.Partition) bool { return p.Leader == model.NoLeader }); p >= 0 {
			v.general = append(v.general, copies.Obstacle{Kind: copies.KindReplica, Broker: copies.None, Partition: int32(p),
				What: fmt.Sprintf("partition %d has no leader", p), Remedy: seeHealth})
		}
		if len(v.general) > 0 {
			s.update(t, func(w *watch) { w.disturbed++ })
		}
		surveys[i] = v
	}
	s.addLateWrites(ctx, img, surveys, q.Hurry)
	return surveys
}

func (s *Service) askBroker(ctx context.Context, b *metadata.Broker, q copies.Query) (reports []copies.Report, err error) {
	if b.ID == s.o.NodeID {
		return s.searcher.search(ctx, q)
	}
	if b.Fenced {
		return nil, errDown
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	req := &private.DescribeErasureRequest{OwnCopies: true}
	if req.Query, err = json.Marshal(q); err != nil {
		return nil, err
	}
	resp, err := s.o.Send(ctx, b.ID, req)
	if err != nil {
		return nil, err
	}
	answer := resp.(*private.DescribeErasureResponse)
	if answer.ErrorMessage != nil {
		return nil, errors.New(*answer.ErrorMessage)
	}
	if err = cmp.Or(kerr.ErrorForCode(answer.ErrorCode), json.Unmarshal(answer.Result, &reports)); err == nil && len(reports) != len(q.Topics) {
		err = fmt.Errorf("it has answered for %d of %d topics", len(reports), len(q.Topics))
	}
	return reports, err
}

// errDown is the error of a broker that the controller has fenced.
var errDown = errors.New("it is down")

// unsearched returns the obstacle for a broker without a report. One failed request does not show that the broker is lost.
func unsearched(id int32, err error) copies.Obstacle {
	remedy := "ask again; " + seeHealth
	if errors.Is(err, errDown) {
		remedy = "bring it back; only if it is gone for good, remove it and wipe its disks"
	}
	return brokerObstacle(id, "it cannot be searched: "+err.Error(), remedy)
}

// namesReturnedBroker reports whether a status says of a running broker that it is down.
func namesReturnedBroker(status copies.Status, img *metadata.Image) bool {
	return slices.ContainsFunc(status.Obstacles, func(o copies.Obstacle) bool {
		b := img.Broker(o.Broker)
		return b != nil && !b.Fenced && o == unsearched(b.ID, errDown)
	})
}

func brokerObstacle(id int32, what, remedy string) copies.Obstacle {
	return copies.Obstacle{Kind: copies.KindBroker, Broker: id, Partition: copies.None, What: what, Remedy: remedy}
}

func removedBrokers(img *metadata.Image, wiped []string) (found []copies.Obstacle) {
	for _, id := range img.DepartedBrokers() {
		if !slices.Contains(wiped, strconv.Itoa(int(id))) {
			o := brokerObstacle(id, "it was removed from the cluster, and its disks may still have records",
				"wipe them, then add its id to the cluster's config erasure.wiped.brokers")
			o.NeedsOperator = true
			found = append(found, o)
		}
	}
	return found
}

func (v *survey) addLoose(broker int32, r *copies.Report) {
	for _, o := range r.Obstacles {
		o.Broker, o.Partition = broker, copies.None
		v.general = append(v.general, o)
	}
}

func (v *survey) add(broker int32, r *copies.Report) {
	v.brokers = append(v.brokers, broker)
	v.addLoose(broker, r)
	for _, l := range r.Logs {
		if v.topic.Partition(l.Partition) != nil {
			v.logs = append(v.logs, heldLog{broker, l})
		}
	}
}

// covers reports whether a broker has answered with all its replicas open, and has no other copy or place that it could not search.
func (v *survey) covers(broker int32) bool {
	return slices.Contains(v.brokers, broker) &&
		!slices.ContainsFunc(v.general, func(o copies.Obstacle) bool { return o.Broker == broker && o.Kind != copies.KindTier }) &&
		!slices.ContainsFunc(v.logs, func(l heldLog) bool { return l.broker == broker && !l.Tier && l.End < 0 })
}

// ends returns the highest log end of each partition. If complete is set, every record that was committed when the survey began lies
// below them, whoever led then.
func (v *survey) ends(img *metadata.Image) (ends []int64, complete bool) {
	ends, missing := make([]int64, len(v.topic.Partitions)), 0
	for _, p := range v.topic.Partitions {
		for _, id := range p.Replicas {
			if img.Broker(id) != nil || p.Leader == model.NoLeader {
				missing++
			}
		}
	}
	for _, l := range v.logs {
		if !l.Tier && l.End >= 0 {
			ends[l.Partition] = max(ends[l.Partition], l.End)
			missing--
		}
	}
	return ends, missing == 0
}

// starts returns the highest log start of each partition.
func (v *survey) starts() []int64 {
	starts := make([]int64, len(v.topic.Partitions))
	for _, l := range v.logs {
		starts[l.Partition] = max(starts[l.Partition], l.Start)
	}
	return starts
}

// among returns the log's offset in a list. Newer partitions have none.
func (l *heldLog) among(offsets []int64) int64 {
	if int(l.Partition) < len(offsets) {
		return offsets[l.Partition]
	}
	return 0
}

// lacks reports whether the log may have a value that a record below the mark's ends has replaced, or one below its starts.
func (l *heldLog) lacks(below mark) bool {
	return l.End < 0 || l.Erased < l.among(below.Ends) || l.Gone < l.among(below.Starts)
}

// shows reports whether nothing is in the way of the offsets.
func (v *survey) shows(below mark) bool {
	return len(v.general) == 0 && !slices.ContainsFunc(v.logs, func(l heldLog) bool { return l.lacks(below) })
}

// status names what is in the way of the offsets.
func (v *survey) status(below mark) copies.Status {
	found := slices.Clone(v.general)
	for i := range v.logs {
		if l := &v.logs[i]; l.lacks(below) {
			o := l.obstacle(v.topic.Name, l.among(below.Ends), l.among(below.Starts))
			o.Broker, o.Partition = l.broker, l.Partition
			found = append(found, o)
		}
	}
	s := copies.Status{Topic: v.topic.Name, Brokers: v.brokers, Done: len(found) == 0}
	s.Obstacles, s.More = mostUrgent(found)
	return s
}

func (l *heldLog) obstacle(topic string, below, start int64) copies.Obstacle {
	needs, what := max(below, l.Needs), "the replica"
	if l.Tier {
		what = "the tier"
	}
	remedy := func(upTo int64) string {
		if l.WaitsFor != "" && l.WaitsAt < upTo {
			return "it waits for " + l.WaitsFor
		}
		return "wait for the next pass, which takes further writes or max.compaction.lag.ms, or run kbroker compaction run " + topic + " --keep-tombstones"
	}
	switch o := l.Obstacle; {
	case o != nil && (l.Clean >= needs && l.Purged >= start || o.Kind == copies.KindReplica || o.Kind == copies.KindKept || l.Clean == 0):
		return *o
	case l.Clean < needs:
		return copies.Obstacle{Kind: copies.KindCompaction, What: fmt.Sprintf("%s is compacted up to offset %d of %d", what, l.Clean, needs),
			Remedy: remedy(needs)}
	case l.Purged < start:
		return copies.Obstacle{Kind: copies.KindCompaction, What: fmt.Sprintf("%s may have records below the log start, offset %d", what, start),
			Remedy: remedy(start)}
	}
	return copies.Obstacle{Kind: copies.KindBroker, What: "the search has not reached " + what + " yet", Remedy: "ask again"}
}

// mostUrgent puts first what needs an operator, and last what is about to go.
func mostUrgent(all []copies.Obstacle) (named []copies.Obstacle, more int) {
	order := []string{
		copies.KindKept, copies.KindBroker, copies.KindReplica, copies.KindCompaction, copies.KindTier, copies.KindCache, copies.KindReader,
		copies.KindFile,
	}
	rank := func(o copies.Obstacle) int {
		if o.NeedsOperator {
			return -1
		}
		return slices.Index(order, o.Kind)
	}
	lists.SortStableFunc(all, func(a, b copies.Obstacle) int { return cmp.Compare(rank(a), rank(b)) })
	n := min(len(all), maxObstacles)
	return slices.Clone(all[:n]), len(all) - n
}
