package command

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/cli/output"
)

// ParsePairs reads key=value texts of a repeatable flag.
func ParsePairs(flag string, pairs []string) ([][2]string, error) {
	out := make([][2]string, 0, len(pairs))
	for _, p := range pairs {
		key, val, ok := strings.Cut(p, "=")
		if key = strings.TrimSpace(key); !ok || key == "" {
			return nil, Usagef("--%s %q is not of the form key=value", flag, p)
		}
		out = append(out, [2]string{key, val})
	}
	return out, nil
}

// ParseTime reads RFC 3339, or a date with an optional time of day in local time.
func ParseTime(s string) (time.Time, error) {
	if t, err := time.Parse(time.RFC3339Nano, s); err == nil {
		return t, nil
	}
	for _, form := range []string{"2006-01-02T15:04:05.999999999", "2006-01-02T15:04", "2006-01-02"} {
		if t, err := time.ParseInLocation(form, s, time.Local); err == nil {
			return t, nil
		}
	}
	return time.Time{}, Usagef("--to-datetime %q: want a time such as 2026-01-31T12:00:00Z", s)
}

// ByteRate is a flag in bytes per second.
type ByteRate int64

// Type implements pflag.Value.
func (b *ByteRate) Type() string { return "rate" }

func (b *ByteRate) String() string {
	if *b == 0 {
		return "0"
	}
	return output.Size(int64(*b)) + "/s"
}

// minThrottle catches a number that lacks its unit.
const minThrottle = 1000

// Set implements pflag.Value.
func (b *ByteRate) Set(text string) error {
	n, err := ParseSize(text)
	if err != nil || n > 0 && n < minThrottle {
		return errors.New("want bytes per second from 1kB on, such as 50MiB, or 0 for no limit")
	}
	*b = ByteRate(n)
	return nil
}

// ReadThrottleFlag adds the flag of every command that compares replicas.
func ReadThrottleFlag(c *cobra.Command) *ByteRate {
	limit := new(ByteRate)
	c.Flags().Var(limit, "read-throttle",
		"the most bytes per second that the comparison of replicas reads, such as 50MiB; 0 is no limit")
	return limit
}

// ThrottleUsage describes the flag that limits a reassignment.
const ThrottleUsage = "bytes per second into and out of each broker, such as 100MiB; 0 is no limit"

// ThrottleFlag adds the flag of every command that starts reassignments.
func ThrottleFlag(c *cobra.Command) *ByteRate {
	limit := ByteRate(50 << 20)
	c.Flags().Var(&limit, "throttle", ThrottleUsage)
	return &limit
}

// TopicPattern matches whole names, as Kafka's consumer does.
func TopicPattern(patterns []string) (*regexp.Regexp, error) {
	for _, p := range patterns {
		if _, err := regexp.Compile(p); err != nil {
			return nil, Usagef("--regex %q: %v", p, err)
		}
	}
	return regexp.Compile("^(?:(?:" + strings.Join(patterns, ")|(?:") + "))$")
}

var daysAndWeeks = regexp.MustCompile(`[\d.]+[dw]`)

// ParseDuration is time.ParseDuration with the further units d and w, for days of 24 hours and weeks.
func ParseDuration(text string) (time.Duration, error) {
	return time.ParseDuration(daysAndWeeks.ReplaceAllStringFunc(text, func(part string) string {
		n, err := strconv.ParseFloat(part[:len(part)-1], 64)
		if err != nil {
			return part
		}
		if strings.HasSuffix(part, "w") {
			n *= 7
		}
		return strconv.FormatFloat(24*n, 'f', -1, 64) + "h"
	}))
}

// AcceptDays lets every duration flag of a command and its subcommands take the units of ParseDuration.
func AcceptDays(c *cobra.Command) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "duration" {
			f.Value = durationWithDays{f.Value}
			if f.DefValue == "0s" {
				f.DefValue = "0" // pflag would otherwise print it, because it does not know the type
			}
		}
	})
	for _, sub := range c.Commands() {
		AcceptDays(sub)
	}
}

type durationWithDays struct{ pflag.Value }

func (v durationWithDays) Set(text string) error {
	d, err := ParseDuration(text)
	if err != nil {
		return err
	}
	return v.Value.Set(d.String())
}

var numberWithUnit = regexp.MustCompile(`^\s*\d[\d.]*\s*[a-zA-Z]`)

// ExpandUnit turns a time or a size with a unit into the plain number that a property wants, such as 7d into milliseconds
// for retention.ms. It returns every other value as it is, for the broker to judge.
func ExpandUnit(resource kmsg.ConfigResourceType, key, value string) (string, error) {
	k := config.LookupKey(resource, key)
	if k == nil || k.Type != kmsg.ConfigTypeInt && k.Type != kmsg.ConfigTypeLong || !numberWithUnit.MatchString(value) {
		return value, nil
	}
	suffix := key[strings.LastIndexByte(key, '.')+1:]
	units := map[string]time.Duration{"ms": time.Millisecond, "seconds": time.Second, "minutes": time.Minute, "hours": time.Hour}
	if unit, isTime := units[suffix]; isTime {
		d, err := ParseDuration(strings.ReplaceAll(value, " ", ""))
		if err != nil || d%unit != 0 {
			return "", Usagef("%s=%s: want a whole number of %s, or a time such as 90s, 12h or 7d", key, value, suffix)
		}
		return strconv.FormatInt(int64(d/unit), 10), nil
	}
	if !strings.Contains(key, "bytes") && suffix != "size" && !strings.HasSuffix(key, "throttled.rate") {
		return value, nil
	}
	n, err := ParseSize(value)
	if err != nil {
		return "", Usagef("%s=%s: want a number of bytes, or a size such as 500MB or 1GiB", key, value)
	}
	return strconv.FormatInt(n, 10), nil
}

// ParseSize reads a number of bytes with an optional unit. A rate may end in /s.
func ParseSize(text string) (int64, error) {
	n, err := humanize.ParseBytes(strings.TrimSuffix(strings.TrimSpace(text), "/s"))
	if err == nil && n > math.MaxInt64 {
		err = strconv.ErrRange
	}
	return int64(n), err
}

// ParseProperties is ParsePairs with ExpandUnit.
func ParseProperties(resource kmsg.ConfigResourceType, flag string, texts []string) ([][2]string, error) {
	pairs, err := ParsePairs(flag, texts)
	for i := 0; err == nil && i < len(pairs); i++ {
		pairs[i][1], err = ExpandUnit(resource, pairs[i][0], pairs[i][1])
	}
	return pairs, err
}
