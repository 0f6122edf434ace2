package diff

import (
	"fmt"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
)

// names maps values that differ from run to run to stable names, and back.
type names struct {
	topics   map[string][16]byte
	sessions []int64
	// producers and uuids are in the order of their appearance.
	producers []int64
	uuids     []string
	// tokens and hmacs identify delegation tokens, in the order of their appearance.
	tokens, hmacs []string
	// fixed holds pairs of an address or directory and its name.
	fixed []string
	// missing asks the cluster for the ids of its topics.
	missing func()
}

func newNames(t target, missing func()) *names {
	n := &names{topics: map[string][16]byte{}, missing: missing}
	for i, dir := range t.dirs() {
		n.fixed = append(n.fixed, dir, fmt.Sprintf("dir:%d", i+1))
	}
	for i, addr := range t.addrs() {
		n.fixed = append(n.fixed, addr, fmt.Sprintf("node:%d", i+1))
		if secured := t.securedAddr(i + 1); secured != "" {
			n.fixed = append(n.fixed, secured, fmt.Sprintf("node:%d", i+1))
		}
	}
	return n
}

// Value implements script.Names.
func (n *names) Value(name string) any {
	kind, name, _ := strings.Cut(name, ":")
	at, _ := strconv.Atoi(name)
	switch {
	case kind == "id":
		return n.topicID(name)
	case kind == "session" && at > 0 && at <= len(n.sessions):
		return n.sessions[at-1]
	case kind == "producer" && at > 0 && at <= len(n.producers):
		return n.producers[at-1]
	case kind == "hmac" && at > 0 && at <= len(n.hmacs):
		return []byte(n.hmacs[at-1])
	}
	return nil
}

// topicID returns a topic's id. For a missing topic it makes one up.
func (n *names) topicID(name string) [16]byte {
	if _, ok := n.topics[name]; !ok {
		n.missing()
	}
	if id, ok := n.topics[name]; ok {
		return id
	}
	var id [16]byte
	copy(id[:], name)
	id[15] = 1
	n.topics[name] = id
	return id
}

// nameOf returns the name for a topic id, or "".
func (n *names) nameOf(id [16]byte) string {
	for name, known := range n.topics {
		if known == id {
			return "id:" + name
		}
	}
	return ""
}

// Name implements script.Names.
func (n *names) Name(path string, value any) string {
	field := path[strings.LastIndex(path, ".")+1:]
	switch v := value.(type) {
	case [16]byte:
		return n.nameOf(v)
	case string:
		if field == "TokenID" {
			return number("token", &n.tokens, v)
		}
	case []byte:
		if field == "HMAC" && len(v) > 0 {
			return number("hmac", &n.hmacs, string(v))
		}
	case int32:
		switch field {
		case "SessionID":
			return number("session", &n.sessions, int64(v))
		case "Port":
			return n.port(v)
		}
	case int64:
		if field == "ProducerID" && v >= 0 {
			return number("producer", &n.producers, v)
		}
		if strings.Contains(path, "DelegationToken") && v > 0 {
			return fmt.Sprintf("now%+dh", time.Until(time.UnixMilli(v)).Round(time.Hour)/time.Hour)
		}
		if isNow(v) {
			return "now"
		}
	}
	if list, ok := value.([]int32); ok && (field == "ISR" || field == "OfflineReplicas" || field == "EligibleLeaderReplicas") {
		return fmt.Sprint(slices.Sorted(slices.Values(list))) // sets
	}
	if slices.Contains(varying, path) {
		return "some"
	}
	return ""
}

// varying lists the fields that depend on the machine or on background activity.
var varying = []string{
	"ApiVersionsResponse.FinalizedFeaturesEpoch",
	"MetadataResponse.ControllerID",
	"DescribeClusterResponse.ControllerID",
	"DescribeQuorumResponse.Topics.Partitions.LeaderID",
	"DescribeLogDirsResponse.Dirs.TotalBytes",
	"DescribeLogDirsResponse.Dirs.UsableBytes",
	"DescribeQuorumResponse.Nodes.Listeners.Port",
	"DescribeQuorumResponse.Topics.Partitions.HighWatermark",
	"DescribeQuorumResponse.Topics.Partitions.LeaderEpoch",
	"DescribeQuorumResponse.Topics.Partitions.CurrentVoters.LogEndOffset",
	"DescribeQuorumResponse.Topics.Partitions.Observers.LogEndOffset",
}

