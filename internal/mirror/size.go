package mirror

import (
	"context"
	"math"
	"time"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
	"github.com/kbroker/kbroker/internal/metadata/settings"
	"github.com/kbroker/kbroker/internal/mirror/plan"
	"github.com/kbroker/kbroker/internal/mirror/survey"
)

// additionTime bounds the look at the source before a change of the selected topics. The change itself needs no source, so one that
// does not answer must not make the command time out.
const additionTime = 8 * time.Second

// estimate measures the first copy of a snapshot's topics. It leaves the free space to the command, which can ask all brokers for it.
func estimate(
	ctx context.Context, source *survey.Client, snapshot *plan.Snapshot, settings *metadata.MirrorSettings, adoptedEnds map[string][]int64,
	replicas int,
) *mirrorapi.Size {
	size := &mirrorapi.Size{
		Replicas: replicas, FreeBytes: mirrorapi.Unknown,
		BytesPerSecond: settings.BytesPerSecond, Seconds: mirrorapi.Unknown,
	}
	fetched := source.Estimate(ctx, snapshot, settings.StartFrom, adoptedEnds, size)
	if settings.BytesPerSecond > 0 {
		size.Seconds = int64(math.Ceil(float64(fetched) / float64(settings.BytesPerSecond)))
	}
	return size
}

// measureAddition returns the topics that a mirror would begin to copy with other properties, and their size.
func (s *Service) measureAddition(ctx context.Context, m *metadata.Mirror, next metadata.MirrorProperties) ([]string, *mirrorapi.Size, error) {
	ctx, cancel := context.WithTimeout(ctx, additionTime)
	defer cancel()
	img, altered := s.o.Image(), *m
	var err error
	if altered.Settings, err = next.Parse(); err != nil {
		return nil, nil, err
	}
	source, _, err := s.connect(ctx, m.Name, next)
	if err != nil {
		return nil, nil, err
	}
	defer source.Close()
	snapshot, err := source.Read(ctx, survey.Query{
		ClusterID: m.SourceClusterID, Starts: true,
		Topic:   func(name string) bool { return img.MirrorSelects(&altered, name) && img.Topic(name) == nil },
		Configs: func(string, int) bool { return true },
	})
	if err != nil {
		return nil, nil, err
	}
	replicas := settings.DefaultReplicas(s.cluster.Config(), img)
	return lists.SortedKeys(snapshot.Topics), estimate(ctx, source, snapshot, altered.Settings, nil, replicas), nil
}
