package kraftest

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/protocol/private"
)

// relay connects a Quorum with the controller that decides for it.
type relay struct {
	q       *Quorum
	pool    *peer.Pool
	address string

	mu sync.Mutex
	// ends[i] is the end offset of the Quorum's log after the controller's entry i+1. epoch is that of the last entry.
	ends  []int64
	epoch int32
}

// Relay lets the controller of kbroker at an address make the decisions. It must be the only voter of a new cluster with the
// Quorum's id, it must not be a broker, and it must outlive the Quorum.
func (q *Quorum) Relay(dial peer.DialFunc, address string) {
	r := &relay{q: q, pool: peer.NewPool(peer.Options{Dial: dial}), address: address}
	q.change(func() { q.relay = r })
	q.loops.Go(func() {
		defer r.pool.Close()
		const waitMillis = 5000
		for q.ctx.Err() == nil {
			if err := r.copyEntries(q.ctx, waitMillis); err != nil && q.ctx.Err() == nil {
				q.change(func() { q.violations = append(q.violations, err) })
				return
			}
		}
	})
}

// copyEntries commits the controller's new entries, each as one batch.
func (r *relay) copyEntries(ctx context.Context, waitMillis int32) error {
	r.mu.Lock()
	req := &private.FetchMetadataRequest{NodeID: -1, Index: int64(len(r.ends)), Epoch: r.epoch, MaxBytes: 4 << 20, MaxWaitMillis: waitMillis}
	r.mu.Unlock()
	answer, err := r.pool.Do(ctx, r.address, req)
	if err != nil {
		return err
	}
	resp := answer.(*private.FetchMetadataResponse)
	if resp.ErrorCode != 0 || resp.SnapshotIndex > 0 {
		return errors.Join(errors.New("the deciding controller does not send its log"), kerr.ErrorForCode(resp.ErrorCode))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range resp.Entries {
		if e.Index <= int64(len(r.ends)) {
			continue // a concurrent call has copied it
		}
		records, err := translate(e.Records)
		if err != nil {
			return err
		}
		end := slices.Max(append([]int64{0}, r.ends...))
		if len(records) > 0 {
			end = r.q.Commit(records...)
		}
		r.ends, r.epoch = append(r.ends, end), e.Epoch
	}
	return nil
}

func translate(entry []byte) (out []kraft.Record, err error) {
	if len(entry) == 0 {
		return nil, nil
	}
	records, err := metadata.DecodeBatch(entry)
	for _, r := range records {
		if translated := kraft.FromMetadata(r); translated != nil {
			out = append(out, translated)
		}
	}
	return out, err
}

// forward has the controller decide a request. As with Kafka, the change is committed in the log before the answer leaves.
func (r *relay) forward(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if h, ok := req.(*kmsg.BrokerHeartbeatRequest); ok {
		r.mu.Lock()
		applied, _ := slices.BinarySearch(r.ends, h.CurrentMetadataOffset+2) // the entries that end at or before that offset
		r.mu.Unlock()
		h.CurrentMetadataOffset = int64(applied)
	}
	resp, err := r.pool.Do(ctx, r.address, req)
	if err != nil {
		return nil, err
	}
	reflect.ValueOf(resp).Elem().FieldByName("UnknownTags").SetZero() // kraftest.T2
	return resp, r.copyEntries(ctx, 0)
}
