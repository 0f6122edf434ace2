package equalcopies

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/operation"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

var errKafka = errors.New("it runs Apache Kafka")

// copiesRequest asks a broker for its copies of some partitions.
type copiesRequest struct {
	Topic      model.UUID `json:"topicId"`
	Partitions []int32    `json:"partitions"`
}

// report is one broker's answer. It lacks the partitions whose logs are not open.
type report struct {
	copies map[int32][]Copy
	err    error
}

// askReplicas sends one request to each broker that has one of the partitions, this broker included.
func (s *Service) askReplicas(ctx context.Context, img *metadata.Image, t *metadata.Topic, partitions []int32) map[int32]*report {
	byBroker := map[int32][]int32{}
	for _, index := range partitions {
		for _, id := range t.Partitions[index].Replicas {
			byBroker[id] = append(byBroker[id], index)
		}
	}
	reports := map[int32]*report{}
	var asking sync.WaitGroup
	for id, own := range byBroker {
		r := &report{}
		reports[id] = r
		switch b := img.Broker(id); {
		case b == nil || b.Fenced:
			r.err = errors.New("it is down")
		case !img.Policy().PrivateMessagesWith(id):
			r.err = errKafka
		default:
			asking.Go(func() {
				r.copies, r.err = ask(ctx, s, id, surveyTimeout, copiesOperation, s.describeOwn, copiesRequest{t.ID, own})
			})
		}
	}
	asking.Wait()
	return reports
}

// add takes a broker's report about one partition. A replica outside the ISR may have another history, so it only tells of compaction.
func (s *survey) add(broker int32, inSync bool, copies []Copy, err error) {
	for _, c := range copies {
		s.compactedBelow = max(s.compactedBelow, c.CompactedBelow)
	}
	switch {
	case errors.Is(err, errKafka):
		s.kafka = fmt.Errorf("broker %d: %w", broker, err)
	case err != nil:
		s.absent = fmt.Errorf("broker %d: %w", broker, err)
	case len(copies) == 0 || !inSync:
		s.absent = fmt.Errorf("the replica on broker %d is not in sync", broker)
	default:
		s.copies = append(s.copies, copies...)
	}
}

// ask sends an operation to a broker. If that is this broker, it calls serve instead.
func ask[A, R any](
	ctx context.Context, s *Service, broker int32, timeout time.Duration, op operation.Name[A, R],
	serve func(context.Context, operation.Caller, A) (R, error), arguments A,
) (result R, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if broker == s.o.NodeID {
		return serve(ctx, operation.Caller{}, arguments)
	}
	req := &private.ErasedRecordsRequest{}
	req.Operation = string(op)
	if req.Arguments, err = json.Marshal(arguments); err != nil {
		return result, err
	}
	answer, err := s.o.Send(ctx, broker, req)
	if err != nil {
		return result, err
	}
	resp := answer.(*private.ErasedRecordsResponse)
	if code := kerr.TypedErrorForCode(resp.ErrorCode); code != nil {
		return result, errors.New(*cmp.Or(resp.ErrorMessage, &code.Description))
	}
	err = json.Unmarshal(resp.Result, &result)
	return result, err
}
