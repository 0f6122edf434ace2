package node

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// maxOverriddenProblems bounds the lines that one node adds to `kbroker health`.
const maxOverriddenProblems = 5

// reportOverridden warns of settings that the operator believes to be in force although a dynamic config overrides them.
func (n *Node) reportOverridden() {
	for _, message := range n.overriddenSettings() {
		n.log.Warn(message)
	}
	n.problems.add(func() (problems []model.Problem) {
		messages := n.overriddenSettings()
		if more := len(messages) - maxOverriddenProblems; more > 1 {
			messages = append(messages[:maxOverriddenProblems],
				fmt.Sprintf("stored values override %d more settings of node %d", more, n.o.Config.Node.ID))
		}
		for _, message := range messages {
			problems = append(problems, model.Problem{Warning: true, Check: "config", Message: message})
		}
		return problems
	})
}

func (n *Node) overriddenSettings() (messages []string) {
	id := n.o.Config.Node.ID
	for _, o := range n.configWithDynamic().Overridden() {
		if o.Stored.Name != metadata.CordonKey { // `kbroker broker cordon` and `uncordon` override it on purpose
			messages = append(messages, describeOverridden(id, o))
		}
	}
	return messages
}

func describeOverridden(node int32, o config.Overridden) string {
	setting := func(s config.Synonym) string {
		if s.Value == nil {
			return s.Name
		}
		return s.Name + "=" + *s.Value
	}
	scope, resource, stored := "all brokers", "default", setting(o.Stored)
	if o.Stored.Source == kmsg.ConfigSourceDynamicBrokerConfig {
		scope, resource = "this broker", fmt.Sprint(node)
	}
	if o.Stored.Value == nil {
		stored = "another value"
	}
	change := "--delete " + shellWord(o.Stored.Name)
	if o.Stored.Name == "min.insync.replicas" && resource == "default" { // eligible leader replicas need a stored value
		change = "--set " + shellWord(setting(o.Given))
	}
	return fmt.Sprintf("%s in the configuration of node %d has no effect, because the cluster stores %s for %s; "+
		"correct the configuration, or apply it with: kbroker config alter broker %s %s", setting(o.Given), node, stored, scope, resource, change)
}
