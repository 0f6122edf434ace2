package kraftest

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// served has the highest version of each API of a controller. They are those of Kafka 3.9, but for the heartbeat of 4.3.
var served = map[kmsg.Key]int16{
	1: 17, 18: 4, 19: 7, 20: 6, 29: 3, 30: 3, 31: 3, 32: 4, 33: 2, 37: 3, 38: 3, 39: 2, 40: 2, 41: 3, 43: 2, 44: 1, 45: 0, 46: 0, 49: 1, 50: 0,
	51: 0, 52: 1, 55: 2, 56: 3, 57: 1, 58: 0, 59: 1, 60: 1, 62: 4, 63: 2, 64: 0, 67: 0, 73: 0, 80: 0, 81: 0, 82: 0,
}

// Serve runs a voter on a listener. stop closes the listener and its connections. It elects no other leader.
func (q *Quorum) Serve(voter int32, l net.Listener) (stop func()) {
	q.change(func() {
		if q.addresses[voter] = l.Addr().String(); len(q.addresses) == 1 {
			q.leader = voter
		}
	})
	ctx, cancel := context.WithCancel(q.ctx)
	context.AfterFunc(ctx, func() { _ = l.Close() })
	q.loops.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			q.loops.Go(func() {
				defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
				for q.serveRequest(ctx, voter, conn) == nil {
				}
				_ = conn.Close()
			})
		}
	})
	return func() {
		cancel()
		_ = l.Close() // the port is free on return
	}
}

func (q *Quorum) serveRequest(ctx context.Context, voter int32, conn net.Conn) error {
	var size uint32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return err
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(conn, frame); err != nil {
		return err
	}
	req, correlationID, err := decode(frame)
	if err != nil {
		q.change(func() { q.violations = append(q.violations, err) })
		return err
	}
	resp, err := q.answer(ctx, voter, req)
	if err != nil {
		return err
	}
	out := kbin.AppendInt32(make([]byte, 4), correlationID)
	if resp.SetVersion(req.GetVersion()); req.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16() {
		out = append(out, 0)
	}
	out = resp.AppendTo(out)
	binary.BigEndian.PutUint32(out, uint32(len(out)-4))
	_, err = conn.Write(out)
	return err
}

// decode reads a request with its header. Every error is a violation (kraftest.T1).
func decode(frame []byte) (req kmsg.Request, correlationID int32, err error) {
	r := kbin.Reader{Src: frame}
	key, version, correlationID, _ := kmsg.Key(r.Int16()), r.Int16(), r.Int32(), r.NullableString()
	if highest, ok := served[key]; !ok || version > highest {
		return nil, 0, fmt.Errorf("key %d has no version %d", key, version)
	}
	req = key.Request()
	if req.SetVersion(version); req.IsFlexible() {
		kmsg.SkipTags(&r)
	}
	if err := req.ReadFrom(r.Src); err != nil {
		return nil, 0, err
	}
	switch req := req.(type) {
	case *kmsg.FetchRequest:
		if req.ReplicaState.ID >= 0 {
			err = fmt.Errorf("a fetch as replica %d could be counted as a voter's", req.ReplicaState.ID)
		}
	case *kmsg.EnvelopeRequest:
		if _, _, err = decode(req.RequestData); len(req.ClientHostAddress) == 0 {
			err = errors.New("an envelope has no client address")
		}
	}
	return req, correlationID, err
}

func (q *Quorum) answer(ctx context.Context, voter int32, req kmsg.Request) (kmsg.Response, error) {
	switch req := req.(type) {
	case *kmsg.ApiVersionsRequest:
		resp := kmsg.NewPtrApiVersionsResponse()
		for key, highest := range served {
			resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: highest})
		}
		return resp, nil
	case *kmsg.DescribeClusterRequest:
		if q.hidesID.Load() {
			return &kmsg.DescribeClusterResponse{ErrorCode: kerr.ClusterAuthorizationFailed.Code}, nil
		}
		return &kmsg.DescribeClusterResponse{ClusterID: q.clusterID, EndpointType: req.EndpointType}, nil
	case *kmsg.FetchRequest:
		return q.fetch(ctx, voter, req), nil
	case *kmsg.FetchSnapshotRequest:
		return q.fetchSnapshot(voter, req), nil
	}
	q.mu.Lock()
	r, leads := q.relay, q.leader == voter
	q.mu.Unlock()
	if r == nil || !leads {
		return nil, errors.New("this voter decides nothing")
	}
	return r.forward(ctx, req)
}
