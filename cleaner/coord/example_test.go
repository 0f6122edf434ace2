package coord_test

import (
	"fmt"

	"github.com/kbroker/kbroker/cleaner/coord"
)

// A leader has compacted its log, but may remove no tombstone until its follower has compacted too.
func Example() {
	const epoch, incarnation, logEnd, followerID = 7, 1, 100, 2
	leader := coord.New(coord.Progress{}, coord.Limits{}, logEnd)
	leader.BecomeLeader(epoch, incarnation, logEnd, []coord.Replica{{ID: followerID, Incarnation: incarnation}})
	follower := coord.New(coord.Progress{}, coord.Limits{}, logEnd)
	follower.BecomeFollower(epoch, incarnation, logEnd)
	follower.Synced(epoch)

	leader.Compacted(coord.Progress{CleanUpTo: 100, TxnFreeUpTo: 100})
	slowest, _ := leader.BlockedBy()
	fmt.Printf("tombstones below %d may go; waiting for broker %d\n", leader.Limits().TombstonesBelow, slowest.Replica)

	follower.Compacted(coord.Progress{CleanUpTo: 60, TxnFreeUpTo: 60})
	if report, due := follower.PendingReport(); due {
		leader.HandleReport(followerID, report)
		follower.Delivered(report)
	}
	fmt.Printf("tombstones below %d may go on the leader\n", leader.Limits().TombstonesBelow)

	if question, due := leader.PendingQuestion(followerID); due {
		if _, _, err := follower.HandleQuestion(question); err != nil {
			panic(err)
		}
	}
	fmt.Printf("tombstones below %d may go on the follower\n", follower.Limits().TombstonesBelow)
	// Output:
	// tombstones below 0 may go; waiting for broker 2
	// tombstones below 60 may go on the leader
	// tombstones below 60 may go on the follower
}
