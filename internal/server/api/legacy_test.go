package api

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/peer"
)

func TestLegacyVersionsAreAdvertisedOnlyWhereClientsNeedThem(t *testing.T) {
	on, off := newWorld(t), newWorld(t, "legacy.clients.enable=false")
	for version := range apiVersionsAPI().Max + 1 {
		req := &kmsg.ApiVersionsRequest{Version: version, ClientSoftwareName: "a", ClientSoftwareVersion: "1", NodeID: -1}
		want := directly(t, off, req).(*kmsg.ApiVersionsResponse)
		for i := range want.ApiKeys {
			// Up to key 42, Kafka 2.0 served every API from version 0. Only its brokers sent WriteTxnMarkers.
			if k := &want.ApiKeys[i]; version <= 1 && k.ApiKey <= 42 && k.ApiKey != int16(kmsg.WriteTxnMarkers) {
				k.MinVersion = 0
			} else if k.ApiKey == int16(kmsg.ListOffsets) { // librdkafka 1.4 to 1.7 needs it.
				k.MinVersion = 0
			}
		}
		require.Equal(t, want, directly(t, on, req), "version %d", version)
	}
}

func TestForwardedVersionsAreThoseOfKafka4(t *testing.T) {
	w := newWorld(t)
	for _, a := range w.Table().Public() {
		if a.At != AtAll || strings.HasPrefix(a.Name(), "Describe") && a.Key != int16(kmsg.DescribeQuorum) { // a broker answers those itself
			continue
		}
		for version := a.Lowest(); version <= a.Max; version++ {
			req := newRequest(a.Key)
			req.SetVersion(version)
			resp, err := forward[kmsg.Response](t.Context(), w.Service, &Request{Peer: &Peer{}}, req)
			require.NoError(t, err)
			require.Equal(t, max(version, kafka44[a.Key][0]), resp.GetVersion(), a.Name())
		}
	}
}

func TestRaisedVersionsStayAdvertisedUnderKafka4(t *testing.T) {
	w := newWorld(t)
	w.KafkaAPIs = func() peer.Versions { return peer.Versions{kmsg.CreateTopics: {Min: 2, Max: 6}} }
	require.Contains(t, w.advertisedAPIs(0), kmsg.ApiVersionsResponseApiKey{ApiKey: int16(kmsg.CreateTopics), MaxVersion: 6})
}

func TestOldVersionsGetErrorsThatTheyRetry(t *testing.T) {
	w := newWorld(t)
	const storage, lagging = `{%s"topics":[{"topic":"error.KAFKA_STORAGE_ERROR","partitions":[{}]}]}`, `{"topics":[{"topic":"error.OFFSET_NOT_AVAILABLE","partitions":[{}]}]}`
	require.Contains(t, w.request(t, "Produce", 2, fmt.Sprintf(storage, `"acks":1,`)), "ErrorCode=NOT_LEADER")
	require.Contains(t, w.request(t, "Fetch", 0, fmt.Sprintf(storage, "")), "ErrorCode=NOT_LEADER")
	require.Contains(t, w.request(t, "ListOffsets", 4, lagging), "ErrorCode=LEADER_NOT_AVAILABLE")
	require.Contains(t, w.request(t, "ListOffsets", 5, lagging), "ErrorCode=OFFSET_NOT_AVAILABLE")
}

func TestFollowersCannotUseLegacyFetch(t *testing.T) {
	out := newWorld(t).request(t, "Fetch", 3, `{"replicaid":2,"topics":[{"topic":"a","partitions":[{}]}]}`)
	require.Contains(t, out, "broker.FetchRequest ReplicaID=-1")
	require.Contains(t, out, "ErrorCode=UNSUPPORTED_VERSION")
}

func TestConversionsAreChargedWithoutTheirWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &meter{Context: t.Context(), began: time.Now()}
		select { // as a conversion waits for a slot
		case <-time.After(time.Second):
		case <-m.Done():
		}
		m.charge(func() { time.Sleep(time.Second) })
		require.Equal(t, time.Second, m.worked)
	})
}
