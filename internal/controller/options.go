package controller

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/quota"
	"go.uber.org/zap"
)

// Quorum is what the controller needs of the metadata quorum; *quorum.Quorum is one. Its methods are described there.
type Quorum interface {
	Image() *metadata.Image
	Leadership() quorum.Leadership
	LedAt(epoch int32) time.Time
	Voters() []int32
	Watch(fn func())
	Submit(ctx context.Context, turn quorum.Turn, records []metadata.Record, done func(offset int64, err error)) error
	SubmitChange(ctx context.Context, turn quorum.Turn, change quorum.Change, records []metadata.Record, done func(offset int64, err error)) error
	Resign(ctx context.Context) error
	ResignTo(ctx context.Context, voter model.MemberID) error
	WaitPublished(ctx context.Context, offset int64) error
	Describe(ctx context.Context) (quorum.Description, error)
}

// Options configures a Controller.
type Options struct {
	Quorum Quorum
	// Config is this node's own configuration, without dynamic configs: those come from the image.
	Config *config.Config
	NodeID int32
	// ClusterID is written into a new metadata log and compared with that of an old one.
	ClusterID string
	// AnyCluster is set when ClusterID was generated because this node does not know its cluster yet. The id in an existing log
	// is then accepted.
	AnyCluster bool
	// Voters describes the members of a static quorum; those left out are shown without listeners. The image knows those of a
	// dynamic one.
	Voters []*metadata.Controller
	// Bootstrap is written into a new metadata log. Its feature levels replace the initial ones.
	Bootstrap []metadata.Record
	// Rand is used by the loop alone. It decides placement and topic ids.
	Rand   *rand.Rand
	Logger *zap.Logger
	// Quotas enforces controller_mutation_rate. Nil enforces nothing.
	Quotas *quota.Manager
	// DataLost is told of every election that may lose committed records. It must not block, and may be nil.
	DataLost func(dataloss.Event)
	// ClockTrusted reports whether tokens and the kept tiers of deleted topics may expire at a time. Nil allows it.
	ClockTrusted func(now time.Time) bool
	// Scheduler is nil except in a simulation, which calls Run and Handle from its own loops.
	Scheduler loop.Scheduler
}

// Validate reports everything that is missing at once.
func (o *Options) Validate() error {
	var errs []error
	for what, missing := range map[string]bool{
		"quorum": o.Quorum == nil, "configuration": o.Config == nil, "cluster id": o.ClusterID == "", "random numbers": o.Rand == nil,
	} {
		if missing {
			errs = append(errs, errors.New("controller: no "+what))
		}
	}
	return errors.Join(errs...)
}
