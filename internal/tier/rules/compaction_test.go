package rules

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var day = Delays{Grace: 15 * time.Minute, Retention: 24 * time.Hour}

// However often the tier is sifted, the list stays short. No tombstone expires early, and none much later.
func TestManySiftsAreMergedWithoutShorteningTheWait(t *testing.T) {
	var c Compaction
	start, wait := time.UnixMilli(1e12), day.Grace+day.Retention
	for minute := range int64(4000) { // offset n is sifted in minute n
		now := start.Add(time.Duration(minute) * time.Minute)
		c = c.Sifted(minute+1, day, now)
		require.NoError(t, c.Check(minute+1))
		require.LessOrEqual(t, len(c.Sifts), maxSifts)
		expired, _ := c.Expired(day, now)
		exact := max(0, minute+1-int64(wait/time.Minute))
		require.LessOrEqual(t, expired, exact)
		require.GreaterOrEqual(t, expired, exact-60, "at most an hour late")
		served, _ := c.DiskServedFrom(0, day.Grace, now)
		require.GreaterOrEqual(t, served, minute+1-15)
	}
}

// A receipt says when a tombstone will be gone, with a margin of a tenth. Later merges must not move its time further than that.
func TestMergesMoveTheTimeOfAKeptTombstoneByLessThanATenth(t *testing.T) {
	for _, days := range []time.Duration{1, 7, 30} {
		d := Delays{Grace: 15 * time.Minute, Retention: days * day.Retention, Keep: 30 * day.Retention}
		var c Compaction
		var promised []time.Time
		now, oldest := time.UnixMilli(1e12), int64(0)
		for hour := range int64(150 * 24) { // offset n is sifted in hour n
			now, c.Tombstones = now.Add(time.Hour), Spans{{First: oldest, Last: hour, Count: 1}}
			c = c.Sifted(hour+1, d, now)
			at, _ := c.ExpiresAt(hour, d)
			promised = append(promised, at.Add((d.Retention+d.Keep)/10))
			if at, _ = c.ExpiresAt(oldest, d); at.After(promised[oldest]) {
				t.Fatalf("with a retention of %d days, offset %d is late by %v", days, oldest, at.Sub(promised[oldest]))
			} else if !at.Add(d.Keep).After(now) {
				oldest++
			}
		}
		require.Positive(t, oldest)
	}
}

func TestExpiry(t *testing.T) {
	at := time.UnixMilli(1e12)
	c := Compaction{}.Sifted(10, day, at).Sifted(20, day, at.Add(-time.Hour)) // the second leader's clock is behind
	due := at.Add(day.Grace + day.Retention)
	below, next := c.Expired(day, due.Add(-time.Millisecond))
	assert.Zero(t, below)
	assert.Equal(t, due, next)
	below, next = c.Expired(day, due)
	assert.EqualValues(t, 20, below)
	assert.Zero(t, next)
	expires, _ := c.ExpiresAt(15, day)
	assert.Equal(t, due, expires)
	_, sifted := c.ExpiresAt(20, day)
	assert.False(t, sifted)
	below, _ = c.Expired(Delays{Grace: time.Minute, Retention: math.MaxInt64}, due)
	assert.Zero(t, below, "the longest retention does not overflow")
}

func TestADateOfRelease080HoldsUpNoLaterSift(t *testing.T) {
	at := time.UnixMilli(1e12)
	c := Compaction{CleanUpTo: 10, Sifts: []Sift{{CleanUpTo: 10, First: at.UnixMilli(), Last: at.Add(90 * day.Retention).UnixMilli()}}}
	erased := at.Add(time.Hour)
	below, _ := c.Sifted(20, day, erased).Expired(day, erased.Add(day.Grace+day.Retention))
	assert.EqualValues(t, 20, below)
}

func TestADiskThatIsBehindIsServedOnlyDuringTheGrace(t *testing.T) {
	at := time.UnixMilli(1e12)
	c := Compaction{}.Sifted(10, day, at)
	from, next := c.DiskServedFrom(4, day.Grace, at)
	assert.Zero(t, from)
	assert.Equal(t, at.Add(day.Grace), next)
	from, _ = c.DiskServedFrom(4, day.Grace, next)
	assert.EqualValues(t, 10, from)
	from, next = c.DiskServedFrom(10, day.Grace, next)
	assert.Zero(t, from)
	assert.Zero(t, next)
}

func TestSpansAreBoundedAndKeepTheirTotals(t *testing.T) {
	var spans Spans
	for i := range int64(1001) {
		spans = append(spans, Span{First: 10 * i, Last: 10*i + 5, Count: 2, Bytes: 30})
	}
	bounded := spans.Bounded()
	require.LessOrEqual(t, len(bounded), maxSpans)
	require.NoError(t, bounded.check(10006))
	count, bytes := bounded.Total()
	assert.Equal(t, [4]int64{2002, 30030, 0, 10005}, [4]int64{count, bytes, bounded[0].First, bounded[len(bounded)-1].Last})
}
