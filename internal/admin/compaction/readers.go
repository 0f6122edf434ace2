package compaction

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/base/reading"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// ReaderState says what becomes of the tombstones that a group has not read.
type ReaderState string

// The states of a Reader.
const (
	// ReaderMissed means that some were removed, so the group may keep keys that are deleted.
	ReaderMissed ReaderState = "missed"
	// ReaderHeld means that their removal waits for a group that the topic names.
	ReaderHeld ReaderState = "held"
	// ReaderPossiblyMissed means that some were removed, but the reader has probably not seen the values that they delete.
	ReaderPossiblyMissed ReaderState = "possibly-missed"
	// ReaderReset means that a client was told to start over.
	ReaderReset ReaderState = "reset"
)

func (s ReaderState) urgency() int {
	return slices.Index([]ReaderState{ReaderPossiblyMissed, ReaderReset, ReaderHeld, ReaderMissed}, s)
}

// Reader is a group or a client that has missed tombstones of a partition, or a named group that has yet to read some.
type Reader struct {
	Group string `json:"group"`
	// ClientID and Host are set instead of Group.
	ClientID  string      `json:"clientId,omitempty"`
	Host      string      `json:"host,omitempty"`
	Topic     string      `json:"topic"`
	Partition int32       `json:"partition"`
	Committed int64       `json:"committed"`
	State     ReaderState `json:"state"`
	// Held is set if the topic's compaction.coordination.groups names the group.
	Held bool `json:"held"`
	// Due is when delete.retention.ms ends for the first unread tombstone, and Deadline is when the timeout ends the hold on it.
	Due      admin.Time `json:"due,omitzero"`
	Deadline admin.Time `json:"deadline,omitzero"`
	// Missed is when the group last missed tombstones, and MissedFrom is its offset at the first time.
	Missed     admin.Time `json:"missed,omitzero"`
	MissedFrom int64      `json:"missedFrom,omitempty"`
	// Resumed is set if the reader has gone on after a sure miss.
	Resumed bool `json:"resumed,omitempty"`
	// Reset is when a client was told to start over.
	Reset admin.Time `json:"reset,omitzero"`
	// Expired is set for a group that has not read on after its miss, and whose offset has expired since.
	Expired bool `json:"expired,omitempty"`
}

// UnreadTombstones lists the groups that are behind the tombstones of compacted topics, the most urgent first.
type UnreadTombstones struct {
	// Complete is false if a coordinator has not answered or has left out groups that have not expired. An empty list then proves nothing.
	Complete bool           `json:"complete"`
	Readers  []Reader       `json:"readers"`
	Advice   []ReaderAdvice `json:"advice"`
	// Clients are the consumers that have fetched below removed tombstones, but not at the offset of a group.
	Clients []Reader `json:"clients,omitempty"`
}

