package recovery

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// listedTopics bounds the topics that a message names.
const listedTopics = 10

// Summarize names partitions by topic, those of clients first. Partitions of one topic must be neighbors.
func Summarize(partitions []model.TopicPartition) string {
	var own, internal []string
	for rest := partitions; len(rest) > 0; {
		name := rest[0].Topic
		n := slices.IndexFunc(rest, func(tp model.TopicPartition) bool { return tp.Topic != name })
		if n < 0 {
			n = len(rest)
		}
		text := fmt.Sprintf("%s (%d partitions)", name, n)
		if n == 1 {
			text = rest[0].String()
		}
		if strings.HasPrefix(name, "__") {
			internal = append(internal, text)
		} else {
			own = append(own, text)
		}
		rest = rest[n:]
	}
	all := slices.Concat(own, internal)
	if len(all) > listedTopics {
		return fmt.Sprintf("%s and %d more topics", strings.Join(all[:listedTopics], ", "), len(all)-listedTopics)
	}
	return strings.Join(all, ", ")
}

// Controllers returns the addresses of the other controllers that the configuration names.
func Controllers(node *config.Node) (addresses []string) {
	if node.Standalone {
		return nil
	}
	for _, v := range node.Voters {
		if v.ID != node.ID {
			addresses = append(addresses, net.JoinHostPort(v.Host, strconv.Itoa(int(v.Port))))
		}
	}
	if len(node.Voters) > 0 {
		return addresses
	}
	return slices.DeleteFunc(slices.Clone(node.BootstrapServers), func(a string) bool { return a == ControllerAddress(node) })
}

// ControllerAddress returns where other nodes reach this node's controller, or an empty string.
func ControllerAddress(node *config.Node) string {
	endpoints := node.ControllerEndpoints()
	if !node.Controller || len(endpoints) == 0 {
		return ""
	}
	return net.JoinHostPort(endpoints[0].Host, strconv.Itoa(int(endpoints[0].Port)))
}

// Explain says what a recovery of this node does and what may be lost, as far as the node can know without the others.
func Explain(node *config.Node, c *Contents) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	level, store := max(metadata.OldestServedLevel, c.Image.Feature(metadata.FeatureKbrokerVersion)), c.store()
	line("Node %d leaves cluster %s. The recovered cluster gets a new id and %s %d or higher.",
		node.ID, c.ClusterID, metadata.FeatureKbrokerVersion, level)
	if store != "" {
		line("It reads the tiered storage in %s, but uploads, saves and deletes nothing there.", store)
		line("If the old cluster is gone for good, run kbroker tier take-over after the start.")
	}
	if others := Controllers(node); len(others) > 0 {
		line("At its next start it waits for the controllers at %s.", strings.Join(others, ", "))
	} else {
		line("Its configuration names no other controller, so it will be the only voter.")
	}
	line("\nWhat may be lost:")
	switch img := c.Image; {
	case !node.Controller:
		line("  - This broker stores no metadata. It has %d replicas; the controllers say what the cluster may lose.", len(c.Logs))
	case img.ClusterID() == "":
		line("  - All metadata, unless another controller has them: users, ACLs, quotas and the configuration of topics.")
	default:
		line("  - Changes of the metadata after entry %d of epoch %d, unless another controller has them: users, ACLs, quotas,\n"+
			"    configuration and deletions of topics.", img.Offset(), img.Epoch())
	}
	if c.Damage != nil {
		line("    The metadata log here is damaged: %v", c.Damage)
	}
	line("    Topics that the metadata lack are made again from their partitions, with unlimited retention.")
	if node.Controller {
		line("  - The newest requests of kbroker record erase, if you use it. Some replicas may then serve those records again:\n" +
			"    repeat the requests, and compare the replicas with kbroker audit --topic.")
	}
	for _, risk := range risks(node.ID, c) {
		line("  - %s: %s", risk.text, Summarize(risk.partitions)) // mutant: recover-silently
	}
	line("  - Records that only lost brokers have.")
	return b.String()
}

type risk struct {
	text       string
	partitions []model.TopicPartition
}

// risks groups the partitions that depend on other brokers than this one.
func risks(self int32, c *Contents) (list []risk) {
	held := map[model.TopicPartition]bool{}
	for _, l := range c.Logs {
		held[model.TopicPartition{Topic: l.Topic, Partition: l.Partition}] = true
	}
	indexes := map[string]int{}
	for t := range c.Image.AllTopics() {
		for i, p := range t.Partitions {
			tp, inSync := model.TopicPartition{Topic: t.Name, Partition: int32(i)}, slices.Concat(p.ISR, p.ELR)
			var text string
			switch {
			case !held[tp] || !p.HasReplica(self):
				text = fmt.Sprintf("All records, unless one of brokers %v is recovered with them", lists.Sorted(p.Replicas))
			case len(inSync) > 0 && !slices.Contains(inSync, self):
				text = fmt.Sprintf("The newest records (this replica was not in sync), unless one of brokers %v is recovered",
					lists.Sorted(inSync))
			default:
				continue
			}
			if _, ok := indexes[text]; !ok && len(list) >= listedTopics {
				text = "Records of further partitions, unless their brokers are recovered"
			}
			if _, ok := indexes[text]; !ok {
				indexes[text], list = len(list), append(list, risk{text: text})
			}
			list[indexes[text]].partitions = append(list[indexes[text]].partitions, tp)
		}
	}
	return list
}
