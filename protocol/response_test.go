package protocol

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/long"
)

// mirrorResponses are those that a mirror reads from its source.
var mirrorResponses = []kmsg.Key{
	kmsg.Fetch, kmsg.ListOffsets, kmsg.Metadata, kmsg.DescribeConfigs, kmsg.ListGroups, kmsg.FindCoordinator, kmsg.OffsetFetch, kmsg.DescribeLogDirs,
}

// guardAndDecode returns the bytes that both steps allocate.
func guardAndDecode(key kmsg.Key, version int16, body []byte) (allocated int, err error) {
	resp, frame := key.Response(), body
	if resp.SetVersion(version); resp.IsFlexible() {
		frame = append([]byte{0}, body...)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if err = GuardResponse(key.Int16(), version, frame); err == nil {
		resp.ReadFrom(body)
	}
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc), err
}

func TestAnInventedCountInAResponseMultipliesNoMemory(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for _, size := range []int{400 << 10, 4 << 20} {
		for i := range 32 {
			key := mirrorResponses[i%len(mirrorResponses)]
			resp := key.Response()
			resp.SetVersion(int16(r.IntN(int(resp.MaxVersion()) + 1)))
			body := make([]byte, size)
			if at, count := body[2*r.IntN(6):], uint32(size-100); resp.IsFlexible() {
				binary.PutUvarint(at, uint64(count))
			} else {
				binary.BigEndian.PutUint32(at, count)
			}
			allocated, _ := guardAndDecode(key, resp.GetVersion(), body)
			require.Less(t, allocated, (1<<20)+decodeFactor*size, "%T v%d", resp, resp.GetVersion())
		}
	}
}

func TestGuardPassesTheMetadataOfALargeCluster(t *testing.T) {
	long.Test(t)
	replicas := []int32{1, 2, 3}
	partitions := slices.Repeat([]kmsg.MetadataResponseTopicPartition{{Replicas: replicas, ISR: replicas}}, 10)
	resp := kmsg.MetadataResponse{Version: 12, Topics: slices.Repeat([]kmsg.MetadataResponseTopic{{Topic: new("t"), Partitions: partitions}}, 100_000)}
	require.NoError(t, GuardResponse(resp.Key(), resp.Version, resp.AppendTo([]byte{0})))
}

func FuzzGuardResponse(f *testing.F) {
	f.Add(uint8(2), uint8(12), []byte{0, 0, 0, 0, 0xff, 0xff, 0x7f}, []byte{0})
	f.Add(uint8(0), uint8(12), []byte{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 0x0f}, []byte{1, 1, 1, 9, 0})
	f.Fuzz(func(t *testing.T, kind, version uint8, head, element []byte) {
		key := mirrorResponses[int(kind)%len(mirrorResponses)]
		body := slices.Concat(head, bytes.Repeat(element, (2<<20)/max(len(element), 1)))
		allocated, _ := guardAndDecode(key, int16(version)%(key.Response().MaxVersion()+1), body)
		require.Less(t, allocated, decodeAllowance+2*decodeFactor*len(body))
	})
}
