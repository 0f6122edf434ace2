package admin

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/base/model"
)

// sizesTimeout keeps a silent broker from holding up a list. PartitionLogDirs takes half of it.
const sizesTimeout = 6 * time.Second

// SizedTopic is a topic in a list, with its size.
type SizedTopic struct {
	TopicSummary
	// Bytes is the disk space of one replica of each partition. It is -1 unless an in-sync replica of every partition has answered.
	Bytes   int64       `json:"bytes"`
	AtLeast LowerBounds `json:"atLeast,omitempty"`
}

// SizedTopics is Topics with the sizes. They are unknown, without a warning, to a user who may not describe the cluster.
func SizedTopics(ctx context.Context, c *Client, internal bool) ([]SizedTopic, error) {
	topics, err := c.TopicDetails(ctx, internal)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, sizesTimeout)
	defer cancel()
	var dirs []LogDir
	if len(topics) > 0 && NewRights(c).OnCluster(ctx, kadm.OpDescribe) {
		// This client has no warnings, because one replica is enough for a size.
		if dirs, err = New(c.Kgo).LogDirs(ctx); err != nil {
			c.Warnf("the sizes are unknown: %v", err)
		}
	}
	sizes, out := SizesOf(dirs), []SizedTopic{}
	for _, t := range topics.Sorted() {
		sized := SizedTopic{TopicSummary: SummaryOf(&t)}
		sized.Bytes = sized.AtLeast.Put("bytes", sizeOfTopic(&t, sizes))
		out = append(out, sized)
	}
	return out, nil
}

func sizeOfTopic(t *kadm.TopicDetail, sizes ReplicaSizes) (sum Figure) {
	if len(t.Partitions) == 0 {
		sum.Add(-1)
	}
	for _, p := range t.Partitions {
		largest := int64(-1)
		for _, broker := range p.ISR {
			if size, known := sizes[model.TopicPartition{Topic: t.Topic, Partition: p.Partition}][broker]; known {
				largest = max(largest, size)
			}
		}
		sum.Add(largest)
	}
	return sum
}
