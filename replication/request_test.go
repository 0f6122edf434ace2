package replication

import (
	"math"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol"
)

type followerWithConsumers struct{ *follower }

func (followerWithConsumers) HasConsumers() bool { return true }

// replication.F4 and replication.F16
func TestOnlyExtendedSessionsOmitIncarnationsAndGetHighWatermarks(t *testing.T) {
	type entry struct {
		version                    int16
		incarnation, highWatermark int64
	}
	const none = math.MaxInt64
	for extended, want := range map[bool][]entry{
		false: {{17, 7, none}, {17, 7, none}, {17, 8, none}},
		true:  {{18, 7, 0}, {18, 0, 0}, {18, 0, 1}, {18, 8, 1}},
	} {
		following(t, 1, func(l *leader) {
			var got []entry
			answer := func(parts ...kmsg.FetchResponseTopicPartition) {
				l.answer(parts...)
				if req, named, _ := l.next(); len(named) > 0 {
					p := &req.Topics[0].Partitions[0]
					got = append(got, entry{req.Version, protocol.Incarnation(&p.UnknownTags), p.HighWatermark})
				}
			}
			assign := func(incarnation int64) {
				a := l.assignments()
				a[0].Incarnation, a[0].Abilities = incarnation, followerWithConsumers{l.logs[0]}
				l.fetchers.Change(nil, a)
				answer()
			}
			l.next()
			synctest.Wait()
			l.fetchers.o.ExtendedSessions = func() bool { return extended }
			assign(7)
			answer(about(0, func(a *kmsg.FetchResponseTopicPartition) { a.RecordBatches = batchAt(t, 0) }))
			answer(about(0, func(a *kmsg.FetchResponseTopicPartition) { a.HighWatermark = 1 }))
			answer(about(0, func(a *kmsg.FetchResponseTopicPartition) { a.HighWatermark = 1 }))
			assign(8)
			require.Equal(l, want, got)
		})
	}
}
