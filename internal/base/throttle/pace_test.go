package throttle

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPace(t *testing.T) {
	var p Pace
	at := func(s int) time.Time { return time.Unix(int64(s), 0) }
	require.Zero(t, p.Delay(10, at(0)))
	p.Record(10, 10, at(0))
	require.Zero(t, p.Delay(10, at(0)), "a second's worth at once")
	p.Record(90, 10, at(0))
	require.Equal(t, 9*time.Second, p.Delay(10, at(0)))
	require.Equal(t, 5*time.Second, p.Delay(10, at(4)))
	require.Equal(t, time.Second, p.Delay(30, at(4)), "what is left, at the rate of now")
	p.Record(60, 30, at(4))
	require.Equal(t, 3*time.Second, p.Delay(30, at(4)))
	require.Zero(t, p.Delay(unlimited, at(4)))
	require.Zero(t, p.Delay(30, at(7)))
	p.Record(1<<40, unlimited, at(7))
	require.Zero(t, p.Delay(30, at(8)))
}
