package state

import (
	"strings"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/schema/format"
)

// Usage is where a schema is used in a record, and how its subject is named there.
type Usage struct {
	// Part is "key" or "value".
	Topic, Part string
	// Strategy allows every subject if it is not a known one.
	Strategy config.SubjectStrategy
}

// CheckUsage returns SchemaNotFound unless the schema that a consumer would get for a tag has the subject of this usage. Soft-deleted
// versions count, because their records can still be read.
func (v View) CheckUsage(tag format.Tag, u Usage) error {
	ofTopic := v.resolveAlias(u.Topic + "-" + u.Part)
	versions := v.versionsOfGUID(tag.GUID)
	if tag.ID != 0 {
		versions = v.versionsOfID(v.contextOfID(tag.ID, ofTopic), tag.ID)
	}
	if firstOf(versions) == nil {
		return Errorf(SchemaNotFound, "The %s has schema id %v, which the cluster's schema registry does not have.", u.Part, tag)
	}
	wanted, prefix := "the name of its record", ""
	switch u.Strategy {
	case config.TopicNameStrategy:
		wanted = "subject " + ofTopic
	case config.TopicRecordNameStrategy:
		wanted, prefix = u.Topic+"- and "+wanted, u.Topic+"-"
	case config.RecordNameStrategy:
	default:
		return nil
	}
	for version := range versions {
		_, name := Split(version.Subject)
		if u.Strategy == config.TopicNameStrategy {
			if version.Subject == ofTopic || name == ofTopic {
				return nil
			}
		} else if name, ok := strings.CutPrefix(name, prefix); ok && v.hasRecord(version, name) {
			return nil
		}
	}
	return Errorf(SchemaNotFound, "The %s has schema id %v, which is not registered under %s (%s).", u.Part, tag, wanted, u.Strategy)
}

func (v View) hasRecord(version *Version, name string) bool {
	id, err := v.identityOf(version)
	return err == nil && id.HasRecord(name)
}
