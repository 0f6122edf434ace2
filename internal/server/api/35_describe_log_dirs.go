package api

import (
	"context"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
)

// DescribeLogDirs (key 35) lists this broker's log directories and the sizes of their replicas (KIP-113).
func describeLogDirsAPI() API {
	return API{
		Key: 35, Min: 0, Max: 5,
		Since: []string{"v3 top-level error", "v4 sizes of volumes (KIP-827)", "v5 cordoned directories (KIP-1066)"},
		Deviations: []string{
			"Version 0 is served although Apache Kafka 4 has dropped it.",
		},
		serve: answer((*Service).describeLogDirs),
	}
}

func (s *Service) describeLogDirs(_ context.Context, r *Request, q *kmsg.DescribeLogDirsRequest) *kmsg.DescribeLogDirsResponse {
	resp := kmsg.NewPtrDescribeLogDirsResponse()
	if !s.mayCluster(r, kmsg.ACLOperationDescribe) {
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		return resp
	}
	for _, dir := range s.Data.LogDirs(logDirFilter(q)) {
		rd := kmsg.NewDescribeLogDirsResponseDir()
		rd.Dir, rd.ErrorCode = absolutePath(dir.Path), protocol.CodeOf(dir.Err)
		rd.TotalBytes, rd.UsableBytes, rd.IsCordoned = dir.TotalBytes, dir.UsableBytes, dir.Cordoned
		rd.Topics = logDirTopics(dir.Replicas)
		private.SetStrays(&rd, dir.Strays.Count, dir.Strays.Bytes)
		if dir.VerifiesCopies {
			private.SetVerifiesCopies(&rd)
		}
		resp.Dirs = append(resp.Dirs, rd)
	}
	return resp
}

// absolutePath names a directory as Kafka does. A client does not know the broker's working directory.
func absolutePath(dir string) string {
	if abs, err := filepath.Abs(dir); err == nil && !filepath.IsAbs(dir) {
		return abs
	}
	return dir
}

// logDirFilter selects the partitions that a request names. A nil filter selects all.
func logDirFilter(q *kmsg.DescribeLogDirsRequest) func(model.TopicPartition) bool {
	if q.Topics == nil {
		return nil
	}
	asked := map[model.TopicPartition]bool{}
	for i := range q.Topics {
		for _, p := range q.Topics[i].Partitions {
			asked[model.TopicPartition{Topic: q.Topics[i].Topic, Partition: p}] = true
		}
	}
	return func(tp model.TopicPartition) bool { return asked[tp] }
}

func logDirTopics(replicas []logstore.ReplicaInfo) []kmsg.DescribeLogDirsResponseDirTopic {
	lists.SortFunc(replicas, func(a, b logstore.ReplicaInfo) int { return a.Compare(b.TopicPartition) })
	var topics []kmsg.DescribeLogDirsResponseDirTopic
	for _, rep := range replicas {
		if n := len(topics); n == 0 || topics[n-1].Topic != rep.Topic {
			t := kmsg.NewDescribeLogDirsResponseDirTopic()
			t.Topic = rep.Topic
			topics = append(topics, t)
		}
		p := kmsg.NewDescribeLogDirsResponseDirTopicPartition()
		p.Partition, p.Size, p.OffsetLag, p.IsFuture = rep.Partition, rep.Size, rep.OffsetLag, rep.Future
		if c := rep.Comparison; c != nil {
			private.SetComparison(&p, c.Done, c.Left, c.Growing)
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, p)
	}
	return topics
}
