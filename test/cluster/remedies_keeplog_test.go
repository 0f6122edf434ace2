package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The restored cluster has opened a transaction at an offset where the tier has a record of the original.
func TestRemedyForATransactionInTheWayOfKeepingTheLog(t *testing.T) {
	const keep = "tier take-over t --keep log"

	forEachOutcome(t, func(t *testing.T, how kgo.TransactionEndTry) {
		runStory(t, func(t *testing.T, original *story) {
			original.createTiered("t", 3, uploadSoon)
			original.uploadEach("t", "a=1")
			s := original.backUp()
			defer s.close()
			original.uploadEach("t", "b=of-the-original")
			original.close()
			s.startWithoutStore()
			x, m := s.txn("t"), s.terminal()
			defer x.cl.Close()
			x.write("txn=1")
			s.appendRecords("t", "c=1")
			s.setStoreAway(false)
			s.awaitHealthSays("has other records than the tier")
			m.typeIn(typedLine{keep, 1, "a transaction is open at offset 1: repeat the command when it has ended"})
			if how == kgo.TryCommit {
				x.end(how)
			} else {
				m.typeIn(typedLine{"kbroker transaction list", 0, " t Ongoing"}, typedLine{"kbroker transaction abort… t", 0, ""})
			}
			s.expectCommand(0, keep, "took over 1 partition")
			s.requireLastingOutcome(bool(how), "a", "c")
			require.Positive(t, s.setAsideWith("of-the-original"))
		})
	})
}
