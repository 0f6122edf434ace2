package config

import (
	"regexp"
	"strings"
	"time"
)

// Telemetry bounds the metrics that clients push (KIP-714).
type Telemetry struct {
	MaxBytes  int32 `key:"telemetry.max.bytes"`
	MaxSeries int32 `key:"telemetry.max.series"`
}

// ClientMetrics is a subscription to the metrics of clients.
type ClientMetrics struct {
	// Prefixes select metrics by name. * selects all.
	Prefixes []string
	Interval time.Duration
	// Match holds a pattern for each property, such as client_id, that selects the clients. It matches whole values.
	Match map[string]*regexp.Regexp
}

// ParseClientMetrics returns the subscription that the values describe. The error is that of ValidateClientMetrics.
func ParseClientMetrics(overrides map[string]string) (*ClientMetrics, error) {
	if err := ValidateClientMetrics(overrides); err != nil {
		return nil, err
	}
	key := clientMetricsKeys.byName["interval.ms"]
	text := key.Default
	if own, set := overrides[key.Name]; set {
		text = &own
	}
	interval, _ := parseType(key, text) // validated above
	s := &ClientMetrics{
		Prefixes: splitList(strings.TrimSpace(overrides["metrics"])),
		Interval: time.Duration(interval.num) * time.Millisecond,
		Match:    map[string]*regexp.Regexp{},
	}
	for _, entry := range splitList(overrides["match"]) {
		name, pattern, _ := strings.Cut(entry, "=")
		whole, err := regexp.Compile(`^(?:` + strings.TrimSpace(pattern) + `)$`)
		if err != nil {
			return nil, invalidf("Illegal client matching pattern: %s", entry)
		}
		s.Match[strings.TrimSpace(name)] = whole
	}
	return s, nil
}
