// Package names lists the Kafka scripts that the binary stands in for. It imports no other package of the module, so
// packaging code can use it.
package names

// Scripts returns the sorted names without ".sh".
func Scripts() []string {
	return []string{
		"kafka-acls", "kafka-broker-api-versions", "kafka-cluster", "kafka-configs", "kafka-console-consumer",
		"kafka-console-producer", "kafka-consumer-groups", "kafka-delete-records", "kafka-features", "kafka-get-offsets",
		"kafka-leader-election", "kafka-log-dirs", "kafka-metadata-quorum", "kafka-reassign-partitions", "kafka-storage",
		"kafka-topics", "kafka-transactions",
	}
}

// Links returns the file names of the links to the binary: each script with and without ".sh".
func Links() []string {
	var links []string
	for _, script := range Scripts() {
		links = append(links, script, script+".sh")
	}
	return links
}
