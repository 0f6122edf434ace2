package records

import (
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/cli/command"
)

type boundKind int

const (
	boundNone boundKind = iota
	boundEarliest
	boundLatest // n is zero or negative, relative to the end
	boundOffset // n is an offset
	boundTime   // n is in milliseconds since 1970
)

// logBound is one end of a range of records, as the user wrote it.
type logBound struct {
	kind boundKind
	n    int64
}

func parseBound(flag, text string, now time.Time) (logBound, error) {
	switch strings.ToLower(text) {
	case "":
		return logBound{}, nil
	case "earliest", "start", "beginning":
		return logBound{kind: boundEarliest}, nil
	case "latest", "end":
		return logBound{kind: boundLatest}, nil
	}
	relative := text[0] == '-'
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		if relative {
			return logBound{boundLatest, n}, nil
		}
		return logBound{boundOffset, n}, nil
	}
	if n, err := strconv.ParseInt(text[1:], 10, 64); err == nil && text[0] == '@' && n >= 0 {
		return logBound{boundTime, n}, nil
	}
	at, err := command.ParseTime(strings.Replace(text, " ", "T", 1))
	if ago, invalid := command.ParseDuration(text); invalid == nil && relative {
		at, err = now.Add(ago), nil
	}
	if err != nil {
		return logBound{}, command.Usagef("--%s %q: want earliest, latest, a number, or -N; "+
			"or a time such as 2026-01-31T12:00:00Z, -15m or @MILLISECONDS", flag, text)
	}
	return logBound{boundTime, max(at.UnixMilli(), 0)}, nil // negative times are special values of ListOffsets
}

// rangeFlags holds the flags with which consume and copy select records.
type rangeFlags struct {
	offset, until, isolation string
	partitions               []int32
}

// register adds the flags, with the present values as their defaults.
func (f *rangeFlags) register(c *cobra.Command) {
	c.Flags().StringVarP(&f.offset, "offset", "o", f.offset,
		"where to begin: earliest, latest, a number, -N for N before the end, or a time (2026-01-31T12:00:00Z, -15m, @MILLISECONDS)")
	c.Flags().StringVar(&f.until, "until", f.until, "where to stop: end for the current end, or an offset or a time as for --offset")
	partitionsFlag(c, &f.partitions)
	c.Flags().StringVar(&f.isolation, "isolation", f.isolation,
		"read_committed leaves out open and aborted transactions, read_uncommitted does not")
	command.OneOf(c, "isolation", "read_uncommitted", "read_committed")
	command.OneOf(c, "offset", "earliest", "latest")
	command.OneOf(c, "until", "end")
}

func partitionsFlag(c *cobra.Command, partitions *[]int32) {
	c.Flags().Int32SliceVarP(partitions, "partition", "p", nil,
		"read only the partitions with these `numbers`, separated by commas")
	c.Flags().Lookup("partition").DefValue = "" // the help would show "[]"
}

// readSpec describes which records to read and when to stop.
type readSpec struct {
	topics      []string
	pattern     *regexp.Regexp // replaces topics
	partitions  []int32        // empty for all
	from, until logBound
	committed   bool
	// ranges, if set, replaces partitions and the offsets of from and until. With markers, those of transactions count as records.
	ranges   offsetRanges
	markers  bool
	group    string
	count    int           // 0 for no limit
	idle     time.Duration // 0 for no limit
	patience time.Duration // how long a partition may be unreadable; 0 for no limit
	// onlyNew is set if the user has said nothing about where to begin or end, and may expect the records that exist.
	onlyNew bool
}

func (s *readSpec) bounded() bool { return s.until.kind != boundNone }

func (f *rangeFlags) spec(topics []string) (s *readSpec, err error) {
	s = &readSpec{topics: topics, partitions: f.partitions, committed: f.isolation == "read_committed"}
	if !s.committed && f.isolation != "read_uncommitted" {
		return nil, command.Usagef("--isolation %q: want read_committed or read_uncommitted", f.isolation)
	}
	now := time.Now()
	if s.from, err = parseBound("offset", f.offset, now); err != nil {
		return nil, err
	}
	if s.until, err = parseBound("until", f.until, now); err != nil {
		return nil, err
	}
	switch {
	case s.from.kind == s.until.kind && s.from.n > s.until.n:
		return nil, command.Usagef("--until %s lies before --offset %s", f.until, f.offset)
	case s.from.kind != boundNone:
	case s.bounded():
		s.from.kind = boundEarliest
	default:
		s.from.kind = boundLatest
	}
	return s, nil
}
