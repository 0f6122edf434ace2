package metadata

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
)

const (
	// MirrorSourcePrefix begins the properties of the client that connects to the source.
	MirrorSourcePrefix = "source."
	// MirrorBootstrapKey is the property with the addresses of the source.
	MirrorBootstrapKey = MirrorSourcePrefix + "bootstrap.servers"
	// MirrorStartKey is the property that says where the copies of topics without compaction begin.
	MirrorStartKey = "start.from"
	// HiddenValue is shown in place of a secret.
	HiddenValue = "[hidden]"
)

// The values of MirrorSettings.StartFrom that are no times. ListOffsets has the same ones.
const (
	StartEarliest int64 = -2
	StartLatest   int64 = -1
)

// MirrorProperties are the properties of a mirror as the operator has given them. They include secrets.
type MirrorProperties map[string]string

// mirrorDefaults has every property outside MirrorSourcePrefix.
var mirrorDefaults = MirrorProperties{
	"topics": ".*", "topics.exclude": "__.*", "groups": ".*", "groups.exclude": "",
	"sync.interval.ms": "5000", "bytes.per.second": "0", "tiered": "false", MirrorStartKey: "earliest",
}

// publicSourceKeys are the client's properties that may be shown. Any other counts as a secret, so a new one is safe by default.
var publicSourceKeys = []string{
	"bootstrap.servers", "security.protocol", "sasl.mechanism", "sasl.kerberos.service.name", "sasl.oauthbearer.scope",
	"sasl.login.callback.handler.class", "sasl.client.callback.handler.class", "ssl.protocol", "ssl.enabled.protocols",
	"ssl.cipher.suites", "ssl.endpoint.identification.algorithm", "ssl.keystore.type", "ssl.truststore.type",
}

// IsMirrorSecret reports whether the value of a property must never be shown.
func IsMirrorSecret(key string) bool {
	_, own := mirrorDefaults[key]
	return !own && !slices.Contains(publicSourceKeys, strings.TrimPrefix(key, MirrorSourcePrefix))
}

// Shown returns the properties with HiddenValue in place of each secret.
func (p MirrorProperties) Shown() map[string]string {
	shown := make(map[string]string, len(p))
	for key, value := range p {
		if IsMirrorSecret(key) {
			value = HiddenValue
		}
		shown[key] = value
	}
	return shown
}

// String hides the secrets from anything that prints a record.
func (p MirrorProperties) String() string { return fmt.Sprint(p.Shown()) }

// Source returns the properties of the client, without their prefix.
func (p MirrorProperties) Source() map[string]string {
	source := map[string]string{}
	for key, value := range p {
		if name, ok := strings.CutPrefix(key, MirrorSourcePrefix); ok {
			source[name] = value
		}
	}
	return source
}

// MirrorSettings are the effective values of a mirror's properties, apart from those of its client.
type MirrorSettings struct {
	SyncInterval time.Duration
	// BytesPerSecond limits what all brokers together fetch. 0 is no limit.
	BytesPerSecond int64
	// Tiered turns tiered storage on for new topics that are not compacted.
	Tiered bool
	// StartFrom is StartEarliest, StartLatest or a Unix time in milliseconds.
	StartFrom int64

	topics, excludedTopics, groups, excludedGroups *regexp.Regexp
}

// Parse checks the properties. Its errors contain no secret.
func (p MirrorProperties) Parse() (*MirrorSettings, error) {
	known := lists.SortedKeys(mirrorDefaults)
	for _, key := range lists.SortedKeys(p) {
		if !slices.Contains(known, key) && !strings.HasPrefix(key, MirrorSourcePrefix) {
			return nil, fmt.Errorf("a mirror has no property %.100q: use %s, or source.* for its client", key, strings.Join(known, ", "))
		}
	}
	s := &MirrorSettings{}
	for _, key := range known {
		value, given := p[key]
		if !given {
			value = mirrorDefaults[key]
		}
		if err := s.set(key, strings.TrimSpace(value)); err != nil {
			return nil, fmt.Errorf("%s is %.100q: %w", key, value, err)
		}
	}
	return s, nil
}

func (s *MirrorSettings) set(key, value string) (err error) {
	switch key {
	case "topics":
		s.topics, err = compileNames(value)
	case "topics.exclude":
		s.excludedTopics, err = compileNames(value)
	case "groups":
		s.groups, err = compileNames(value)
	case "groups.exclude":
		s.excludedGroups, err = compileNames(value)
	case "sync.interval.ms":
		var ms int64
		ms, err = parseBetween(value, 100, time.Hour.Milliseconds())
		s.SyncInterval = time.Duration(ms) * time.Millisecond
	case "bytes.per.second":
		s.BytesPerSecond, err = parseBetween(value, 0, math.MaxInt64)
	case MirrorStartKey:
		s.StartFrom, err = parseStart(value)
	case "tiered":
		if s.Tiered = strings.EqualFold(value, "true"); !s.Tiered && !strings.EqualFold(value, "false") {
			err = errors.New("want true or false")
		}
	}
	return err
}

func parseStart(text string) (int64, error) {
	switch at, err := time.Parse(time.RFC3339, text); {
	case strings.EqualFold(text, "earliest"):
		return StartEarliest, nil
	case strings.EqualFold(text, "latest"):
		return StartLatest, nil
	case err != nil || at.UnixMilli() < 0:
		return 0, errors.New("want earliest, latest, or a time such as 2026-01-31T12:00:00Z")
	default:
		return at.UnixMilli(), nil
	}
}

func parseBetween(text string, lowest, highest int64) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < lowest || n > highest {
		return 0, fmt.Errorf("want a whole number from %d to %d", lowest, highest)
	}
	return n, nil
}

// listItem finds the items of a list of patterns. The commas in a{1,3}, [,;] and \, do not end an item.
var listItem = regexp.MustCompile(`(?:\\.|\{\d+,\d*\}|\[[^\]]*\]|[^,])+`)

// compileNames reads a list of names and regular expressions, as MirrorMaker does. Each must match a whole name.
func compileNames(text string) (*regexp.Regexp, error) {
	items := listItem.FindAllString(text, -1)
	for i, item := range items {
		item = strings.TrimSpace(item)
		if _, err := regexp.Compile(item); err != nil {
			return nil, fmt.Errorf("want names or regular expressions, such as orders,billing-.*: %w", err)
		}
		items[i] = "(?:" + item + ")"
	}
	return regexp.Compile(`(?s)^(?:` + strings.Join(items, "|") + `)$`)
}

// SelectsTopic reports whether the properties select a topic. They never select those of the coordinators.
func (s *MirrorSettings) SelectsTopic(name string) bool {
	if model.IsInternalTopic(name) || name == model.ClusterMetadataTopic {
		return false
	}
	return s.topics.MatchString(name) && !s.excludedTopics.MatchString(name)
}

// SelectsGroup reports whether the properties select a group.
func (s *MirrorSettings) SelectsGroup(name string) bool {
	return name != "" && s.groups.MatchString(name) && !s.excludedGroups.MatchString(name)
}

// Unmatched returns the entries of a given list, such as the property topics, that match none of some names.
func (p MirrorProperties) Unmatched(key string, names []string) (entries []string) {
	for _, item := range listItem.FindAllString(p[key], -1) {
		item = strings.TrimSpace(item)
		if pattern, err := compileNames(item); err == nil && item != "" && !slices.ContainsFunc(names, pattern.MatchString) {
			entries = append(entries, item)
		}
	}
	return entries
}
