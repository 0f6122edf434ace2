package source

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/erasedapi"
	"github.com/kbroker/kbroker/protocol/private"
)

// firstLevelWithErasure is the kbroker.version of the first release that can erase records. The source may run any release, and
// its erasures must not be overlooked.
const firstLevelWithErasure = 6

// Erased asks a leader which of the offsets from first to last are erased. canErase is false for a broker that does not know the
// question, such as Apache Kafka's. That one gets only an ApiVersions request.
func (c *Cluster) Erased(ctx context.Context, l Leader, first, last int64) (list *erased.List, canErase bool, err error) {
	selected := erasedapi.ListArguments{Topic: erasedapi.Topic{Name: l.Topic, ID: l.TopicID}, Partition: l.Partition, First: first, Last: last}
	list, err = erasedapi.ReadPages(selected, func(a erasedapi.ListArguments) (page erasedapi.Page, err error) {
		req := &private.ErasedRecordsRequest{OperationRequest: private.OperationRequest{Operation: string(erasedapi.List)}}
		if req.Arguments, err = json.Marshal(a); err != nil {
			return page, err
		}
		answer, err := c.queries.DoIfSupported(ctx, l.Address, metadata.FeatureKbrokerVersion, firstLevelWithErasure, req)
		if err != nil {
			return page, err
		}
		resp := answer.(*private.ErasedRecordsResponse)
		if err = kerr.ErrorForCode(resp.ErrorCode); err == nil {
			err = json.Unmarshal(resp.Result, &page)
		}
		return page, err
	})
	switch {
	case errors.Is(err, peer.ErrUnsupported):
		return nil, false, nil
	case err != nil:
		return nil, false, fmt.Errorf("ask the source for its erased records: %w", err)
	}
	return list, true, nil
}
