package lookups

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/bench/yardsticks"
	"github.com/kbroker/kbroker/test/compat/kafka"
)

// storedSchema returns the record of an Avro schema of ten fields and about 600 bytes. Ten versions share a subject.
func storedSchema(id int) *kgo.Record {
	subject, version := fmt.Sprintf("topic-%d-value", id/10), id%10+1
	text := fmt.Sprintf(`{"type":"record","name":"Event%d","namespace":"com.example.shop","fields":[{"name":"id","type":"long"}`, id)
	for field := range 9 {
		text += fmt.Sprintf(`,{"name":"field%d","type":["null","string"],"default":null}`, field)
	}
	return kgo.KeyStringRecord(fmt.Sprintf(`{"keytype":"SCHEMA","subject":%q,"version":%d,"magic":1}`, subject, version),
		fmt.Sprintf(`{"subject":%q,"version":%d,"id":%d,"schema":%q,"deleted":false}`, subject, version, id, text+"]}"))
}

// storeSchemas writes a batch for each version, as a registry does.
func storeSchemas(b *testing.B, address string, versions int) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DefaultProduceTopic("_schemas"), kgo.ProducerBatchMaxBytes(1500),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	require.NoError(b, err)
	defer cl.Close()
	_, err = kadm.NewClient(cl).CreateTopic(b.Context(), 1, 1, map[string]*string{"cleanup.policy": new("compact")}, "_schemas")
	require.NoError(b, err)
	records := make([]*kgo.Record, versions)
	for i := range records {
		records[i] = storedSchema(i + 1)
	}
	require.NoError(b, cl.ProduceSync(b.Context(), records...).FirstErr())
}

// BenchmarkSchemaRegistry measures a broker's whole process: its CPU time and peak memory from its start until the registry
// answers, and then the CPU time of lookups over HTTP. With one connection, the broker sleeps and wakes up for each.
func BenchmarkSchemaRegistry(b *testing.B) {
	workspace, err := kafka.NewWorkspace()
	require.NoError(b, err)
	defer workspace.Close()
	const manyConnections = 16
	client := http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: manyConnections}}
	for _, versions := range []int{1, 10_000, 100_000} {
		b.Run(fmt.Sprint(versions), func(b *testing.B) {
			cluster, err := workspace.Start(b.Context(), kafka.Options{Binary: os.Getenv("KBROKER")})
			require.NoError(b, err)
			defer cluster.Close()
			node := cluster.Nodes()[0]
			storeSchemas(b, node.Addr, versions)
			require.NoError(b, node.Stop(b.Context()))
			require.NoError(b, node.Configure("schema.registry.listener=127.0.0.1:0"))
			require.NoError(b, node.Start(b.Context()))
			url := node.SchemaRegistryURL() + "/schemas/ids/"
			found := func(id int) bool {
				resp, err := client.Get(url + strconv.Itoa(id))
				require.NoError(b, err)
				defer resp.Body.Close()
				_, err = io.Copy(io.Discard, resp.Body)
				return err == nil && resp.StatusCode == http.StatusOK
			}
			require.Eventually(b, func() bool { return found(versions) }, time.Minute, 10*time.Millisecond)
			cpu := func() time.Duration {
				used, err := yardsticks.ProcessCPU(node.PID())
				require.NoError(b, err)
				return used
			}
			loaded := cpu()
			status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", node.PID()))
			require.NoError(b, err)
			peakKiB, err := strconv.ParseFloat(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]), 64)
			require.NoError(b, err)
			const lookups = 8000
			spent := map[int]time.Duration{}
			for b.Loop() {
				for _, connections := range []int{1, manyConnections} {
					began := cpu()
					var clients sync.WaitGroup
					for range connections {
						clients.Go(func() {
							for range lookups / connections {
								assert.True(b, found(1+rand.N(versions)))
							}
						})
					}
					clients.Wait()
					spent[connections] += cpu() - began
				}
			}
			b.ReportMetric(loaded.Seconds(), "load-cpu-s")
			b.ReportMetric(peakKiB*1024/1e6, "load-peak-MB")
			for connections, sum := range spent {
				b.ReportMetric(float64(sum.Microseconds())/float64(b.N*lookups), fmt.Sprintf("cpu-µs/lookup-%dconn", connections))
			}
		})
	}
}
