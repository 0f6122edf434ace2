package kafkatools

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
)

func apiVersionsTool() tool {
	return tool{command: command{"kafka-broker-api-versions", "Print the request versions that each broker serves.",
		[]option{bootstrapServer, commandConfig}, runAPIVersions}}
}

// runAPIVersions tries only once, because health checks call it.
func runAPIVersions(s *session) error {
	if err := s.configure(adminClientID, nil); err != nil {
		return err
	}
	s.timeout = min(s.timeout, 2*dialTimeout)
	err := s.awaitCluster("metadata", 0)
	if err != nil && asException(err).class == timeoutException {
		var seeds []string
		for i, seed := range s.seeds {
			seeds = append(seeds, formatNode(seed, clusterNode{NodeID: int32(-1 - i)}))
		}
		return throw(runtimeException, "Request METADATA failed on brokers [%s]", strings.Join(seeds, ", "))
	}
	if err != nil {
		return err
	}
	cluster, err := s.describeCluster()
	if err != nil {
		return err
	}
	return printAPIVersions(s, cluster)
}

func formatNode(address string, n clusterNode) string {
	return fmt.Sprintf("%s (id: %d rack: %s isFenced: %t)", address, n.NodeID, valueOr(n.Rack, "null"), n.IsFenced)
}

func printAPIVersions(s *session, cluster *kmsg.DescribeClusterResponse) error {
	for _, n := range cluster.Brokers {
		target, err := s.admin.Node(n.NodeID)
		if err != nil {
			return err
		}
		name := formatNode(fmt.Sprintf("%s:%d", n.Host, n.Port), n)
		if resp, err := s.admin.APIVersions(s.deadline(), target); err != nil {
			s.printf("%s -> ERROR: %v", name, asException(err))
		} else {
			s.printf("%s -> (\n\t%s\n)", name, joinLines(formatAPIs(resp.ApiKeys), ",\n\t"))
		}
	}
	return nil
}

// brokerAPIs holds the ranges of the keys that Kafka's brokers offer to clients.
var brokerAPIs = [][2]int16{{0, 3}, {8, 51}, {55, 55}, {57, 57}, {60, 61}, {64, 66}, {68, 69}, {71, 72}, {74, 81}, {83, 94}}

func formatAPIs(served []kmsg.ApiVersionsResponseApiKey) []string {
	versions := map[int16]string{}
	for _, span := range brokerAPIs {
		for key := span[0]; key <= span[1]; key++ {
			versions[key] = "UNSUPPORTED"
		}
	}
	for _, api := range served {
		versions[api.ApiKey] = joined(slices.Compact([]int16{api.MinVersion, api.MaxVersion}), " to ")
		if req := kmsg.RequestForKey(api.ApiKey); req != nil {
			versions[api.ApiKey] += fmt.Sprintf(" [usable: %d]", min(api.MaxVersion, req.MaxVersion()))
		}
	}
	javaName := strings.NewReplacer("SASL", "Sasl", "ACL", "Acl", "SCRAM", "Scram", "ID", "Id", "PartitionAssignments",
		"PartitionReassignments", "Unknown", "UNKNOWN")
	return mapped(lists.SortedKeys(versions), func(key int16) string {
		return fmt.Sprintf("%s(%d): %s", javaName.Replace(kmsg.NameForKey(key)), key, versions[key])
	})
}
