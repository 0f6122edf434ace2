package protection

import (
	"maps"
	"slices"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/discard"
	"github.com/kbroker/kbroker/internal/metadata"
)

// guardedElsewhere lists the configs that a request may leave out, because other rules cover their loss. A hold keeps no value, a group
// that then misses a tombstone is reported, and tools that manage topics from a file drop it in every run. Tiered storage is
// only turned off by a request that says what becomes of the records.
var guardedElsewhere = []string{discard.HoldKey, config.TopicTierKey, config.LeaveKey}

const nameIt = "AlterConfigs resets every config that it does not name. Add %[1]s to the request, with its present value %[2]s or " +
	"with the one that you want."

// CheckOmissions refuses an AlterConfigs request that lets any topic discard more by leaving a config out (protection.D3). next has
// the overrides that the resource is to have. The refusal of a default names the topic only if maySee allows that.
func CheckOmissions(
	img *metadata.Image, cfg *config.Config, res metadata.ConfigResource, next map[string]string, maySee func(topic string) bool,
) error {
	current := img.Config(res.Type, res.Name)
	switch res.Type {
	case metadata.ResourceTopic:
		dynamic := dynamicDefaults(img)
		key, loss := firstLoss(staticDefaults(cfg), layers{dynamic, withOmitted(next, current)}, layers{dynamic, next})
		if key != "" && !slices.Contains(guardedElsewhere, key) {
			return violation("The request leaves out %[1]s of topic %[3]s, and the default %[4]s. "+nameIt, key, current[key], res.Name, loss)
		}
	case metadata.ResourceBroker:
		return checkOmittedDefaults(img, cfg, res.Name, next, maySee)
	default:
	}
	return nil
}

func checkOmittedDefaults(img *metadata.Image, cfg *config.Config, broker string, next map[string]string, maySee func(string) bool) error {
	meant := dynamicDefaults(img)
	present := meant[broker]
	after := maps.Clone(meant)
	after[broker] = asTopicConfigs(next)
	meant[broker] = withOmitted(after[broker], present)
	if maps.Equal(meant[broker], after[broker]) {
		return nil
	}
	static := staticDefaults(cfg)
	for t := range img.AllTopics() {
		overrides := img.Config(metadata.ResourceTopic, t.Name)
		key, loss := firstLoss(static, layers{meant, overrides}, layers{after, overrides})
		if key == "" || slices.Contains(guardedElsewhere, key) {
			continue
		}
		heir := "a topic"
		if maySee(t.Name) {
			heir = "topic " + t.Name
		}
		return violation("The request leaves out %[1]s, which %[3]s inherits, and the default %[4]s. "+nameIt,
			discard.BrokerKeys(key)[0], present[key], heir, loss)
	}
	return nil
}

// withOmitted returns the configs that a request would have given, had it repeated those that it leaves out.
func withOmitted(next, current map[string]string) map[string]string {
	omitted := maps.Clone(current)
	for _, key := range guardedElsewhere {
		delete(omitted, key)
	}
	return discard.Overlay(omitted, next)
}
