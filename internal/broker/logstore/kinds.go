package logstore

// Kind is a kind of job. Everything that changes a log is a job, except for an append and its sync.
type Kind uint8

// The kinds of job. Each needs a row and a column in conflicts, and a job in the test of pairs.
const (
	Upkeep       Kind = iota // removes the files of dropped segments, rebuilds indexes, and rolls a damaged segment
	Scrub                    // verifies a piece of the log, and records the damage
	Retention                // drops expired segments
	Tier                     // rolls for an upload, or drops what the tier holds or has deleted
	Trim                     // moves the log start for DeleteRecords, or to the leader's
	Truncation               // cuts off the end of the log, or starts the log over
	Reconfigure              // changes settings that decide what compaction removes
	Compaction               // searches, rolls or rewrites the log for the cleaner
	Reclaim                  // shortens the first segment on a full disk
	Download                 // puts the records of the tier back on the disk
	Verification             // compares the log with the leader's, and removes what that has compacted
	Repair                   // fills a hole
	Move                     // copies the log to another directory, and lasts until after its Swap
	Swap                     // puts that copy in the place of the log
	Reopen                   // closes an offline log, and recovers its files
	Deletion                 // gives the log up for good
	jobKinds
)

// What a new job does about an earlier one on the same log.
const (
	// together lets both run. The partition checks under its own lock that each change still applies.
	together = '.'
	// waits lets the earlier job end first.
	waits = 'w'
	// cancels ends the context of the earlier job, and waits for it.
	cancels = 'C'
	// interrupts is cancels without the wait. The partition refuses what the earlier job may no longer do.
	interrupts = 'i'
	// apart is for jobs that cannot overlap anyway. Owner.SwapLog excludes the other job from a Swap, or else its Move does.
	apart = '-'
)

// conflicts has a row for each new job, and a column for each earlier one in the same order. The reasons are these:
//
//   - One job at a time writes replacement segments.
//   - No records are removed from the middle of a log that is being copied: the copy could hold a value and miss its tombstone
//     (logstore.L4). A repair removes none, and the move cannot end without it.
//   - Nothing works in the folder while it is renamed or recovered.
//   - Compaction, a download and a verification can take hours and continue later, so they give way to what is urgent.
//   - Trim, Truncation and Reconfigure run under the owner's lock, so they never wait. An offline log refuses them itself.
var conflicts = [jobKinds]struct{ row, name string }{
	//              Upk Scr Ret Tie Tri Tru Cfg Com Rcl Dow Ver Rep Mov Swa Reo Del
	Upkeep:       {" .   .   .   .   .   .   .   .   .   .   .   .   .   w   w   w ", "upkeep"},
	Scrub:        {" .   .   .   .   .   .   .   .   .   .   .   .   .   w   w   w ", "scrub"},
	Retention:    {" .   .   .   .   .   .   .   .   .   .   .   .   .   w   w   w ", "retention"},
	Tier:         {" .   .   .   .   .   .   .   .   .   .   .   .   .   w   w   w ", "tiering"},
	Trim:         {" .   .   .   .   .   .   .   .   .   .   .   .   .   -   .   . ", "trim"},
	Truncation:   {" .   .   .   .   .   .   .   i   .   .   .   .   .   -   .   . ", "truncation"},
	Reconfigure:  {" .   .   .   .   .   .   .   i   .   .   .   .   .   -   .   . ", "reconfiguration"},
	Compaction:   {" .   .   .   .   .   w   w   w   w   w   w   w   w   -   w   w ", "compaction"},
	Reclaim:      {" .   .   .   .   .   .   .   w   w   w   w   w   w   -   w   w ", "reclaim"},
	Download:     {" .   .   .   .   .   .   .   w   w   w   w   w   w   -   w   w ", "download"},
	Verification: {" .   .   .   .   .   .   .   C   w   C   w   w   w   -   w   w ", "verification"},
	Repair:       {" .   .   .   .   .   .   .   C   w   C   C   w   .   w   w   w ", "repair"},
	Move:         {" .   .   .   .   .   .   .   C   w   C   w   .   C   -   w   w ", "move"},
	Swap:         {" w   w   w   w   -   -   -   -   -   -   -   w   .   -   -   - ", "swap"},
	Reopen:       {" C   C   C   C   C   C   C   C   C   C   C   C   C   C   w   w ", "reopening"},
	Deletion:     {" C   C   C   C   C   C   C   C   C   C   C   C   C   C   C   w ", "deletion"},
}

// columnWidth is the distance between two entries in a row of conflicts.
const columnWidth = 4

func (k Kind) against(earlier Kind) byte { return conflicts[k].row[earlier*columnWidth+1] }

func (k Kind) String() string { return conflicts[k].name }
