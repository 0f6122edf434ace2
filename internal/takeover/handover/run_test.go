package handover

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// serveAsController answers as controller 2 at a stage, with a release that supports a level.
func serveAsController(conn net.Conn, stage Stage, level int16) {
	defer conn.Close()
	for size := uint32(0); binary.Read(conn, binary.BigEndian, &size) == nil; {
		frame := make([]byte, size)
		if _, err := io.ReadFull(conn, frame); err != nil {
			return
		}
		out := append(make([]byte, 4), frame[4:8]...)
		if int16(binary.BigEndian.Uint16(frame)) == private.KeyHandover {
			out = (&private.HandoverResponse{NodeID: 2, Stage: int8(stage)}).AppendTo(append(out, 0))
		} else {
			out = (&kmsg.ApiVersionsResponse{
				Version:           int16(binary.BigEndian.Uint16(frame[2:])),
				ApiKeys:           []kmsg.ApiVersionsResponseApiKey{{ApiKey: kmsg.ApiVersions.Int16(), MaxVersion: 4}},
				SupportedFeatures: []kmsg.ApiVersionsResponseSupportedFeature{{Name: metadata.FeatureKbrokerVersion, MaxVersion: level}},
			}).AppendTo(out)
		}
		binary.BigEndian.PutUint32(out, uint32(len(out)-4))
		conn.Write(out)
	}
}

// migration.U7
func TestControllerOfAnEarlierReleaseCountsOnlyOnceItServes(t *testing.T) {
	for _, c := range []struct {
		stage  Stage
		level  int16
		counts bool
	}{{Waiting, metadata.LatestLevel, true}, {Waiting, 8, false}, {Sealed, 8, false}, {Serving, 8, true}} {
		pool := NewPool(peer.Options{Dial: func(context.Context, string, string) (net.Conn, error) {
			ours, theirs := net.Pipe()
			go serveAsController(theirs, c.stage, c.level)
			return ours, nil
		}})
		s, sightings := open(t, splitNode(t, approval)), make(chan sighting)
		ctx, cancel := context.WithCancel(t.Context())
		go s.watch(ctx, pool, "controller:9093", sightings)
		seen := <-sightings
		cancel()
		pool.Close()
		require.Equal(t, c.counts, seen.offer != nil, "%+v: %v", c, seen.err)
		if !c.counts {
			require.ErrorContains(t, seen.err, "earlier release")
		}
	}
}
