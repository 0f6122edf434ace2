package api

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/quota"
)

func newQuotaWorld(t *testing.T) *world {
	t.Helper()
	w := newWorld(t)
	w.Quotas = quota.New(quota.Options{
		Config: w.config.Quotas, LookupHost: func(context.Context, string) ([]string, error) { return nil, errors.New("no such host") },
	})
	return w
}

func TestRequestQuotaCountsWorkButNotWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newQuotaWorld(t)
		var err error
		w.image, _, err = w.image.Apply([]metadata.Record{
			&metadata.ClientQuotaRecord{Entity: metadata.QuotaEntity{User: quota.Name(nil)}, Key: metadata.RequestPercentage, Value: 1},
		})
		require.NoError(t, err)
		a := &API{Key: int16(kmsg.JoinGroup), serve: func(_ *Service, ctx context.Context, _ *Request, reply func(Reply)) {
			time.Sleep(104 * time.Millisecond) // stands for work
			select {
			case <-ctx.Done():
			case <-time.After(time.Minute):
			}
			reply(Reply{Message: &kmsg.JoinGroupResponse{}})
		}}
		follower := &kmsg.FetchRequest{Version: 16, ReplicaID: -1, ReplicaState: kmsg.FetchRequestReplicaState{ID: 2}}
		const throttled = 400 * time.Millisecond
		for body, want := range map[kmsg.Request]time.Duration{
			&kmsg.JoinGroupRequest{}: throttled, kmsg.NewPtrFetchRequest(): throttled, &kmsg.AddPartitionsToTxnRequest{Version: 3}: throttled,
			follower: 0, &kmsg.WriteTxnMarkersRequest{}: 0, &kmsg.AddPartitionsToTxnRequest{Version: 4}: 0, &kmsg.ListOffsetsRequest{ReplicaID: 2}: 0,
		} {
			got := Reply{Throttle: -1}
			w.Serve(t.Context(), a, &Request{Peer: &Peer{}, Body: body}, func(r Reply) { got = r })
			require.Equal(t, want, got.Throttle, "%T v%d", body, body.GetVersion())
		}
	})
}

// quota.Q1
func TestServeWithoutQuotasDoesNotAllocate(t *testing.T) {
	w, r := newQuotaWorld(t), &Request{Peer: &Peer{}}
	a := &API{serve: func(_ *Service, _ context.Context, _ *Request, reply func(Reply)) { reply(Reply{}) }}
	require.Zero(t, testing.AllocsPerRun(100, func() { w.Serve(context.Background(), a, r, func(Reply) {}) }))
}

func TestQuotaOfUnresolvableHostCanOnlyBeRemoved(t *testing.T) {
	w := newQuotaWorld(t)
	entry := kmsg.AlterClientQuotasRequestEntry{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "ip", Name: text("gone.invalid")}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "connection_creation_rate", Value: 1}},
	}
	resp := w.alterClientQuotas(t.Context(), &Request{Peer: &Peer{}}, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{entry}})
	require.Equal(t, kerr.InvalidRequest.Code, resp.Entries[0].ErrorCode)
	require.Equal(t, "gone.invalid is not a valid IP or resolvable host.", *resp.Entries[0].ErrorMessage)
	entry.Ops[0].Remove = true
	require.NoError(t, w.checkQuotaHost(t.Context(), &entry))
}
