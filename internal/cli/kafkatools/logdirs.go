package kafkatools

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/base/lists"
)

func logDirsTool() tool {
	return tool{command: command{"kafka-log-dirs", "Print the replicas in each log directory and their sizes, as JSON.", []option{
		bootstrapServer, commandConfig,
		{"describe", flag, "the only action; required"},
		{"broker-list", text, "broker ids separated by commas (default all)"},
		{"topic-list", text, "topics separated by commas (default all)"},
	}, runLogDirs}}
}

func runLogDirs(s *session) error {
	brokers, err := parseIDs(s.value("broker-list"), ",")
	if err := cmp.Or(s.require("bootstrap-server", "describe"), err); err != nil {
		return err
	}
	cluster, err := s.connectAndDescribe()
	if err != nil {
		return err
	}
	live := nodeIDs(cluster)
	if len(brokers) == 0 {
		brokers = live
	}
	brokers = sortedSet(brokers)
	if missing := lists.Without(brokers, live); len(missing) > 0 {
		return tersef("ERROR: The given brokers do not exist from --broker-list: %s. Current existent brokers: %s",
			joined(missing, ","), joined(live, ","))
	}
	s.printf("Querying brokers for log directories information")
	topics := splitList(s.value("topic-list"), ",")
	var documents []string
	for _, id := range brokers {
		dirs, err := s.admin.BrokerLogDirs(s.deadline(), id)
		if err != nil {
			return err
		}
		formatted := mapped(dirs.Sorted(), func(d kadm.DescribedLogDir) string { return formatLogDir(d, topics) })
		documents = append(documents, fmt.Sprintf(`{"broker":%d,"logDirs":[%s]}`, id, strings.Join(formatted, ",")))
	}
	s.printf("Received log directory information from brokers %s", joined(brokers, ","))
	s.printf(`{"brokers":[%s],"version":1}`, strings.Join(documents, ","))
	return nil
}

func formatLogDir(d kadm.DescribedLogDir, topics []string) string {
	var partitions []string
	for _, p := range d.Topics.Sorted() {
		if len(topics) == 0 || slices.Contains(topics, p.Topic) {
			partitions = append(partitions, fmt.Sprintf(`{"partition":%s,"size":%d,"offsetLag":%d,"isFuture":%t}`,
				compactJSON(partitionOf(p.Topic, p.Partition).String()), p.Size, p.OffsetLag, p.IsFuture))
		}
	}
	var failure *string
	if d.Err != nil {
		failure = &asException(d.Err).class
	}
	return fmt.Sprintf(`{"partitions":[%s],"error":%s,"logDir":%s}`, strings.Join(partitions, ","), compactJSON(failure),
		compactJSON(d.Dir))
}
