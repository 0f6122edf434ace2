package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/private"
)

// LogDir is one log directory of a broker.
type LogDir struct {
	Broker int32  `json:"broker"`
	Path   string `json:"path"`
	Bytes  int64  `json:"bytes"` // of all its replicas
	// TotalBytes and UsableBytes describe the volume. They are -1 if unknown.
	TotalBytes  int64        `json:"totalBytes"`
	UsableBytes int64        `json:"usableBytes"`
	Cordoned    bool         `json:"cordoned"`
	Error       string       `json:"error,omitempty"` // set if the directory is offline
	Replicas    []ReplicaLog `json:"replicas"`
	// Strays counts the partition directories that the cluster does not use. See Client.CountStrays.
	Strays     int   `json:"strays"`
	StrayBytes int64 `json:"strayBytes"`
}

// ReplicaLog is the log of one replica.
type ReplicaLog struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Bytes     int64  `json:"bytes"`
	Lag       int64  `json:"offsetLag"`
	// Future marks a copy that will replace the replica's log in another directory.
	Future bool `json:"future"`
}

// LogDirs returns the directories of the brokers that answer, in order of broker and path.
func (c *Client) LogDirs(ctx context.Context) ([]LogDir, error) { return c.PartitionLogDirs(ctx, nil) }

// PartitionLogDirs is LogDirs with only the replicas of some partitions. Nil selects all.
func (c *Client) PartitionLogDirs(ctx context.Context, partitions kadm.TopicsSet) ([]LogDir, error) {
	ctx, cancel := HalfOfDeadline(ctx)
	defer cancel()
	described, err := c.Kadm.DescribeAllLogDirs(ctx, partitions)
	if err := c.tolerateShards("log directories", err); err != nil {
		return nil, err
	}
	dirs := []LogDir{}
	for _, d := range described.Sorted() {
		dir := LogDir{Broker: d.Broker, Path: d.Dir, TotalBytes: d.TotalBytes, UsableBytes: d.UsableBytes,
			Cordoned: d.IsCordoned, Replicas: []ReplicaLog{}}
		if d.Err != nil {
			dir.Error = d.Err.Error()
		}
		for _, p := range d.Topics.Sorted() {
			dir.Bytes += p.Size
			dir.Replicas = append(dir.Replicas, ReplicaLog{p.Topic, p.Partition, p.Size, p.OffsetLag, p.IsFuture})
		}
		dirs = append(dirs, dir)
	}
	return dirs, nil
}

// BrokerLogDirs returns the directories of one broker. Unlike LogDirs, it fails if that broker does not answer.
func (c *Client) BrokerLogDirs(ctx context.Context, broker int32) (kadm.DescribedLogDirs, error) {
	return c.Kadm.DescribeBrokerLogDirs(ctx, broker, nil)
}

// CountStrays fills in the strays of directories, which the Kafka client's own call drops. Apache Kafka reports none.
func (c *Client) CountStrays(ctx context.Context, dirs []LogDir) {
	var brokers []int32
	for _, d := range dirs {
		brokers = append(brokers, d.Broker)
	}
	described := c.DescribeDirs(ctx, slices.Compact(brokers), nil)
	for i := range dirs {
		d := &dirs[i]
		for _, answer := range described[d.Broker] {
			if answer.Dir == d.Path {
				d.Strays, d.StrayBytes = private.Strays(&answer)
			}
		}
	}
}

