package declared

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/discard"
)

// unknownValue stands for a config of the brokers that the user may not read.
const unknownValue = "(unknown)"

// cluster is what exists of the things that a file declares.
type cluster struct {
	topics map[string]*existingTopic
	// defaults is the result of readDefaults.
	defaults map[string]*string
	// users has the iterations by user and mechanism.
	users map[string]map[string]int32
	// acls is by aclText, and quotas by entityKey.
	acls   map[string]bool
	quotas map[string]map[string]float64
}

type existingTopic struct {
	partitions, replicas int
	// configs has the effective values, and overrides those that are set on the topic itself.
	configs, overrides map[string]string
}

// entityKey differs for any two entities, whatever characters their names have.
func entityKey(e admin.QuotaEntity) string {
	key, _ := json.Marshal(e) // Strings always have an encoding.
	return string(key)
}

// readCluster asks only about the sections that the file has, so a file of topics needs no permission on the cluster.
func readCluster(ctx context.Context, a *admin.Client, f *File) (*cluster, error) {
	c, found := &cluster{acls: map[string]bool{}, quotas: map[string]map[string]float64{}}, problems{file: f.name}
	report := func(line int, err error) {
		if err != nil {
			found.addf(line, "%v", err)
		}
	}
	var err error
	if len(f.topics) > 0 {
		c.topics, err = readDeclaredTopics(ctx, a, f.topics)
		report(lineOfTopic(f.topics, err), err)
	}
	if len(f.users) > 0 {
		c.users, err = readUsers(ctx, a)
		report(f.users[0].line, err)
	}
	if len(f.acls) > 0 {
		acls, err := a.ACLs(ctx, []admin.ACLFilter{admin.AllACLs()})
		report(f.acls[0].line, err)
		for _, existing := range acls {
			if parsed, err := existing.Parse(); err == nil { // A file cannot declare the others.
				c.acls[aclText(parsed)] = true
			}
		}
	}
	if len(f.quotas) > 0 {
		quotas, err := a.Quotas(ctx, nil, false)
		report(f.quotas[0].line, err)
		for _, q := range quotas {
			c.quotas[entityKey(q.Entity)] = q.Quotas
		}
	}
	return c, cmp.Or(ctx.Err(), found.err())
}

// lineOfTopic returns the line of the topic that an error is about, or else that of the first one.
func lineOfTopic(topics []topic, err error) int {
	refusal, ok := errors.AsType[*admin.Refusal](err)
	return topics[max(0, slices.IndexFunc(topics, func(t topic) bool { return ok && refusal.What == "topic "+t.name }))].line
}

func readUsers(ctx context.Context, a *admin.Client) (map[string]map[string]int32, error) {
	credentials, err := a.Credentials(ctx)
	users := map[string]map[string]int32{}
	for _, c := range credentials {
		if users[c.User] == nil {
			users[c.User] = map[string]int32{}
		}
		users[c.User][c.Mechanism] = c.Iterations
	}
	return users, err
}

// readDeclaredTopics takes a topic that the user may not see for a missing one. The cluster then refuses to create it, and says why.
func readDeclaredTopics(ctx context.Context, a *admin.Client, declared []topic) (map[string]*existingTopic, error) {
	all, err := a.Kadm.Metadata(ctx)
	if err != nil {
		return nil, err
	}
	details := kadm.TopicDetails{}
	keys := map[string]bool{}
	for _, t := range declared {
		if detail, exists := all.Topics[t.name]; exists {
			details[t.name] = detail
			for _, s := range t.configs {
				keys[s.key] = true
			}
		}
	}
	return readTopics(ctx, a, details, func(e admin.ConfigEntry) bool { return keys[e.Name] || slices.Contains(discard.Keys, e.Name) })
}

// readTopics describes topics with their overrides, and with the inherited configs that keep selects. It leaves out sensitive ones.
func readTopics(ctx context.Context, a *admin.Client, details kadm.TopicDetails, keep func(admin.ConfigEntry) bool) (map[string]*existingTopic, error) {
	// A partition has extra replicas while it moves. Without the permission to see that, the smallest count is the best guess.
	moves, _ := a.Kadm.ListPartitionReassignments(ctx, details.TopicsSet())
	topics := map[string]*existingTopic{}
	for name, detail := range details {
		if detail.Err != nil {
			return nil, admin.Refused("topic "+name, detail.Err, "")
		}
		t := &existingTopic{partitions: len(detail.Partitions), replicas: math.MaxInt16, configs: map[string]string{}, overrides: map[string]string{}}
		for id, partition := range detail.Partitions {
			replicas := len(partition.Replicas)
			if move, moving := moves[name][id]; moving {
				replicas = len(move.Replicas) - len(move.RemovingReplicas)
			}
			t.replicas = min(t.replicas, replicas)
		}
		topics[name] = t
	}
	const topicsAtOnce = 500 // A whole description takes about 10 kB.
	for names := range slices.Chunk(details.Names(), topicsAtOnce) {
		configs, err := a.Configs(ctx, admin.ConfigQuery{Type: kmsg.ConfigResourceTypeTopic, Names: names})
		if errors.Is(err, kerr.TopicAuthorizationFailed) {
			return nil, fmt.Errorf("%w; reading its configs needs the permission DESCRIBE_CONFIGS", err)
		}
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			topics[name].setConfigs(configs[name], keep)
		}
	}
	return topics, nil
}

func (t *existingTopic) setConfigs(entries []admin.ConfigEntry, keep func(admin.ConfigEntry) bool) {
	for _, entry := range entries {
		switch {
		case entry.Value == nil || entry.Sensitive:
		case entry.Source == kmsg.ConfigSourceDynamicTopicConfig:
			t.configs[entry.Name], t.overrides[entry.Name] = *entry.Value, *entry.Value
		case keep(entry):
			t.configs[entry.Name] = *entry.Value
		}
	}
}

// overridesKey is false for a topic that does not exist.
func (t *existingTopic) overridesKey(key string) (set bool) {
	if t != nil {
		_, set = t.overrides[key]
	}
	return set
}
