package rawclient

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol/record"
)

// The raw client's batches must pass the broker's validation.
func TestTheRawBatchIsValid(t *testing.T) {
	for _, size := range []int{1000, 1 << 20} {
		b := Batch(size, 1000)
		require.InDelta(t, size, len(b), 1200)
		parsed, err := record.ParseBatch(b)
		require.NoError(t, err)
		require.NoError(t, parsed.VerifyCRC())
		d := record.NewDecoder(0)
		n := int32(0)
		for r, err := range parsed.Records(d) {
			require.NoError(t, err)
			require.Len(t, r.Value, 1000)
			n++
		}
		d.Release()
		require.Equal(t, parsed.Count(), n)
	}
}

// answer is a Fetch answer with the records, framed.
func answer(code int16, records []byte) []byte {
	resp := kmsg.NewPtrFetchResponse()
	resp.Version = FetchVersion
	topic := kmsg.NewFetchResponseTopic()
	topic.Topic = "bench"
	p := kmsg.NewFetchResponseTopicPartition()
	p.ErrorCode, p.HighWatermark, p.RecordBatches = code, 1000, records
	p.AbortedTransactions = []kmsg.FetchResponseTopicPartitionAbortedTransaction{{ProducerID: 1, FirstOffset: 2}}
	topic.Partitions = append(topic.Partitions, p)
	resp.Topics = append(resp.Topics, topic)
	b := resp.AppendTo(make([]byte, 8))
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	return b
}

func skip(t *testing.T, b []byte) (Fetched, error) {
	t.Helper()
	c := Conn{r: bufio.NewReader(bytes.NewReader(b))}
	f, err := c.SkipFetch()
	if err == nil {
		_, err := c.r.ReadByte()
		require.ErrorIs(t, err, io.EOF, "bytes of the answer are left")
	}
	return f, err
}

func TestSkipFetch(t *testing.T) {
	one := Batch(2000, 1000)
	one[7] = 10 // base offset
	count := int64(binary.BigEndian.Uint32(one[57:]))
	two := append(append([]byte{}, one...), one...)
	two[len(one)+7] = 10 + byte(count)
	for cut := range len(two) + 1 { // the last batch may be cut anywhere
		f, err := skip(t, answer(0, two[:cut]))
		require.NoError(t, err)
		want := Fetched{Bytes: cut, highWatermark: 1000}
		if cut >= len(one) {
			want.Next = 10 + count
		}
		if cut == len(two) {
			want.Next += count
		}
		require.Equal(t, want, f, "cut at %d", cut)
	}
	_, err := skip(t, answer(3, nil))
	require.ErrorContains(t, err, "error code 3")
	short := answer(0, nil)
	for n := 4; n < len(short); n++ {
		b := append([]byte{}, short[:n]...)
		binary.BigEndian.PutUint32(b, uint32(n-4))
		_, err := skip(t, b)
		require.Error(t, err, "an answer of %d bytes", n)
	}
}

func TestTheSteadyWriterBatchesBehindAFullWindow(t *testing.T) {
	k, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	require.NoError(t, err)
	defer k.Close()
	var requests atomic.Int32
	k.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
		k.KeepControl()
		requests.Add(1)
		time.Sleep(20 * time.Millisecond)
		return nil, nil, false
	})
	const count = 1000
	latencies, err := ProduceSteadily(k.ListenAddrs()[0], "t", count, time.Microsecond)
	require.NoError(t, err)
	require.Len(t, latencies, count)
	require.GreaterOrEqual(t, slices.Min(latencies), 20*time.Millisecond)
	require.EqualValues(t, count, k.PartitionInfo("t", 0).HighWatermark)
	require.Less(t, requests.Load(), int32(count/10))

	_, err = ProduceSteadily(k.ListenAddrs()[0], "unknown", count, time.Microsecond)
	require.ErrorContains(t, err, "error code 3")
}