// DescribeDirs returns the directories of some brokers with the replicas of some partitions. It leaves out brokers that do not tell.
func (c *Client) DescribeDirs(ctx context.Context, brokers []int32, of kadm.TopicsSet) map[int32][]kmsg.DescribeLogDirsResponseDir {
	ctx, cancel := HalfOfDeadline(ctx)
	defer cancel()
	described := map[int32][]kmsg.DescribeLogDirsResponseDir{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	topics := []kmsg.DescribeLogDirsRequestTopic{} // nil would list all replicas
	for _, t := range of.Sorted() {
		topics = append(topics, kmsg.DescribeLogDirsRequestTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	for _, id := range brokers {
		wg.Go(func() {
			req := kmsg.DescribeLogDirsRequest{Topics: topics}
			if resp, err := req.RequestWith(ctx, c.Kgo.Broker(int(id))); err == nil {
				mu.Lock()
				defer mu.Unlock()
				described[id] = resp.Dirs
			}
		})
	}
	wg.Wait()
	return described
}

// ReplicaSizes holds the bytes of each replica by partition and broker.
type ReplicaSizes map[model.TopicPartition]map[int32]int64

// SizesOf indexes the replicas of log directories. It omits future logs.
func SizesOf(dirs []LogDir) ReplicaSizes {
	sizes := ReplicaSizes{}
	for _, d := range dirs {
		for _, r := range d.Replicas {
			tp := model.TopicPartition{Topic: r.Topic, Partition: r.Partition}
			if sizes[tp] == nil {
				sizes[tp] = map[int32]int64{}
			}
			if !r.Future {
				sizes[tp][d.Broker] = r.Bytes
			}
		}
	}
	return sizes
}

// Largest returns the size of a partition's largest replica, or 0 if none is known.
func (s ReplicaSizes) Largest(tp model.TopicPartition) (largest int64) {
	for _, size := range s[tp] {
		largest = max(largest, size)
	}
	return largest
}

// MoveToLogDir starts to move the replicas that a broker has of some partitions into another of its directories. It returns their
// names, and an error that names those that the broker refused.
func (c *Client) MoveToLogDir(ctx context.Context, broker int32, path string, in kadm.TopicsSet) ([]string, error) {
	dirs, err := c.LogDirs(ctx)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(dirs, func(d LogDir) bool { return d.Broker == broker && d.Path == path }) {
		return nil, fmt.Errorf("no running broker %d has the log directory %s; kbroker logdir list shows them", broker, path)
	}
	var hosted kadm.TopicsSet
	for tp, sizes := range SizesOf(dirs) {
		if _, ok := sizes[broker]; ok && in.Lookup(tp.Topic, tp.Partition) {
			hosted.Add(tp.Topic, tp.Partition)
		}
	}
	if len(hosted) == 0 {
		return nil, fmt.Errorf("broker %d has no replica of these partitions", broker)
	}
	results, err := c.AlterLogDir(ctx, broker, path, hosted)
	moving, failed := []string{}, PartitionErrors{}
	for _, r := range results.Sorted() {
		if failed.Add(r.Topic, r.Partition, r.Err); r.Err == nil {
			moving = append(moving, PartitionName(r.Topic, r.Partition))
		}
	}
	return moving, cmp.Or(err, failed.AsError())
}

// AlterLogDir is MoveToLogDir without its checks, and with the broker's own answer for each replica.
func (c *Client) AlterLogDir(
	ctx context.Context, broker int32, path string, in kadm.TopicsSet,
) (kadm.AlterReplicaLogDirsResponses, error) {
	return c.Kadm.AlterBrokerReplicaLogDirs(ctx, broker, kadm.AlterReplicaLogDirsReq{path: in})
}

// LogDirsOf is LogDirs for some brokers, or for all if none is named. It also warns about fenced brokers, which are not asked.
func (c *Client) LogDirsOf(ctx context.Context, brokers ...int32) ([]LogDir, error) {
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	for _, id := range brokers {
		if cluster.Broker(id) == nil {
			return nil, NoSuchBroker(id)
		}
	}
	wanted := func(id int32) bool { return len(brokers) == 0 || slices.Contains(brokers, id) }
	for _, b := range cluster.Brokers {
		if b.State == BrokerFenced && wanted(b.ID) {
			Lackf(c, "log directories are missing: broker %d is down", b.ID)
		}
	}
	dirs, err := c.LogDirs(ctx)
	return slices.DeleteFunc(dirs, func(d LogDir) bool { return !wanted(d.Broker) }), err
}

// CountHiddenTopics counts the topics on running brokers that the user may not describe. DescribeLogDirs lists them, because
// it needs only a permission on the cluster. With an error, the count is a lower bound.
func (c *Client) CountHiddenTopics(ctx context.Context, seen []Placement) (hidden int, err error) {
	listing, cancel := HalfOfDeadline(ctx)
	defer cancel()
	dirs, listErr := c.Kadm.DescribeAllLogDirs(listing, nil)
	unseen := map[string]bool{}
	for _, ofBroker := range dirs {
		ofBroker.EachPartition(func(p kadm.DescribedLogDirPartition) { unseen[p.Topic] = true })
	}
	for _, p := range seen {
		delete(unseen, p.Topic)
	}
	if len(unseen) == 0 {
		return 0, listErr
	}
	var req kmsg.MetadataRequest // The topics may also have been created or deleted a moment ago.
	for topic := range unseen {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	resp, err := req.RequestWith(ctx, c.Kgo)
	if err != nil {
		return 0, err
	}
	for _, t := range resp.Topics {
		if t.ErrorCode == kerr.TopicAuthorizationFailed.Code {
			hidden++
		}
	}
	return hidden, listErr
}
