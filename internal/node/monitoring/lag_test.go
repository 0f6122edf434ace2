package monitoring

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator/group/offsets"
)

// lagValues scrapes groups that are at offsets 4 and 12 of two partitions that end at 10. It returns the values by metric.
func lagValues(t *testing.T, groups ...string) map[string][]float64 {
	t.Helper()
	r := prometheus.NewRegistry()
	r.MustRegister(&Lag{
		Commits: func(context.Context) (out []offsets.TopicCommits) {
			for _, g := range groups {
				out = append(out, offsets.TopicCommits{Group: g, Topic: "t", TopicPartitions: 2, Partitions: []offsets.PartitionCommit{{Offset: 4}, {Partition: 1, Offset: 12}}})
			}
			return out
		},
		Ranges: func(context.Context, map[model.TopicPartition]struct{}) map[model.TopicPartition]Range {
			return map[model.TopicPartition]Range{{Topic: "t"}: {RecordsEnd: 10}, {Topic: "t", Partition: 1}: {RecordsEnd: 10}}
		},
	})
	families, err := r.Gather()
	require.NoError(t, err)
	values := map[string][]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			values[f.GetName()] = append(values[f.GetName()], m.GetGauge().GetValue())
		}
	}
	return values
}

func TestCommitBeyondTheEndHasNoLag(t *testing.T) {
	require.Equal(t, []float64{6, 0}, lagValues(t, "g")["kbroker_consumer_partition_lag"])
}

func TestLagSeriesAreBounded(t *testing.T) {
	groups := make([]string, maxLagSeries+5)
	for i := range groups {
		groups[i] = fmt.Sprint(i)
	}
	values := lagValues(t, groups...)
	for _, name := range []string{"lag", "partition_lag", "committed_offset"} {
		require.Len(t, values["kbroker_consumer_"+name], maxLagSeries, name)
	}
	require.Equal(t, []float64{maxLagSeries + 10, 0}, values["kbroker_consumer_lag_omitted_partitions"])
}

func TestEveryGroupIDGetsItsOwnLabel(t *testing.T) {
	long := strings.Repeat("é", 10_000)
	require.Equal(t, []float64{6, 6, 6, 6, 6}, lagValues(t, "a\xff", "a\xfe", "a?", long+"1", long+"2")["kbroker_consumer_lag"])
	require.Less(t, len(groupLabel(long)), 300)
	require.Equal(t, `grüße "1"`, groupLabel(`grüße "1"`))
}
