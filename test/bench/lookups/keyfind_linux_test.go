package lookups

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/tidwall/gjson"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// storeCustomers writes one record of about 100 bytes for each key.
func storeCustomers(b *testing.B, address string, keys int) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DefaultProduceTopic("customers"))
	require.NoError(b, err)
	defer cl.Close()
	_, err = kadm.NewClient(cl).CreateTopic(b.Context(), 6, 1, map[string]*string{"cleanup.policy": new("compact")}, "customers")
	require.NoError(b, err)
	var results kgo.FirstErrPromise
	value := bytes.Repeat([]byte("v"), 70)
	for id := range keys {
		cl.Produce(b.Context(), &kgo.Record{Key: fmt.Appendf(nil, `{"id":%d,"region":"eu"}`, id), Value: value}, results.Promise())
	}
	require.NoError(b, results.Err())
}

// BenchmarkKeyFind measures the process of kbroker key find, which searches 10 million JSON keys for the 100,000 people of a CSV file.
// It fails if the command reads a record twice, or needs more than 256 MB.
func BenchmarkKeyFind(b *testing.B) {
	const keys, people, maxBytes = 10_000_000, 100_000, 256e6
	workspace, err := kafka.NewWorkspace()
	require.NoError(b, err)
	defer workspace.Close()
	binary := os.Getenv("KBROKER")
	if binary == "" {
		binary, err = workspace.Broker("")
		require.NoError(b, err)
	}
	cluster, err := workspace.Start(b.Context(), kafka.Options{Binary: binary})
	require.NoError(b, err)
	defer cluster.Close()
	storeCustomers(b, cluster.Bootstrap(), keys)
	file, rows := filepath.Join(b.TempDir(), "people.csv"), []string{"case,customer"}
	for i := range people {
		rows = append(rows, fmt.Sprintf("DSR-%d,%d", i, i*(keys/people)))
	}
	require.NoError(b, os.WriteFile(file, []byte(strings.Join(rows, "\n")), 0o600))

	for b.Loop() {
		find := kafka.Command(b.Context(), binary, "key", "find", "customers", "--field", "id", "--file", file, "--column", "customer",
			"--json", "--bootstrap", cluster.Bootstrap())
		find.Env, find.Stderr = append(find.Environ(), "GOGC="), b.Output()
		out, err := find.Output()
		require.NoError(b, err)
		require.EqualValues(b, people, gjson.GetBytes(out, "found").Int())
		require.EqualValues(b, keys, gjson.GetBytes(out, "topics.0.records").Int())
		peak := float64(find.ProcessState.SysUsage().(*syscall.Rusage).Maxrss) * 1024
		b.ReportMetric(peak/1e6, "peak-MB")
		b.ReportMetric((find.ProcessState.UserTime() + find.ProcessState.SystemTime()).Seconds(), "cpu-s")
		require.Less(b, peak, maxBytes)
	}
}
