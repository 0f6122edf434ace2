package kafkatools

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func electionTool() tool {
	return tool{command: command{"kafka-leader-election", "Give partitions new leaders.", []option{
		bootstrapServer, commandConfig.alias("admin.config"),
		{"election-type", text, "preferred, or unclean for partitions without a leader, which may lose records"},
		{"all-topic-partitions", flag, "every partition that needs it"},
		{"topic", text, "the topic of one partition"},
		{"partition", integer, "its number"},
		{"path-to-json-file", text, `a file such as {"partitions":[{"topic":"a","partition":0}]}`},
	}, runElection}}
}

// electionPartitions returns nil for all partitions.
func electionPartitions(s *session) ([]topicPartition, error) {
	required := []string{"bootstrap-server", "election-type"}
	switch missing := without(required, s.among(required...)); {
	case len(missing) > 0:
		return nil, throw(commandFailed, "Missing required option(s): %s", strings.Join(missing, ", "))
	case len(s.among("topic", "all-topic-partitions", "path-to-json-file")) != 1:
		return nil, throw(commandFailed, "One and only one of the following options is required: topic, all-topic-partitions, path-to-json-file")
	case s.has("topic") != s.has("partition"):
		return nil, throw(commandFailed, "Options topic and partition must be used together")
	case s.has("topic"):
		return []topicPartition{partitionOf(s.value("topic"), s.integer("partition"))}, nil
	case s.has("all-topic-partitions"):
		return nil, nil
	}
	file, err := readPartitionsFile(s.value("path-to-json-file"))
	if err != nil {
		return nil, err
	}
	if len(file.Partitions) == 0 {
		return nil, throw(operationFailed, "Replica election data is empty")
	}
	return mapped(file.Partitions, partitionEntry.key), nil
}

func runElection(s *session) error {
	partitions, err := electionPartitions(s)
	if err != nil {
		return err
	}
	req, kind := kmsg.NewPtrElectLeadersRequest(), s.value("election-type")
	if req.ElectionType = int8(slices.Index([]string{"PREFERRED", "UNCLEAN"}, strings.ToUpper(kind))); req.ElectionType < 0 {
		return cannotParse("election-type", kind).causedBy(throw("joptsimple.ValueConversionException", "Value [%s] is not one of [[PREFERRED,UNCLEAN]]", kind))
	}
	for _, t := range topicsSet(partitions).Sorted() {
		req.Topics = append(req.Topics, kmsg.ElectLeadersRequestTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	if err := s.connect("electLeaders"); err != nil {
		return electionFailed(s, err)
	}
	resp, err := req.RequestWith(s.change(), s.target)
	if err == nil {
		err = refusal(resp.ErrorCode, nil)
	}
	if err != nil {
		return electionFailed(s, err)
	}
	return printElection(s, strings.ToUpper(kind), resp)
}

func electionFailed(s *session, err error) error {
	message, ok := map[string]string{
		timeoutException:                         "Timeout waiting for election results",
		classOf(kerr.ClusterAuthorizationFailed): "Not authorized to perform leader election",
	}[asException(err).class]
	if !ok {
		return err
	}
	s.printf("%s", message)
	return throw(commandFailed, "%s", message).causedBy(err)
}

func printElection(s *session, kind string, resp *kmsg.ElectLeadersResponse) error {
	elected, unchanged, failed := map[topicPartition]error{}, map[topicPartition]error{}, map[topicPartition]error{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			outcome := choose(p.ErrorCode == 0, elected, choose(p.ErrorCode == kerr.ElectionNotNeeded.Code, unchanged, failed))
			outcome[partitionOf(t.Topic, p.Partition)] = refusal(p.ErrorCode, p.ErrorMessage)
		}
	}
	if len(elected) > 0 {
		s.printf("Successfully completed leader election (%s) for partitions %s", kind, joined(sortedPartitions(elected), ", "))
	}
	if len(unchanged) > 0 {
		s.printf("Valid replica already elected for partitions %s", joined(sortedPartitions(unchanged), ", "))
	}
	for _, tp := range sortedPartitions(failed) {
		s.printf("Error completing leader election (%s) for partition: %s: %v", kind, tp, failed[tp])
	}
	if len(failed) > 0 {
		return throw(commandFailed, "%d replica(s) could not be elected", len(failed))
	}
	return nil
}
