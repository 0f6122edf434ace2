// Package names lists the Kafka scripts that the binary stands in for. It imports no other package of the module, so
// packaging code can use it.
package names

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
)

// Scripts returns the sorted names without ".sh".
func Scripts() []string {
	return []string{
		"kafka-acls", "kafka-broker-api-versions", "kafka-cluster", "kafka-configs", "kafka-console-consumer",
		"kafka-console-producer", "kafka-consumer-groups", "kafka-consumer-perf-test", "kafka-delete-records", "kafka-dump-log",
		"kafka-features", "kafka-get-offsets", "kafka-groups", "kafka-leader-election", "kafka-log-dirs", "kafka-metadata-quorum",
		"kafka-producer-perf-test", "kafka-reassign-partitions", "kafka-server-start", "kafka-server-stop", "kafka-share-groups",
		"kafka-storage", "kafka-topics", "kafka-transactions",
	}
}

const useKafkas = "Run Apache Kafka's own script, which works with kbroker"

// alternatives says what to use for those of Kafka's scripts that the binary does not replace.
var alternatives = map[string]string{
	"kafka-client-metrics":            "Use kafka-configs --entity-type client-metrics, or kbroker config",
	"kafka-console-share-consumer":    useKafkas,
	"kafka-delegation-tokens":         useKafkas,
	"kafka-e2e-latency":               useKafkas,
	"kafka-jmx":                       "kbroker has no JMX; read /metrics on its http.listener",
	"kafka-metadata-shell":            "Use kafka-dump-log --cluster-metadata-decoder on the files in __cluster_metadata-0",
	"kafka-mirror-maker":              "Use kbroker copy, or Apache Kafka's connect-mirror-maker",
	"kafka-replica-verification":      "Use kbroker audit --topic NAME",
	"kafka-run-class":                 "It runs Java classes, so it needs Apache Kafka's own script",
	"kafka-share-consumer-perf-test":  useKafkas,
	"kafka-streams-application-reset": useKafkas + ", or kbroker group reset and kbroker topic delete",
	"kafka-streams-groups":            useKafkas + ", or kbroker group",
	"kafka-verifiable-consumer":       useKafkas,
	"kafka-verifiable-producer":       useKafkas,
	"kafka-verifiable-share-consumer": useKafkas,
	"connect-distributed":             useKafkas,
	"connect-mirror-maker":            useKafkas,
	"connect-plugin-path":             useKafkas,
	"connect-standalone":              useKafkas,
	"zookeeper-server-start":          "kbroker needs no ZooKeeper; run kafka-server-start alone",
	"zookeeper-server-stop":           "kbroker needs no ZooKeeper; run kafka-server-stop alone",
	"zookeeper-shell":                 "kbroker needs no ZooKeeper; kbroker --help lists the commands that show its metadata",
}

// Alternative returns a sentence, without its full stop, about what to use for a script that is not among Scripts.
func Alternative(script string) string {
	return cmp.Or(alternatives[script], "For the scripts that it replaces, see kbroker kafka-scripts")
}

// Find returns the script that a process's arguments ask for, by the program's name or by the first argument, and the
// arguments of that script. The script may be one that is not among Scripts.
func Find(argv []string) (script string, args []string, ok bool) {
	for i, word := range argv[:min(2, len(argv))] {
		if i == 0 {
			word = strings.TrimSuffix(filepath.Base(word), ".exe")
		}
		word = strings.TrimSuffix(word, ".sh")
		misspelled := i == 1 && strings.HasPrefix(word, "kafka-") && word != "kafka-scripts" // a program may have any name
		if slices.Contains(Scripts(), word) || alternatives[word] != "" || misspelled {
			return word, argv[i+1:], true
		}
	}
	return "", nil, false
}

// Links returns the file names of the links to the binary: each script with and without ".sh".
func Links() []string {
	var links []string
	for _, script := range Scripts() {
		links = append(links, script, script+".sh")
	}
	return links
}