// number names a value by the order of its first appearance.
func number[T comparable](kind string, seen *[]T, v T) string {
	i := slices.Index(*seen, v)
	if i < 0 {
		i = len(*seen)
		*seen = append(*seen, v)
	}
	return fmt.Sprintf("%s:%d", kind, i+1)
}

func (n *names) port(port int32) string {
	for i := 0; i < len(n.fixed); i += 2 {
		if strings.HasSuffix(n.fixed[i], ":"+strconv.Itoa(int(port))) {
			return strings.Replace(n.fixed[i+1], "node", "port", 1)
		}
	}
	return ""
}

// isNow reports whether a time in milliseconds is within two hours of now.
func isNow(ms int64) bool { return time.Since(time.UnixMilli(ms)).Abs() < 2*time.Hour }

var (
	millis = regexp.MustCompile(`-?[0-9]{13,19}`)
	uuid   = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`)
	// requestDump is Apache Kafka's message for a missing right on the cluster. It contains ports and object addresses.
	requestDump = regexp.MustCompile(`(?s)^Request Request\(.*\) needs \w+ permission\.$`)
	uuidName    = regexp.MustCompile(`uuid:([0-9]+)`)
)

// Expand implements script.Names.
func (n *names) Expand(text string) string {
	for i := 0; i < len(n.fixed); i += 2 {
		text = strings.ReplaceAll(text, n.fixed[i+1], n.fixed[i])
	}
	return uuidName.ReplaceAllStringFunc(text, func(name string) string {
		if at, _ := strconv.Atoi(name[len("uuid:"):]); at > 0 && at <= len(n.uuids) {
			return n.uuids[at-1]
		}
		return name
	})
}

// Shorten implements script.Names.
func (n *names) Shorten(text string) string {
	if requestDump.MatchString(text) {
		return kerr.ClusterAuthorizationFailed.Description
	}
	pairs := slices.Clone(n.fixed)
	for name, id := range n.topics {
		pairs = append(pairs, model.UUID(id).String(), "id:"+name)
	}
	text = strings.NewReplacer(pairs...).Replace(text)
	text = millis.ReplaceAllStringFunc(text, func(digits string) string {
		switch ms, err := strconv.ParseInt(digits, 10, 64); {
		case err != nil:
			return digits
		case isNow(ms):
			return "now"
		case ms < math.MinInt64/2:
			return "ever" // near the minimum, whether or not the current time was added
		default:
			return digits
		}
	})
	return uuid.ReplaceAllStringFunc(text, func(id string) string { return number("uuid", &n.uuids, id) })
}

// learn records the topic ids in an answer. A recreated topic gets a numbered name.
func (n *names) learn(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			n.learn(v.Elem())
		}
	case reflect.Slice:
		if k := v.Type().Elem().Kind(); k != reflect.Struct && k != reflect.Pointer {
			return
		}
		for i := range v.Len() {
			n.learn(v.Index(i))
		}
	case reflect.Struct:
		n.learnTopic(v)
		n.learnController(v)
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				n.learn(v.Field(i))
			}
		}
	default: // holds no topics
	}
}

// learnController gives the directory of a controller's metadata log the name id:controller-N.
func (n *names) learnController(v reflect.Value) {
	node, dir := v.FieldByName("ReplicaID"), v.FieldByName("ReplicaDirectoryID")
	if !node.IsValid() || !dir.IsValid() || dir.IsZero() {
		return
	}
	if raw, ok := dir.Interface().([16]byte); ok {
		n.topics[fmt.Sprintf("controller-%d", node.Int())] = raw
	}
}

func (n *names) learnTopic(v reflect.Value) {
	topic, id := v.FieldByName("Topic"), v.FieldByName("TopicID")
	if !topic.IsValid() || !id.IsValid() || id.IsZero() || topic.IsZero() {
		return
	}
	name := fmt.Sprint(reflect.Indirect(topic).Interface())
	raw, ok := id.Interface().([16]byte)
	if name == "" || !ok || n.nameOf(raw) != "" {
		return
	}
	for plain, i := name, 2; n.topics[name] != raw; i++ {
		if _, taken := n.topics[name]; !taken {
			n.topics[name] = raw
		} else {
			name = fmt.Sprintf("%s/%d", plain, i)
		}
	}
}
