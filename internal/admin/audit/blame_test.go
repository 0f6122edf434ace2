package audit

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAuditBlamesTheWrongReplicas(t *testing.T) {
	const (
		clean  = "9 x=1"
		alive  = "0 k=v \n 9 x=1"
		poison = "1 p5 k=bad \n 5 commit p5 \n 9 x=1"
	)
	for _, tc := range []struct {
		logs []string
		want string
	}{
		{[]string{clean, alive, clean}, "broker 1 is probably wrong: missed a tombstone that has since been removed, unless the others missed the ABORT"},
		{[]string{alive, alive, clean}, "broker 2 is probably wrong: missed the ABORT marker of a transaction that deleted the key"},
		{[]string{clean, alive}, "broker 1 is probably wrong: missed a tombstone"},
		{[]string{alive, alive, "1 k \n 9 x=1"}, "broker 0,1 is wrong: missed a tombstone that another replica still has"},
		{[]string{poison, clean, clean}, "broker 0 is probably wrong: missed an ABORT marker or a tombstone"},
		{[]string{poison, alive, alive}, "broker 0 is probably wrong: missed an ABORT marker and took a later COMMIT"},
		{[]string{poison, poison, "1 p5 k=bad \n 2 abort p5 \n 9 x=1"}, "broker 0,1 is wrong: missed an ABORT marker"},
		{[]string{"1 k=new \n 9 x=1", alive, alive}, "broker 1,2 is wrong: lost the newest value"},
		{[]string{"1 k=new \n 9 x=1", "1 k=new \n 9 x=1", alive}, "broker 2 is wrong: lost the newest value"},
		{[]string{alive, alive, "1 p5 k \n 5 commit p5 \n 9 x=1"}, "broker 2 is probably wrong: missed the ABORT marker of a transaction that deleted"},
		{[]string{alive, alive, "1 p5 k \n 2 commit p5 \n 9 x=1"}, "broker 0,1 is wrong: missed a tombstone that another replica still has"},
		{[]string{"2 commit p5 \n 5 abort p5 from 4", "5 abort p5 from 0", "5 abort p5 from 4"}, "broker 1 is wrong: missed a COMMIT marker"},
		{[]string{"0 p5 k=v \n 5 abort p5 \n 9 x=1", alive}, "broker 0 is probably wrong: missed a COMMIT marker"},
		{[]string{"0 p5 k=v \n 9 x=1", "0 p5 k=v \n 9 x=1", clean}, "broker 0,1 is wrong: missed the marker"},
		{[]string{"0 k=1", "0 k=2", "0 k=2"}, "no replica can be blamed: the logs have diverged"},
	} {
		t.Run(tc.want, func(t *testing.T) {
			c := newFakeCluster(t, tc.logs...)
			r := c.audit(t, Auditor{stuckAfter: time.Millisecond}, c.partition())
			require.Len(t, r.Findings, 1)
			require.Contains(t, r.Findings[0].Verdict(), tc.want)
		})
	}
}

// Broker 2 took an aborted transaction for committed, which deleted a and overwrote b. By itself, a speaks against the other two.
func TestOneAbsenceIsBlamedOnOneReplica(t *testing.T) {
	const right = "0 a=v \n 1 b=v \n 9 x=1"
	c := newFakeCluster(t, right, right, "3 p5 b=aborted \n 6 commit p5 \n 9 x=1")
	r := c.audit(t, Auditor{}, c.partition())
	require.Len(t, r.Findings, 2)
	for _, f := range r.Findings {
		require.Equal(t, []int32{2}, f.Wrong)
	}
	require.Equal(t, []int32{0, 1}, r.Likeliest)
	require.False(t, r.BorneOut)
}
