package state

import (
	"iter"
	"math"
	"strings"

	"github.com/kbroker/kbroker/internal/schema/memory"
)

// Permission is what a request needs on the topic of a subject, or on the cluster if its scope is no subject.
type Permission string

// The permissions have the names of Kafka's ACL operations.
const (
	Describe     Permission = "DESCRIBE"
	Write        Permission = "WRITE"
	Delete       Permission = "DELETE"
	AlterConfigs Permission = "ALTER_CONFIGS"
	Alter        Permission = "ALTER"
)

// Access decides for one caller. The topic is empty for the cluster. A quiet refusal only filters an answer.
type Access func(p Permission, topic string, quiet bool) bool

// AllowAll is the Access of a cluster without ACLs.
func AllowAll(Permission, string, bool) bool { return true }

// View is a state as one caller may see and change it. Its methods take subjects as Qualify spells them, and return *Error.
type View struct {
	*State
	Access Access
	// OpenIDs lets the caller read every schema by its id or GUID, and the versions that such a schema refers to.
	OpenIDs bool
	// Level is the compatibility level where the state has none. Empty means BACKWARD.
	Level string
	// HighestDeleted returns the highest id that was deleted permanently in a context, or 0. It may be nil.
	HighestDeleted func(context string) int32
	// Memory is charged for parsing and comparing. After a charge has failed, the answers mean nothing (memory.M3).
	Memory *memory.Account
}

func (v View) require(p Permission, scope string) error {
	switch topic := TopicOf(scope); {
	case v.Access(p, topic, false):
		return nil
	case topic == "":
		return Errorf(Forbidden, "This request needs the permission %s on the cluster.", p)
	case strings.HasSuffix(scope, topic):
		return Errorf(Forbidden, "This request needs the permission %s on topic %.300q. A subject that does not end in -key or -value "+
			"follows the ACLs of a topic with its own name, which need not exist.", p, topic)
	default:
		return Errorf(Forbidden, "This request needs the permission %s on topic %.300q.", p, topic)
	}
}

func (v View) mayList(subject string) bool { return v.Access(Describe, TopicOf(subject), true) }

// mayRead also allows the subjects that a readable one refers to, directly or not. Its records could not be decoded without them.
// seen holds the subjects that were refused already.
func (v View) mayRead(subject string, seen map[string]bool) bool {
	if seen[subject] {
		return false
	}
	seen[subject] = true
	for queue := []string{subject}; len(queue) > 0; queue = queue[1:] {
		if v.mayList(queue[0]) {
			return true
		}
		for from := range v.referrersOf(queue[0], math.MinInt32, math.MaxInt32) {
			if !seen[from.Subject] {
				seen[from.Subject] = true
				queue = append(queue, from.Subject)
			}
		}
	}
	return false
}

func (v View) requireRead(subject string) error {
	if !v.mayList(subject) && v.mayRead(subject, map[string]bool{}) {
		return nil
	}
	return v.require(Describe, subject)
}

// readable returns the subject that a name stands for, if the caller may read it.
func (v View) readable(name string) (subject string, err error) {
	subject = v.resolveAlias(name)
	return subject, v.requireRead(subject)
}

// firstReadable picks a version through which the caller may read a schema that it has asked for by id or GUID.
func (v View) firstReadable(versions iter.Seq[*Version]) (*Version, error) {
	seen := map[string]bool{}
	var refused *Version
	for version := range versions {
		if v.OpenIDs || v.mayRead(version.Subject, seen) {
			return version, nil
		}
		refused = version
	}
	if refused == nil {
		return nil, Errorf(SchemaNotFound, "There is no such schema.")
	}
	if v.Access(Describe, TopicOf(refused.Subject), false) {
		return refused, nil
	}
	return nil, Errorf(Forbidden, "This request needs the permission %s on a topic whose subject has the schema. For a copied "+
		"record, that is the topic to which it was first written. With schema.registry.authorize.ids=false, no permission is needed.", Describe)
}
