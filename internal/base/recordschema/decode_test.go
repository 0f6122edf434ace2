package recordschema

import (
	"encoding/json"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
)

func TestDecodeWhatAnotherLibraryWrites(t *testing.T) {
	commit := kmsg.OffsetCommitKey{Version: 1, Group: "g\n<", Topic: "t", Partition: 2}
	value := kmsg.OffsetCommitValue{Version: 4, Offset: 7, LeaderEpoch: -1, CommitTimestamp: 5, TopicID: [16]byte{15: 1}}
	r, err := Decode(model.GroupMetadataTopic, commit.AppendTo(nil), value.AppendTo(nil))
	require.NoError(t, err)
	require.Equal(t, Record{
		Name: "OffsetCommit", Type: 1, Version: 4, Key: []byte(`{"group":"g\n<","topic":"t","partition":2}`),
		Value: []byte(`{"offset":7,"leaderEpoch":-1,"metadata":"","commitTimestamp":5,"topicId":"AAAAAAAAAAAAAAAAAAAAAQ"}`),
	}, r)

	r, err = Decode(model.GroupMetadataTopic, commit.AppendTo(nil), nil)
	require.NoError(t, err)
	require.Nil(t, r.Value, "a tombstone")

	group := kmsg.GroupMetadataValue{Version: 1, ProtocolType: "consumer", Members: []kmsg.GroupMetadataValueMember{
		{MemberID: "m", SessionTimeoutMillis: 9, Subscription: []byte{1}, Assignment: []byte{}},
	}}
	r, err = Decode(model.GroupMetadataTopic, (&kmsg.GroupMetadataKey{Version: 2, Group: "g"}).AppendTo(nil), group.AppendTo(nil))
	require.NoError(t, err)
	require.Equal(t, `{"protocolType":"consumer","generation":0,"protocol":null,"leader":null,"members":[{"memberId":"m",`+
		`"clientId":"","clientHost":"","rebalanceTimeout":0,"sessionTimeout":9,"subscription":"AQ==","assignment":""}]}`, string(r.Value))

	r, err = Decode(model.GroupMetadataTopic, []byte{0, 99}, nil)
	require.ErrorIs(t, err, ErrUnknown)
	require.EqualValues(t, 99, r.Type)
	_, err = Decode(model.GroupMetadataTopic, commit.AppendTo(nil), value.AppendTo(nil)[:9])
	require.ErrorIs(t, err, ErrMalformed)
}

func TestAnyBytesGiveValidJSONOrAnError(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for id, layout := range layouts() {
		decoded := 0
		for try := range 300 {
			data := make([]byte, 200)
			for i := range data {
				if try > 0 && random.IntN(4) == 0 {
					data[i] = []byte{1, 1, 2, 3, 0x7f, 0xff}[random.IntN(6)]
				}
			}
			version := int16(min(layout.versions.first+try%5, layout.versions.last))
			_, out, err := decode(id, version, data)
			if err == nil {
				decoded++
				require.True(t, json.Valid(out), "%v: %s", id, out)
			}
		}
		require.Positive(t, decoded, id)
	}
}

func TestJavaFloat(t *testing.T) {
	for f, want := range map[float64]string{0: "0.0", 0.001: "0.001", 0.0005: "5.0E-4", 9999999: "9999999.0", 1e7: "1.0E7", -10485760: "-1.048576E7"} {
		require.Equal(t, want, JavaFloat(f, 64))
	}
}
