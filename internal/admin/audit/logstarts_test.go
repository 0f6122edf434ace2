package audit

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Broker 0 leads, and the records were written in 1970.
func TestLogStartsAreCompared(t *testing.T) {
	const whole, cut, empty = "0 a=1 \n 1 b=1 \n 2 c=1", "2 start \n 2 c=1", "3 start \n 3 end"
	for name, tc := range map[string]struct {
		logs          []string
		millis, bytes string
		wrong         []int32
	}{
		"a follower lacks the beginning": {[]string{whole, cut, whole}, "-1", "-1", []int32{1}},
		"a follower lacks everything":    {[]string{whole, whole, empty}, "9000000000000", "-1", []int32{2}},
		"the records have expired":       {[]string{whole, cut}, "1000", "-1", nil},
		"the size is limited":            {[]string{whole, cut}, "-1", "100", nil},
		"a follower has yet to delete":   {[]string{cut, whole}, "-1", "-1", nil},
	} {
		t.Run(name, func(t *testing.T) {
			c := newFakeCluster(t, tc.logs...)
			p := c.partition()
			p.Keeps = keepsFor(map[string]string{"cleanup.policy": "delete", "retention.ms": tc.millis, "retention.bytes": tc.bytes})
			r := c.audit(t, Auditor{}, p)
			listed, other := r.Findings, r.Notes
			if tc.wrong == nil {
				listed, other = other, listed
			}
			require.Empty(t, other)
			require.Len(t, listed, 1)
			require.Equal(t, LogStartsDiffer, listed[0].Kind)
			require.ElementsMatch(t, tc.wrong, listed[0].Wrong)
		})
	}
}
