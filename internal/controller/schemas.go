package controller

import (
	"math"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// maxSchemaContexts bounds the counters of schema ids in the metadata.
const maxSchemaContexts = 10_000

// schemaIDs answers SchemaIDs. The controller gives out the ids because _schemas forgets them: through compaction after a
// deletion, and through an unclean election.
func (v *view) schemaIDs(req *private.SchemaIDsRequest) decision {
	resp := &private.SchemaIDsResponse{HasTopic: v.img.Topic(model.SchemasTopic) != nil}
	d := decision{response: resp, visible: true}
	if req.Used <= 0 && !req.Allocate {
		return d
	}
	highest := max(v.img.HighestSchemaID(req.Context), req.Used)
	if err := v.checkSchemaIDs(req, highest); err != nil {
		resp.ErrorCode, resp.ErrorMessage = answerOf(err)
		return d
	}
	if req.Allocate {
		highest++
		resp.ID = highest
	}
	d.records = []metadata.Record{&metadata.SchemaIDsRecord{Context: req.Context, Highest: highest}}
	return d
}

func (v *view) checkSchemaIDs(req *private.SchemaIDsRequest, highest int32) error {
	switch {
	case !strings.HasPrefix(req.Context, "."):
		return refuse(kerr.InvalidRequest, "The name of a schema context begins with a dot.")
	case req.Allocate && highest == math.MaxInt32:
		return refuse(kerr.PolicyViolation, "Context %s has used the highest possible schema id. Use another context.", req.Context)
	case v.img.SchemaContexts() < maxSchemaContexts:
		return nil
	}
	for context := range v.img.SchemaIDs() {
		if context == req.Context || metadata.DeletedSchemaIDs(context) == req.Context {
			return nil
		}
	}
	return refuse(kerr.PolicyViolation, "The cluster has used %d schema contexts, which is the limit. Use one of them.", maxSchemaContexts)
}

// isSchemasTopic reports whether a topic holds the state of the built-in registry. Without that registry, _schemas is an
// ordinary topic.
func (v *view) isSchemasTopic(name string) bool {
	return name == model.SchemasTopic && v.img.HasSchemaRegistry()
}

func errSchemasTopic(code *kerr.Error, rule string) error {
	return refuse(code, "Topic %s holds the schemas of the schema registry, so it %s while any registered broker has "+
		"schema.registry.listener set.", model.SchemasTopic, rule)
}

// checkSchemaValidation checks the configs that validate schema ids. One that a takeover has brought along does not block other changes.
func (v *view) checkSchemaValidation(topic string, next map[string]string) error {
	stored := v.img.Config(metadata.ResourceTopic, topic)
	for _, key := range lists.SortedKeys(next) {
		isStrategy := strings.HasSuffix(key, ".subject.name.strategy")
		if was, had := stored[key]; had && was == next[key] || !isStrategy && !strings.HasSuffix(key, ".schema.validation") {
			continue
		}
		if topic == model.SchemasTopic || model.IsInternalTopic(topic) {
			return refuse(kerr.InvalidConfig, "%s cannot be set for topic %s, whose records have no schema ids.", key, topic)
		}
		if _, known := config.ParseSubjectStrategy(next[key]); isStrategy && !known {
			return refuse(kerr.InvalidConfig, "Invalid value %s for configuration %s: Use %s, %s or %s.",
				next[key], key, config.TopicNameStrategy, config.RecordNameStrategy, config.TopicRecordNameStrategy)
		}
	}
	return nil
}

// checkSchemasConfigs also keeps retention from deleting schemas. A policy that is already stored does not block other changes.
func (v *view) checkSchemasConfigs(topic string, next map[string]string) error {
	if err := v.checkSchemaValidation(topic, next); err != nil || !v.isSchemasTopic(topic) {
		return err
	}
	was, had := v.img.Config(metadata.ResourceTopic, topic)[cleanupPolicyKey]
	value, has := next[cleanupPolicyKey]
	unchanged := v.img.Topic(topic) != nil && had == has && was == value
	if unchanged || strings.TrimSpace(value) == compactPolicy {
		return nil
	}
	return errSchemasTopic(kerr.InvalidConfig, "must have cleanup.policy=compact")
}

// grownTopics returns the topics to which the controller adds replicas until they have their configured number.
func (v *view) grownTopics() []string {
	if v.img.Topic(model.SchemasTopic) == nil || !v.img.HasSchemaRegistry() {
		return coordinatorTopics
	}
	return append([]string{model.SchemasTopic}, coordinatorTopics...)
}
