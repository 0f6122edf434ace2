package controller

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// checkTopicName returns a refusal with Kafka's text unless a topic may have that name.
func checkTopicName(name string) error {
	if err := model.CheckTopicName(name); err != nil {
		return refuse(kerr.InvalidTopicException, "Topic name is invalid: %v", err)
	}
	return nil
}

// collidingTopic returns a topic whose name is prefix followed by rest, with '.' and '_' in rest counting as the same, or "".
// Metric names do not tell such topics apart. The search follows only prefixes that some topic has.
func collidingTopic(img *metadata.Image, prefix, rest string) string {
	i := strings.IndexAny(rest, "._")
	if i < 0 {
		if t := img.Topic(prefix + rest); t != nil {
			return t.Name
		}
		return ""
	}
	for _, separator := range []string{"_", "."} {
		if longer := prefix + rest[:i] + separator; hasTopicWithPrefix(img, longer) {
			if name := collidingTopic(img, longer, rest[i+1:]); name != "" {
				return name
			}
		}
	}
	return ""
}

func hasTopicWithPrefix(img *metadata.Image, prefix string) bool {
	for t := range img.TopicsFrom(prefix) {
		return strings.HasPrefix(t.Name, prefix)
	}
	return false
}
