package command

import (
	"errors"
	"math"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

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
	n, err := humanize.ParseBytes(strings.TrimSuffix(strings.TrimSpace(text), "/s"))
	if err != nil || n > math.MaxInt64 || n > 0 && n < minThrottle {
		return errors.New("want bytes per second from 1kB on, such as 50MiB, or 0 for no limit")
	}
	*b = ByteRate(n)
	return nil
}

// ReadThrottleFlag adds the flag of every command that compares replicas.
func ReadThrottleFlag(c *cobra.Command) *ByteRate {
	limit := new(ByteRate)
	c.Flags().Var(limit, "read-throttle", "bytes per second that the comparison of replicas reads in all, such as 50MiB; 0 is no limit")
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
