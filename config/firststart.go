package config

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
)

// kafkaLogDir is Apache Kafka's default of log.dir.
const kafkaLogDir = "/tmp/kafka-logs"

// FirstStart is what a node has to consider before it begins with empty directories.
type FirstStart struct {
	// OtherDirs are the places where Apache Kafka or a container image may have put this node's data.
	OtherDirs []string
	// DefaultDirs is set if the operator has not chosen the log directories.
	DefaultDirs bool
	// LargerCluster is empty unless the node would found a cluster of its own although its settings were written for
	// several nodes. It then names those settings.
	LargerCluster string
}

// FirstStart returns the doubts that the sources of the configuration raise about a start with empty directories.
func (c *Config) FirstStart() FirstStart { return c.firstStart }

func (l *loader) describeFirstStart(c *Config) FirstStart {
	f := FirstStart{DefaultDirs: l.where["log.dirs"] == imageOrigin || !l.sources.hasAny("log.dirs", "log.dir")}
	if c.Node.Standalone {
		f.LargerCluster = l.signOfLargerCluster(c)
	}
	if !l.inImage() {
		if f.DefaultDirs && l.userFile {
			f.OtherDirs = []string{kafkaLogDir}
		}
		return f
	}
	for _, place := range dataPlaces {
		f.OtherDirs = append(f.OtherDirs, l.imagePath(place.dir))
	}
	if f.DefaultDirs && !holdsData(c.Node.LogDirs[0]) { // the volume may have been mounted at another level before
		for _, pattern := range []string{imageVolume + "/*", imageVolume + "/*/data", "/bitnami", "/bitnami/*", bitnamiVolume + "/*/data"} {
			dirs, _ := filepath.Glob(l.imagePath(pattern)) // the patterns are well-formed
			f.OtherDirs = append(f.OtherDirs, dirs...)
		}
	}
	return f
}

var severalVoters = regexp.MustCompile(`^\s*\d+@[^,]+:\d+[^,]*,\s*\d+@`)

func (l *loader) signOfLargerCluster(c *Config) string {
	ignored := map[string]string{"KAFKA_INITIAL_CONTROLLERS": l.variables["KAFKA_INITIAL_CONTROLLERS"]}
	for _, unknown := range l.report.Unknown {
		ignored[unknown.Key] = l.layers.static[unknown.Key]
	}
	for _, name := range slices.Sorted(maps.Keys(ignored)) {
		if severalVoters.MatchString(ignored[name]) {
			return name + " lists several controllers but has no effect"
		}
	}
	if l.layers.static["zookeeper.connect"] == "" || len(c.Node.Voters)+len(c.Node.BootstrapServers) > 0 {
		return ""
	}
	if sign := l.signOfSeveralBrokers(c); sign != "" {
		return "zookeeper.connect has no effect, and " + sign
	}
	return ""
}

// numberedHost matches a listener on a host such as kafka-2.
var numberedHost = regexp.MustCompile(`://((?:kafka|broker)[a-z_-]*0*(\d+))[:.]`)

// signOfSeveralBrokers has to guess, because only ZooKeeper knew the other brokers.
func (l *loader) signOfSeveralBrokers(c *Config) string {
	const offsetReplicas = "offsets.topic.replication.factor"
	for _, key := range []string{
		offsetReplicas, "default.replication.factor", "min.insync.replicas", "transaction.state.log.replication.factor", "broker.id",
	} {
		if c.IsGiven(key) && c.num(key) > 1 {
			return fmt.Sprintf("%s is %d", key, c.num(key))
		}
	}
	first := c.IsGiven("broker.id") && c.Node.ID == 1
	if host := numberedHost.FindStringSubmatch(l.layers.static["advertised.listeners"]); host != nil && host[2] != "1" && !first {
		return "the host name " + host[1] + " suggests other brokers"
	}
	// A single Kafka broker serves no group until this property is lowered. Bitnami's image does that by itself.
	bitnami := l.hasBitnamiVariables() || l.variables["ALLOW_PLAINTEXT_LISTENER"] != ""
	if c.IsGiven("broker.id") && !c.IsGiven(offsetReplicas) && (!bitnami || !first) {
		return fmt.Sprintf("%s is left at %d", offsetReplicas, c.num(offsetReplicas))
	}
	return ""
}
