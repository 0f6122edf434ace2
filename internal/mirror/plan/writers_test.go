package plan

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPatternsKeepTheNameOfTheJob(t *testing.T) {
	for id, want := range map[string]string{
		"etl2-0-17": "etl2-*-*",
		"tx12":      "tx*",
		"billing":   "billing",
		"a--b-":     "a--b-",
		"totals-0f8fad5b-d9cb-469f-a165-70867728950e-1": "totals-*-*",
	} {
		require.Equal(t, want, patternOf(id))
	}
}

func TestASummaryKeepsOpenTransactionsAndTheNewestWriters(t *testing.T) {
	p := Producers{ByID: map[int64]*Producer{}}
	for i := range int64(maxWriters + 20) {
		p.ByID[i] = &Producer{TransactionalID: fmt.Sprintf("job%d-0", i), Topics: []string{"t"}, LastWriteMs: i, Open: i == 0}
	}
	summary := p.Summary()
	require.Len(t, summary.Writers, maxWriters)
	require.Equal(t, "job0-0", summary.Writers[0].Name)
	require.Equal(t, "job119-0", summary.Writers[1].Name)
	require.Equal(t, 20, summary.OmittedIDs)
	require.Empty(t, summary.Unknown)
}
