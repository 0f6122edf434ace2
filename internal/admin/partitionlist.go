package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// AbridgePartitions joins the names of partitions for a message. Internal topics come last. A long list names each topic
// once, so that one large topic does not hide the others.
func AbridgePartitions(names []string) string {
	byTopic := map[string][]string{}
	for _, name := range names {
		topic := name[:max(0, strings.LastIndexByte(name, '-'))]
		byTopic[topic] = append(byTopic[topic], name)
	}
	topics := sortedKeys(byTopic)
	slices.SortStableFunc(topics, func(a, b string) int { return cmp.Compare(internalRank(a), internalRank(b)) })
	var items []string
	for _, topic := range topics {
		if list := byTopic[topic]; len(list) == 1 || len(names) <= maxListed {
			items = append(items, list...)
		} else {
			items = append(items, fmt.Sprintf("%s (%d partitions)", topic, len(list)))
		}
	}
	if more := len(items) - maxListed; more > 0 {
		return fmt.Sprintf("%s and partitions of %d more topics", strings.Join(items[:maxListed], ", "), more)
	}
	return strings.Join(items, ", ")
}

func internalRank(topic string) int {
	if strings.HasPrefix(topic, "__") {
		return 1
	}
	return 0
}
