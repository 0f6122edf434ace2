package registry

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/schema/memory"
	"github.com/kbroker/kbroker/internal/security/auditlog"
	"github.com/kbroker/kbroker/internal/security/authorizer"
	"github.com/kbroker/kbroker/protocol/private"
)

// Options configures a Registry. Its functions are called concurrently.
type Options struct {
	NodeID int32
	// Config returns the configuration in force.
	Config func() *config.Config
	// Image returns the newest metadata, and Applied those that the broker has applied to its partitions.
	Image, Applied func() *metadata.Image
	Log            coordinator.Log
	Cluster        Cluster
	// Allowed is the broker's authorizer.
	Allowed func(identity.Caller, authorizer.Action) bool
	// BeforeChange must succeed before _schemas is created, or gets a record at logEnd. It may be nil.
	BeforeChange func(ctx context.Context, logEnd int64) error
	// Memory bounds the parsing and comparing of schemas.
	Memory *memory.Budget
	// AuditLog may be nil.
	AuditLog *auditlog.Log
	Logger   *zap.Logger
}

// Leader is the leader of _schemas in one epoch.
type Leader struct {
	TopicID   model.UUID
	ID, Epoch int32
}

// The ends of a log, as Cluster.Offset takes them.
const (
	logStart      int64 = -2
	highWatermark int64 = -1
)

// Cluster reaches the leader of _schemas, which may be this broker, and other nodes. It is safe for concurrent use.
type Cluster interface {
	// Fetch returns committed batches from an offset on, and the high watermark. The last batch may be cut off.
	Fetch(ctx context.Context, from Leader, offset int64, wait time.Duration) (batches []byte, highWatermark int64, err error)
	// Offset returns the offset for a timestamp of ListOffsets.
	Offset(ctx context.Context, from Leader, timestamp int64) (int64, error)
	// Ask sends a request to another broker.
	Ask(ctx context.Context, broker int32, req *private.SchemaRegistryRequest) (*private.SchemaRegistryResponse, error)
	// Controller sends a request in the broker's own name. Options.Image includes its effect afterwards.
	Controller(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
	// GroupMembers returns the number of members of a group, which need not exist.
	GroupMembers(ctx context.Context, group string) (int, error)
}
