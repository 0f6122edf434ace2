package node

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/server/api"
	"github.com/kbroker/kbroker/protocol/private"
)

const (
	// metadataScrubPeriod is short, because the metadata log is small. A start reads all of it too.
	metadataScrubPeriod = 24 * time.Hour
	// controllerScrubTimeout bounds the wait for another controller's check.
	controllerScrubTimeout = time.Minute
)

// scrubMetadataLoop verifies a controller's metadata log in the background, unless the scrubber is turned off.
func (n *Node) scrubMetadataLoop(ctx context.Context) error {
	for loop.Sleep(ctx, metadataScrubPeriod, nil) {
		if n.cfg.Load().Log.ScrubBytesPerSecond == 0 {
			continue
		}
		if _, err := n.CheckMetadataLog(ctx); err != nil && ctx.Err() == nil { // the quorum reports the damage itself
			n.log.Warn("the metadata log cannot be scrubbed", zap.Error(err))
		}
	}
	return nil
}

// scrubMetadata verifies this node's metadata log, if it has one. With controllers it also asks those that are no brokers, which the
// command line cannot reach.
func (n *Node) scrubMetadata(ctx context.Context, controllers bool) (findings []private.ScrubFinding) {
	switch checked, err := n.CheckMetadataLog(ctx); {
	case err != nil:
		findings = append(findings, metadataFinding(n.o.Config.Node.ID, private.ScrubUnreadable, err))
	case checked.Damage != nil:
		findings = append(findings, metadataFinding(n.o.Config.Node.ID, private.ScrubRepaired, checked.Damage))
	}
	img := n.metadata.Image()
	if !controllers || img.UnderKRaft() {
		return findings
	}
	for _, m := range n.controllers(n.o.Config.Node.ControllerListeners[0]) {
		if img.Broker(m.ID) == nil {
			findings = append(findings, n.scrubController(ctx, m)...)
		}
	}
	return findings
}

func (n *Node) scrubController(ctx context.Context, m api.QuorumMember) []private.ScrubFinding {
	ctx, cancel := context.WithTimeout(ctx, controllerScrubTimeout)
	defer cancel()
	address := net.JoinHostPort(m.Host, strconv.Itoa(int(m.Port)))
	resp, err := n.surveys.DoIfSupported(ctx, address, metadata.FeatureKbrokerVersion, metadata.LevelRecovery, &private.ScrubRequest{})
	if err == nil {
		answer := resp.(*private.ScrubResponse)
		if err = kerr.ErrorForCode(answer.ErrorCode); err == nil {
			return answer.Findings
		}
	}
	return []private.ScrubFinding{metadataFinding(m.ID, private.ScrubUnreadable, fmt.Errorf("it cannot be asked: %w", err))}
}

func metadataFinding(controller int32, state string, cause error) private.ScrubFinding {
	return private.ScrubFinding{Topic: model.ClusterMetadataTopic, From: model.NoOffset, To: model.NoOffset, State: state,
		Cause: fmt.Sprintf("controller %d: %v", controller, cause)}
}
