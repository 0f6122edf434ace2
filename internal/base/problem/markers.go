package problem

import "fmt"

// TooFewOffsets refuses to give up the offsets from from up to to, because the markers of the open transactions do not fit there.
func TooFewOffsets(open int, from, to int64) error {
	return fmt.Errorf("nothing shows which of %d open transactions have ended there, and the offsets are too few to abort them all; "+
		"copy what you need with kbroker copy --until %d, and delete the records before offset %d, which needs delete in "+
		"cleanup.policy; the copy stops at the first of those transactions, also for plain records behind it, and only "+
		"--isolation read_uncommitted copies those transactions too, and all aborted ones", open, from, to)
}
