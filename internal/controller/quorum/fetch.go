package quorum

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"time"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	// maxFetchBytes bounds the entries or the piece of a snapshot in one answer to an observer.
	maxFetchBytes = 4 << 20
	// maxFetchWait bounds how long an observer is kept waiting for news.
	maxFetchWait = 5 * time.Second
	// observerSession is how long an observer is listed after its last fetch, as in Kafka.
	observerSession = 5 * time.Minute
)

// errHistory refuses an observer whose metadata is not a prefix of this quorum's log.
var errHistory = fmt.Errorf("the metadata known to this node are not those of the controllers: either these have lost their disks, or "+
	"it is another cluster: %w", kerr.InconsistentClusterID)

// Fetch answers an Observer, and waits if there are no new entries. The answer lacks the leader's address, which this package
// does not know. Errors wrap a *kerr.Error or come from ctx.
func (q *Quorum) Fetch(ctx context.Context, req *private.FetchMetadataRequest) (*private.FetchMetadataResponse, error) {
	if q.Image().HistoryID().Contradicts(metadata.HistoryID(req.History)) && q.leader.Load().Active {
		return nil, errHistory
	}
	if req.SnapshotIndex > 0 {
		return q.fetchSnapshot(req)
	}
	deadline := time.Now().Add(min(maxFetchWait, max(0, time.Duration(req.MaxWaitMillis)*time.Millisecond)))
	for {
		news := q.pub.arrived.Next()
		var resp *private.FetchMetadataResponse
		var err error
		if cerr := q.call(ctx, func() { resp, err = q.readEntries(req) }); cerr != nil {
			return nil, cerr
		}
		if err != nil || len(resp.Entries) > 0 || resp.SnapshotIndex > 0 {
			return resp, err
		}
		if !q.group.Sleep(ctx, time.Until(deadline), news) || !loop.Closed(news) {
			return resp, nil
		}
	}
}

// newFetchResponse returns a response with the fields that all responses share.
func (q *Quorum) newFetchResponse() *private.FetchMetadataResponse {
	l := q.leader.Load()
	return &private.FetchMetadataResponse{LeaderID: l.LeaderID, LeaderEpoch: l.Epoch, HighWatermark: q.Image().Offset(), ClusterID: q.Image().ClusterID()}
}

// readEntries reads the entries after a position, or names the snapshot that covers them. It runs in the loop.
func (q *Quorum) readEntries(req *private.FetchMetadataRequest) (*private.FetchMetadataResponse, error) {
	l := &q.loop
	if !q.leader.Load().Active {
		return nil, ErrNotLeader // a member that lags behind would send the observer back in time
	}
	if epoch := q.leader.Load().Epoch; req.Epoch > epoch {
		// A later leader exists. A leader that was replaced must not give the final verdict of errHistory.
		return nil, fmt.Errorf("the sender has metadata of epoch %d, and this controller is in epoch %d: %w", req.Epoch, epoch, ErrNotLeader)
	}
	resp, at := q.newFetchResponse(), uint64(max(0, req.Index))
	if at > l.applied.index {
		return nil, errHistory
	}
	q.trackObserver(req.NodeID, at)
	if at < l.storage.before.index {
		resp.SnapshotIndex, resp.SnapshotEpoch = int64(l.storage.snap.index), int32(l.storage.snap.term)
		return resp, nil
	}
	if term, err := l.storage.Term(at); err != nil || at > 0 && term != uint64(req.Epoch) {
		return nil, errHistory
	}
	if at == l.applied.index {
		return resp, nil
	}
	entries, err := l.storage.Entries(at+1, l.applied.index+1, uint64(min(maxFetchBytes, max(0, req.MaxBytes))))
	if err != nil {
		return nil, fmt.Errorf("read the metadata log behind entry %d: %w", at, err)
	}
	for _, e := range entries {
		_, records, err := decodeChange(e)
		if err != nil {
			return nil, fmt.Errorf("read the metadata log at entry %d: %w", e.GetIndex(), err)
		}
		resp.Entries = append(resp.Entries, private.MetadataEntry{Index: int64(e.GetIndex()), Epoch: int32(e.GetTerm()), Records: records})
	}
	return resp, nil
}

// fetchSnapshot reads a piece of a snapshot's file. A snapshot that has been replaced meanwhile yields an answer without
// data: the observer begins again.
func (q *Quorum) fetchSnapshot(req *private.FetchMetadataRequest) (*private.FetchMetadataResponse, error) {
	resp := q.newFetchResponse()
	at := position{uint64(req.SnapshotIndex), uint64(req.SnapshotEpoch)}
	if req.SnapshotOffset == 0 { // a damaged snapshot would end the observer
		if _, err := readSnapshotFile(q.opts.FS, q.opts.Dir, at); isDamage(err) {
			q.post(func() {
				if q.loop.storage.snap == at {
					q.snapshotUnreadable(err)
				}
			})
			return resp, nil
		}
	}
	f, err := q.opts.FS.Open(snapshotPath(q.opts.Dir, at), os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return resp, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read snapshot of the metadata: %w", err)
	}
	defer f.Close()
	data, size, err := readPiece(f, req.SnapshotOffset, min(maxFetchBytes, max(0, int64(req.MaxBytes))))
	if err != nil {
		return nil, fmt.Errorf("read snapshot of the metadata: %w", err)
	}
	resp.SnapshotIndex, resp.SnapshotEpoch, resp.SnapshotSize, resp.SnapshotData = req.SnapshotIndex, req.SnapshotEpoch, size, data
	return resp, nil
}

func readPiece(f vfs.File, from, maxBytes int64) (data []byte, size int64, err error) {
	if size, err = f.Size(); err != nil {
		return nil, 0, err
	}
	if from < 0 || from > size {
		return nil, size, fmt.Errorf("offset %d of %d bytes: %w", from, size, kerr.PositionOutOfRange)
	}
	data = make([]byte, min(maxBytes, size-from))
	if _, err := f.ReadAt(data, from); err != nil {
		return nil, size, err
	}
	return data, size, nil
}

// trackObserver remembers an observer for Describe. A new one makes it forget those that have not been seen for long.
func (q *Quorum) trackObserver(node int32, at uint64) {
	l := &q.loop
	if node < 0 {
		return
	}
	if l.observers == nil {
		l.observers = map[int32]*observerState{}
	}
	now := time.Now()
	o := l.observers[node]
	if o == nil {
		maps.DeleteFunc(l.observers, func(_ int32, o *observerState) bool { return now.Sub(o.last) > observerSession })
		o = &observerState{}
		l.observers[node] = o
	}
	o.last, o.end = now, int64(at)+1
	if at >= l.applied.index {
		o.caughtUp = now
	}
}

// observerState is what the leader knows of an observer.
type observerState struct {
	followerContact
	end int64
}
