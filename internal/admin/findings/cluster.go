package findings

var cluster = []entry{
	{
		Code:    "broker-heartbeat-failing",
		Meaning: "The controller has accepted no heartbeat of a running broker for 15 seconds.",
		Remedy: "Check that a majority of the controllers runs, that the broker can reach them, and that no other process has its" +
			" `node.id`.",
	},
	{
		Code: "broker-out-of-contact",
		Meaning: "A broker has lost contact with the other nodes and may have been replaced. Its writes with `acks=1` wait for the " +
			"followers, and after `broker.session.timeout.ms` it sends producers away.",
		Remedy: "Check that the other nodes run and can reach the broker.",
		Page:   "understand/failover.md#writes-with-acks1",
	},
	{
		Code:    "name-not-resolved",
		Meaning: "A node has not been able to resolve the host name of another node for 15 seconds.",
		Remedy: "If the other node is stopped, its name may return with it. Otherwise check the name, and the name servers in the " +
			"`resolv.conf` of the node that reports it.",
		Page: "deploy/planning.md#names-addresses-and-proxies",
	},
	{
		Code:    "node-stopping",
		Meaning: "A node is shutting down.",
		Remedy:  "Let it finish. If that takes long, check its disks.",
		Page:    "operate/operations.md#restart",
	},
	{
		Code: "node-starting",
		Meaning: "A node has not finished its start. A broker without the controller role reports this only in its log and in " +
			"`/readyz`.",
		Remedy: "Wait, or fix what the message says that the node is waiting for.",
		Page:   "operate/monitoring.md#health-checks",
	},
	{
		Code:    "broker-down",
		Meaning: "A registered broker is fenced: it is stopped, still starting, or cut off from the controllers.",
		Remedy: "If the broker is running, fix what the other findings, its log and its `/readyz` name. Otherwise the message says how to " +
			"get it back or do without it.",
		Page: "operate/operations.md#remove-a-broker",
	},
	{
		Code:    "broker-unreachable",
		Meaning: "The cluster lists a broker as running, but this client cannot reach it.",
		Remedy:  "Check whether the broker has just stopped. Otherwise check the network and its `advertised.listeners`.",
	},
	{
		Code:    "broker-slows-writes",
		Meaning: "For a minute, a leader's writes with `acks=all` have waited far longer for one in-sync follower than for the others.",
		Remedy: "Check that broker's CPU, memory, disks and network. If only one leader names it, check the link between the two. " +
			"Stopping the broker ends the wait; ask `kbroker may-stop` first.",
		Page: "operate/troubleshooting.md#writes-wait-for-one-broker",
	},
	{
		Code:    "broker-isolated",
		Meaning: "Other brokers cannot reach a broker's inter-broker listener.",
		Remedy:  "Check the network, firewalls, the MTU and the broker's `advertised.listeners`.",
		Page:    "understand/failover.md",
	},
	{
		Code:    "broker-recovering",
		Meaning: "A broker's disk or network works again after a failure.",
		Remedy:  "Wait. The broker takes its partitions back by itself.",
		Page:    "understand/failover.md",
	},
	{
		Code:    "broker-removed-with-replicas",
		Meaning: "Partitions are still assigned to a broker that is no longer registered.",
		Remedy:  "Move its replicas to other brokers with the `kbroker broker` command in the message.",
		Page:    "operate/operations.md#remove-a-broker",
	},
	{
		Code:    "broker-cordoned",
		Meaning: "A broker or one of its log directories takes no new replicas.",
		Remedy:  "Run `kbroker broker uncordon BROKER`, unless you are about to remove the broker or the disk.",
		Page:    "operate/operations.md#remove-a-broker",
	},
	{
		Code:    "broker-demoted",
		Meaning: "An operator has demoted a broker, so it leads only where no other one can.",
		Remedy:  "Run `kbroker broker undemote BROKER` once the broker is repaired.",
		Page:    "operate/operations.md#take-leadership-off-a-broker",
	},
	{
		Code:    "broker-without-rack",
		Meaning: "Some brokers have no rack, although others do. They count as a rack of their own, so partitions may lack a real one.",
		Remedy:  "Set `broker.rack` on those brokers and restart them. Then run `kbroker balance --execute`.",
		Page:    "deploy/planning.md#nodes-and-zones",
	},
	{
		Code:    "broker-not-checked",
		Meaning: "A broker did not list its problems, so findings may be missing.",
		Remedy:  "Run the command again. If the finding stays, check the broker's log and the network.",
	},
	{
		Code:    "quorum-unavailable",
		Meaning: "No active controller has answered.",
		Remedy: "Check that a majority of the controllers runs, and that they can reach each other. Use `kbroker recover` only if " +
			"that majority is lost for good.",
		Page: "operate/recovery.md#a-lost-majority",
	},
	{
		Code:    "quorum-not-redundant",
		Meaning: "The cluster has several controllers, but the loss of one voter would stop the quorum.",
		Remedy: "Grow the quorum to three voters with `kbroker quorum add`. A static quorum first needs `kbroker feature upgrade " +
			"kraft.version=1`.",
		Page: "operate/operations.md#add-or-remove-a-controller",
	},
	{
		Code:    "voter-down",
		Meaning: "A voter does not answer the active controller.",
		Remedy:  "If that controller is running, check its disk, its log and the network. Otherwise the message says how to get it back or do without it.",
		Page:    "operate/operations.md#add-or-remove-a-controller",
	},
	{
		Code:    "voter-diverged",
		Meaning: "A voter has committed other metadata changes than the quorum, as after a restore from backups of different times.",
		Remedy: "Keep its directories. If no client has written since the restore, stop all nodes, run `kbroker recover` on each, " +
			"and start them. Otherwise choose which side to keep, as the manual shows.",
		Page: "operate/recovery.md#controllers-that-disagree",
	},
	{
		Code:    "voters-misconfigured",
		Meaning: "`controller.quorum.voters` lists nodes that are no voters. The list counts only when a cluster is created.",
		Remedy: "Run `kbroker feature upgrade kraft.version=1`, replace the list by `controller.quorum.bootstrap.servers` on every " +
			"node, start the new nodes, and run `kbroker quorum add` with their IDs.",
		Page: "deploy/grow.md",
	},
	{
		Code:    "controller-not-in-quorum",
		Meaning: "A controller is running, but takes no part in the quorum.",
		Remedy:  "Check that the other controllers run, and that this one can reach them. The message says what it waits for.",
		Page:    "operate/recovery.md",
	},
	{
		Code:    "controller-not-checked",
		Meaning: "A controller did not list its problems, so findings may be missing.",
		Remedy:  "Check that the controller is running and that the brokers can reach it.",
	},
	{
		Code:    "clock-untrusted",
		Meaning: "Other nodes do not confirm a node's clock. Its retention goes by the earliest clock, and nothing else expires.",
		Remedy: "Correct the wrong clock and run NTP. Start the other nodes if they are down. If a single node's clock " +
			"is right, restart that node.",
		Page: "operate/clocks.md",
	},
	{
		Code:    "controller-clock-wrong",
		Meaning: "A controller's clock differs from those of most nodes.",
		Remedy:  "Correct that clock and run NTP.",
		Page:    "operate/clocks.md",
	},
	{
		Code:    "check-not-permitted",
		Meaning: "A check was skipped, because the user may not describe the cluster.",
		Remedy:  "Run the command as a user with DESCRIBE on the cluster.",
		Page:    "reference/security.md#acls",
	},
}
