package compaction

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestNextPassIsShownBeforeTheTombstoneHasAPermit(t *testing.T) {
	withLog(t, dayLag, func(t *testing.T, l *fakeLog) {
		l.listed.Store(true)
		l.deleteKey()
		require.EqualValues(t, 1, l.tombstonesAfter(day+time.Hour))
		s := l.replica.c.States(nil)[0]
		require.Equal(t, "delete horizon", s.NextReason)
		require.Equal(t, s.LastPass+(checkLinger+day).Milliseconds(), s.NextPass, "the check after the pass notes that the limits have risen")

		l.controller.down.Store(true)
		require.EqualValues(t, 1, l.tombstonesAfter(day))
		require.EqualValues(t, -1, l.replica.c.States(nil)[0].NextPass, "time alone does not end this wait")
	})
}

func TestNextPassAfterAFailureIsARetry(t *testing.T) {
	withLog(t, nil, func(t *testing.T, l *fakeLog) {
		l.listed.Store(true)
		l.rollFails.Store(true)
		l.deleteKey()
		l.replica.Force(2)
		time.Sleep(time.Hour)
		s := l.replica.c.States(nil)[0]
		require.Equal(t, "retry", s.NextReason)
		require.Greater(t, s.NextPass, time.Now().UnixMilli())
		require.Equal(t, errRoll.Error(), s.Error)
	})
}
