package health

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

const (
	// metadataScrubPeriod is short, because the metadata log is small. A start reads all of it too.
	metadataScrubPeriod = 24 * time.Hour
	// controllerScrubTimeout bounds the wait for another controller's check.
	controllerScrubTimeout = time.Minute
)

// ScrubLoop verifies a controller's metadata log in the background, unless the scrubber is turned off.
func (h *Health) ScrubLoop(ctx context.Context) {
	for loop.Sleep(ctx, metadataScrubPeriod, nil) {
		if h.o.Config().Log.ScrubBytesPerSecond == 0 {
			continue
		}
		if _, err := h.checkMetadataLog(ctx); err != nil && ctx.Err() == nil { // the quorum reports the damage itself
			h.o.Logger.Warn("the metadata log cannot be scrubbed", zap.Error(err))
		}
	}
}

// Scrub verifies this node's metadata log, if it has one. With controllers it also asks those that are no brokers,
// which the command line cannot reach.
func (h *Health) Scrub(ctx context.Context, controllers bool) (findings []private.ScrubFinding) {
	switch checked, err := h.checkMetadataLog(ctx); {
	case err != nil:
		findings = append(findings, metadataFinding(h.nodeID, private.ScrubUnreadable, err))
	case checked.Damage != nil:
		findings = append(findings, metadataFinding(h.nodeID, private.ScrubRepaired, checked.Damage))
	}
	img := h.o.Image()
	if !controllers || !img.Policy().PrivateMessages {
		return findings
	}
	for _, m := range h.o.Voters() {
		if img.Broker(m.ID) == nil {
			findings = append(findings, h.scrubController(ctx, m)...)
		}
	}
	return findings
}

// checkMetadataLog reads and verifies the stored metadata log, and replaces damaged files from memory. It does nothing
// on a node that is no controller.
func (h *Health) checkMetadataLog(ctx context.Context) (quorum.Checked, error) {
	if h.o.Quorum() == nil {
		return quorum.Checked{}, nil
	}
	return h.o.Quorum().Check(ctx)
}

func (h *Health) scrubController(ctx context.Context, m config.Voter) []private.ScrubFinding {
	ctx, cancel := context.WithTimeout(ctx, controllerScrubTimeout)
	defer cancel()
	address := net.JoinHostPort(m.Host, strconv.Itoa(int(m.Port)))
	resp, err := h.o.Pool.DoAtIfSupported(ctx, m.ID, address, metadata.FeatureKbrokerVersion, metadata.OldestServedLevel,
		&private.ScrubRequest{})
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
