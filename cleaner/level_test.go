package cleaner_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/long"
)

// document has the same fields every time.
func document(r *rand.Rand) string {
	return fmt.Sprintf(`{"id":%d,"customer":"%08x","status":"shipped","amount":%d,"updated_at":"2024-05-%02dT12:%02d:00Z"}`,
		r.Uint32(), r.Uint32(), r.IntN(1000), 10+r.IntN(20), r.IntN(60))
}

// prose is made of words that come again at any distance, in any order.
func prose(r *rand.Rand) string {
	var b strings.Builder
	for b.Len() < 120 {
		word := rand.New(rand.NewPCG(0, r.Uint64N(1+r.Uint64N(600))))
		for range 2 + word.IntN(7) {
			b.WriteByte("etaoinshrdlucmfw"[word.IntN(16)])
		}
		b.WriteByte(' ')
	}
	return b.String()
}

// token is mostly random bytes.
func token(r *rand.Rand) string {
	b := []byte("an encrypted token: ")
	for range 700 {
		b = append(b, byte(r.Uint32()))
	}
	return string(b)
}

// fillWith appends batches of values, each of which will lose its first record, but for the last.
func (l *lab) fillWith(value func(*rand.Rand) string, batches int) {
	l.Helper()
	r := rand.New(rand.NewPCG(1, 2))
	for n := range batches {
		records := []string{"of every batch=" + value(r)}
		for i := range 30 {
			records = append(records, fmt.Sprintf("%d-%d=%s", n, i, value(r)))
		}
		l.put(0, records...)
	}
}

// The kept records are compressed at the topic's level, even where a cheaper one would take no more room.
func TestKeptRecordsGetTheLevelOfTheTopic(t *testing.T) {
	long.Search(t)
	const batches = 800
	for _, c := range []struct {
		name  string
		value func(*rand.Rand) string
		set   int
	}{{"documents", document, 3}, {"tokens", token, 3}, {"prose", prose, 4}} {
		t.Run(c.name, func(t *testing.T) {
			l := newLab(t, func(t *config.Topic) { t.SegmentBytes, t.ZstdLevel = 64<<10, c.set })
			l.codec = record.Zstd
			l.fillWith(c.value, batches)
			l.mustPass(coord.Limits{})
			packed := 0
			for name, data := range l.files() {
				if !strings.HasSuffix(name, ".log") {
					continue
				}
				for b, err := range record.Split([]byte(data)) {
					require.NoError(t, err)
					if b.Count() != 30 {
						continue
					}
					plain, err := record.Decompress(nil, record.Zstd, b.Payload(), 1<<20)
					require.NoError(t, err)
					want, err := record.Compress(nil, record.Zstd, c.set, plain)
					require.NoError(t, err)
					require.Equal(t, want, b.Payload())
					packed++
				}
			}
			require.Greater(t, packed, batches/3)
		})
	}
}
