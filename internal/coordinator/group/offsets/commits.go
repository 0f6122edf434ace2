package offsets

// TopicCommits holds one group's offsets in one topic.
type TopicCommits struct {
	Group, Topic string
	Partitions   []PartitionCommit
	// TopicPartitions is the number of the topic's partitions, including those without a commit.
	TopicPartitions int
	// Subscribed is set by the coordinator if members of the group read the topic.
	Subscribed bool
}

// PartitionCommit is the offset of one partition.
type PartitionCommit struct {
	Partition int32
	Offset    int64
}

// AllCommits copies the newest offsets of all groups for monitoring, in no particular order. It leaves out negative offsets and
// those of open transactions and deleted topics. Unlike Fetch, it includes commits that are still being replicated.
func (s *Store) AllCommits() (out []TopicCommits) {
	img := s.env.Image()
	for group, topics := range s.groups {
		for name, partitions := range topics {
			topic := img.Topic(name)
			if topic == nil {
				continue
			}
			commits := make([]PartitionCommit, 0, len(partitions))
			for p, v := range partitions {
				if v.Offset >= 0 && (v.TopicID.IsZero() || v.TopicID == topic.ID) {
					commits = append(commits, PartitionCommit{p, v.Offset})
				}
			}
			if len(commits) > 0 {
				out = append(out, TopicCommits{Group: group, Topic: name, Partitions: commits, TopicPartitions: len(topic.Partitions)})
			}
		}
	}
	return out
}
