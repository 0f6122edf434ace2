package kafkatools

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
)

func clusterTool() tool {
	id := []option{{"id|i", integer, "the node's id"}}
	return tool{
		command: command{name: "kafka-cluster", about: "Show the cluster's id and nodes, and remove nodes.", options: []option{
			bootstrapServer.alias("b"), bootstrapController.alias("C"), commandConfig.alias("config|c"),
		}},
		subcommands: []command{
			{"cluster-id", "Print the cluster's id.", nil, withCluster(printClusterID)},
			{"unregister", "Remove a broker's registration.", id, unregister},
			{"unregister-controller", "Remove a controller's registration.", id, unregister},
			{"list-endpoints", "Print the nodes' addresses.",
				[]option{{"include-fenced-brokers", flag, "also list brokers that are down"}}, withCluster(printEndpoints)},
			{"api-versions", "Print the request versions that each node serves.", nil, withCluster(printAPIVersions)},
		},
	}
}

func withCluster(show func(*session, *kmsg.DescribeClusterResponse) error) func(*session) error {
	return func(s *session) error {
		if s.has("include-fenced-brokers") && s.has("bootstrap-controller") {
			return illegalf("The option --include-fenced-brokers is only supported with --bootstrap-server option")
		}
		cluster, err := s.connectAndDescribe()
		if err != nil {
			return err
		}
		return show(s, cluster)
	}
}

func printClusterID(s *session, cluster *kmsg.DescribeClusterResponse) error {
	s.printf("Cluster ID: %s", cluster.ClusterID)
	return nil
}

func printEndpoints(s *session, cluster *kmsg.DescribeClusterResponse) error {
	role, rackWidth := "broker", 10
	if s.has("bootstrap-controller") {
		role = "controller"
	}
	if slices.ContainsFunc(cluster.Brokers, func(n clusterNode) bool { return n.Rack != nil }) {
		rackWidth = 0
	}
	s.table([]column{
		{"ID", 10, false}, {"HOST", 0, false}, {"PORT", 10, false}, {"RACK", rackWidth, false},
		{"STATE", 10, role == "controller"}, {"ENDPOINT_TYPE", 15, false},
	}, mapped(cluster.Brokers, func(n clusterNode) []any {
		state := "unfenced"
		if n.IsFenced {
			state = "fenced"
		}
		return []any{n.NodeID, n.Host, n.Port, valueOr(n.Rack, "null"), state, role}
	}))
	return nil
}

func unregister(s *session) error {
	if err := s.require("id"); err != nil {
		return err
	}
	role, send := "Broker", unregisterBroker
	if s.subcommand.name == "unregister-controller" {
		role, send = "Controller", unregisterController
	}
	if err := s.connect("unregister" + role); err != nil {
		return err
	}
	if err := send(s, s.integer("id")); err != nil {
		return err
	}
	s.printf("%s %d is no longer registered.", role, s.integer("id"))
	return nil
}

func unregisterBroker(s *session, id int32) error { return s.admin.UnregisterBroker(s.change(), id) }

func checkUnregisterController(s *session) error {
	resp, err := s.admin.APIVersions(s.deadline(), nil)
	if err == nil && !admin.Serves(resp, kmsg.UnregisterController) {
		return tersef("The target cluster does not support the controller unregistration API.")
	}
	return err
}

func unregisterController(s *session, id int32) error {
	if err := checkUnregisterController(s); err != nil {
		return err
	}
	return s.admin.UnregisterController(s.change(), id)
}