func unreadTombstonesOf(readers []Reader, complete bool) *UnreadTombstones {
	readers = append([]Reader{}, readers...)
	lists.SortFunc(readers, func(a, b Reader) int {
		return cmp.Or(cmp.Compare(b.State.urgency(), a.State.urgency()), cmp.Compare(a.Group, b.Group),
			cmp.Compare(a.ClientID, b.ClientID), cmp.Compare(a.Host, b.Host), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	u := &UnreadTombstones{Complete: complete, Readers: []Reader{}, Advice: adviseReaders(readers)}
	for _, r := range readers {
		if r.Host == "" {
			u.Readers = append(u.Readers, r)
		} else {
			u.Clients = append(u.Clients, r)
		}
	}
	return u
}

// Distribute gives each partition its part of the list.
func (u *UnreadTombstones) Distribute(partitions []Partition) {
	if u == nil {
		return
	}
	readers := map[model.TopicPartition][]Reader{}
	for _, r := range slices.Concat(u.Readers, u.Clients) {
		tp := model.TopicPartition{Topic: r.Topic, Partition: r.Partition}
		readers[tp] = append(readers[tp], r)
	}
	for i := range partitions {
		p := &partitions[i]
		p.Unread = unreadTombstonesOf(readers[model.TopicPartition{Topic: p.Topic, Partition: p.Partition}], u.Complete)
	}
}

// UnreadInTopics asks all coordinators about the named topics, or about all. It returns nil for a cluster that does not track
// the removal of tombstones. A failure makes the result incomplete and is reported to Warn.
func UnreadInTopics(ctx context.Context, c *admin.Client, names ...string) *UnreadTombstones {
	q := readersQuery{stateTopics: []string{model.GroupMetadataTopic, model.ShareGroupStateTopic}}
	q.request.Clients = true
	if len(names) > 0 {
		topics, err := admin.MustExist(ctx, c.Kadm, names...)
		if err != nil {
			return finishReaders(c, nil, err)
		}
		for _, t := range topics {
			q.request.TopicIDs = append(q.request.TopicIDs, t.ID)
		}
	}
	return askCoordinators(ctx, c, q)
}

// Group is a group together with the result of UnreadByGroup.
type Group struct {
	*admin.Group
	Unread *UnreadTombstones `json:"unreadTombstones,omitempty"`
}

// UnreadByGroup is UnreadInTopics for one group.
func UnreadByGroup(ctx context.Context, c *admin.Client, g *admin.Group) *UnreadTombstones {
	q := readersQuery{request: private.DescribeReadersRequest{Groups: []string{g.Group}}}
	if g.Type == admin.ShareGroup { // each of its partitions has a coordinator of its own
		q.stateTopics = []string{model.ShareGroupStateTopic}
	} else {
		q.coordinator = &g.Coordinator
	}
	return askCoordinators(ctx, c, q)
}

type readersQuery struct {
	request private.DescribeReadersRequest
	// coordinator is the only broker to ask. If it is nil, all are asked, and each partition of stateTopics needs a leader.
	coordinator *int32
	stateTopics []string
}

var errUntracked = errors.New("it tracks the removal of tombstones only under kbroker's controllers")

func askCoordinators(ctx context.Context, c *admin.Client, q readersQuery) *UnreadTombstones {
	ctx, cancel := admin.HalfOfDeadline(ctx)
	defer cancel()
	cluster, err := locateCoordinators(ctx, c, q)
	brokers := cluster.Brokers
	if err != nil || len(brokers) == 0 {
		return finishReaders(c, nil, cmp.Or[error](err, kerr.CoordinatorNotAvailable))
	}
	pool := peer.NewPool(admin.PeerOptions(c.Kgo))
	defer pool.Close()
	answers, errs := make([]*private.DescribeReadersResponse, len(brokers)), make([]error, len(brokers))
	var wg sync.WaitGroup
	for i, b := range brokers {
		wg.Go(func() { answers[i], errs[i] = askCoordinator(ctx, c, pool, b, q.request) })
	}
	wg.Wait()
	answers = slices.DeleteFunc(answers, func(a *private.DescribeReadersResponse) bool { return a == nil })
	if len(answers) == 0 && errors.Is(errors.Join(errs...), errUntracked) {
		return nil
	}
	return finishReaders(c, answers, append(errs, leaderlessCoordinators(cluster.Topics, q.stateTopics))...)
}

// locateCoordinators returns the brokers to ask. It does not look the state topics up by name, because they may not exist yet, and
// most users may not describe them.
func locateCoordinators(ctx context.Context, c *admin.Client, q readersQuery) (kadm.Metadata, error) {
	if q.coordinator == nil {
		return c.Kadm.Metadata(ctx)
	}
	cluster, err := c.Kadm.BrokerMetadata(ctx)
	cluster.Brokers = slices.DeleteFunc(cluster.Brokers, func(b kadm.BrokerDetail) bool { return b.NodeID != *q.coordinator })
	return cluster, err
}

// askCoordinator returns an answer together with an error if the broker has told only a part.
func askCoordinator(
	ctx context.Context, c *admin.Client, pool *peer.Pool, b kadm.BrokerDetail, req private.DescribeReadersRequest,
) (*private.DescribeReadersResponse, error) {
	if err := checkTracked(ctx, c, b); err != nil {
		return nil, err
	}
	resp, err := pool.Do(ctx, admin.BrokerAddress(b), &req)
	if err != nil {
		return nil, admin.NoAnswer(b, err)
	}
	answer := resp.(*private.DescribeReadersResponse)
	if answer.Omitted > 0 {
		err = fmt.Errorf("broker %d has left out the %d least urgent entries; ask about one topic or group", b.NodeID, answer.Omitted)
	}
	return answer, cmp.Or(admin.RefusedCode(fmt.Sprint("broker ", b.NodeID), answer.ErrorCode, nil), err)
}

// checkTracked returns errUntracked for a cluster with Apache Kafka's controllers. One of its brokers might answer a private request by
// closing the connection and logging an error.
func checkTracked(ctx context.Context, c *admin.Client, b kadm.BrokerDetail) error {
	versions, err := c.APIVersions(ctx, c.Kgo.Broker(int(b.NodeID)))
	if err == nil {
		err = kerr.ErrorForCode(versions.ErrorCode)
	}
	if err != nil {
		return admin.NoAnswer(b, err)
	}
	if admin.SoftwareOf(versions).Finalized[metadata.FeatureKbrokerVersion] < metadata.OldestServedLevel {
		return fmt.Errorf("broker %d: %w", b.NodeID, errUntracked)
	}
	return nil
}

// leaderlessCoordinators returns an error if a partition of the coordinators' topics has no leader, so that no broker answers
// for its groups.
func leaderlessCoordinators(visible kadm.TopicDetails, topics []string) error {
	var names []string
	for _, topic := range topics {
		for _, p := range visible[topic].Partitions {
			if p.Leader < 0 {
				names = append(names, admin.PartitionName(topic, p.Partition))
			}
		}
	}
	if len(names) > 0 {
		return fmt.Errorf("%w for %s", admin.ErrNoLeader, admin.AbridgePartitions(names))
	}
	return nil
}

func finishReaders(c *admin.Client, answers []*private.DescribeReadersResponse, errs ...error) *UnreadTombstones {
	complete := true
	for _, err := range errs {
		if err != nil {
			complete = false
			admin.Lackf(c, "the list of groups with unread tombstones is incomplete: %v", err)
		}
	}
	var readers []Reader
	for _, answer := range answers {
		for _, r := range answer.Readers {
			if reader := readerOf(r); reader.State != ReaderHeld || reader.Held { // A broker of 0.10.0 lists every group that is behind.
				readers = append(readers, reader)
			}
		}
	}
	return unreadTombstonesOf(readers, complete)
}

func readerOf(r private.Reader) Reader {
	optional := func(millis int64) admin.Time { return admin.TimeOf(cmp.Or(millis, -1)) }
	out := Reader{
		Group: r.Group, Topic: r.Topic, Partition: r.Partition, Committed: r.Offset, State: ReaderHeld, Held: r.Held,
		Due: optional(r.DueMs), Deadline: optional(r.DeadlineMs), Missed: optional(r.MissedMs), MissedFrom: r.MissedFrom,
		ClientID: r.Client.Name, Host: r.Client.Host, Resumed: r.Grade >= reading.Skipped, Reset: optional(r.RefusedMs),
		Expired: r.IsExpiredGroup(),
	}
	switch {
	case r.MissedMs != 0 && r.Grade != reading.Possible:
		out.State = ReaderMissed
	case r.RefusedMs != 0:
		out.State = ReaderReset
	case r.MissedMs != 0 && (r.DueMs == 0 || !r.Held):
		out.State = ReaderPossiblyMissed
	}
	return out
}
