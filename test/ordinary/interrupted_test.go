package ordinary

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/internal/apps"
)

const busyPartitions = 8

// interruptMoves kills a command while most of its moves wait for their turn, as a lost SSH connection would. The cluster has to
// finish them and remove the throttle.
func interruptMoves(t *testing.T, z *apps.Zones) {
	reassignTo := func(replicas string) []string {
		args := []string{"reassign", "start", "--throttle", "1MB"}
		for p := range busyPartitions {
			args = append(args, fmt.Sprintf("busy:%d=%s", p, replicas))
		}
		return args
	}
	z.Run("topic create busy --partitions %d", busyPartitions)
	z.AwaitInSync("busy")
	_, err := z.TryWith(z.Program(), reassignTo("1,2,3")...)
	require.NoError(t, err)
	stopWriting := keepBusy(t, z)
	defer stopWriting()

	command := z.Program().Command(t.Context(), reassignTo("1,2,6")...)
	require.NoError(t, command.Start())
	z.AwaitOutput("waits for its turn", "reassign status")
	require.NoError(t, command.Process.Kill())
	require.Error(t, command.Wait())
	require.Contains(t, z.Run("reassign status"), "waits for its turn")

	z.Eventually(func(t *assert.CollectT) { assert.Contains(t, z.Node(1).Output(), "carrying on queued reassignments") })
	stopWriting()
	z.Eventually(func(t *assert.CollectT) {
		description, err := z.Try("topic describe busy")
		require.NoError(t, err)
		assert.NotContains(t, description, "throttled")
	})
	for _, p := range z.AwaitInSync("busy")["busy"].Partitions {
		assert.Equal(t, []int32{1, 2, 6}, p.Replicas, "partition %d", p.Partition)
	}
}

// keepBusy writes 2 MB to each partition, and then 50 kB a second. With three replicas, all of them together would exceed the throttle.
func keepBusy(t *testing.T, z *apps.Zones) (stop func()) {
	client := z.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	ctx, cancel := context.WithCancel(t.Context())
	write := func() {
		for p := range int32(busyPartitions) {
			client.Produce(ctx, &kgo.Record{Topic: "busy", Partition: p, Value: make([]byte, 10_000)}, nil)
		}
	}
	for range 200 {
		write()
	}
	assert.NoError(t, client.Flush(ctx))
	var writer sync.WaitGroup
	writer.Go(func() {
		for ctx.Err() == nil {
			write()
			time.Sleep(200 * time.Millisecond)
		}
	})
	return func() {
		cancel()
		writer.Wait()
	}
}
