package erasure

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// emptyHost is a broker without logs.
type emptyHost struct {
	Host
	img *metadata.Image
	cfg *config.Config
}

func (h emptyHost) Image() *metadata.Image                { return h.img }
func (h emptyHost) Config() *config.Config                { return h.cfg }
func (emptyHost) ClockTrusted(time.Time) bool             { return true }
func (emptyHost) LogsOf(model.PartitionID) ([]Log, error) { return nil, nil }
func (emptyHost) LooseCopies() []copies.Loose             { return nil }

func TestErasureTimesOutlastAStartThatOpensItsLogsSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		id := model.UUID{1}
		s := &Service{o: Options{Host: emptyHost{img: metadata.Empty(), cfg: config.Default()}}, surveying: make(turn, 1),
			watched: map[model.UUID]*watch{id: newWatch(ledger{})}, saved: map[model.UUID]ledger{id: {}}}
		ctx, cancel := context.WithTimeout(t.Context(), 3*tick)
		defer cancel()
		s.Run(ctx)
		require.Contains(t, s.watched, id)
	})
}

func TestQuestionsThatWaitTogetherShareASurvey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		img, _ := oneReplica(t)
		var searches atomic.Int32
		slowStore := func(context.Context) []copies.Loose {
			searches.Add(1)
			time.Sleep(3 * time.Second)
			return nil
		}
		host := emptyHost{img: img, cfg: config.Default()}
		s := &Service{o: Options{NodeID: 1, Host: host}, surveying: make(turn, 1), watched: map[model.UUID]*watch{}}
		s.searcher = searcher{id: 1, host: host, readers: &fakeReaders{}, inStore: slowStore, turn: make(turn, 1)}
		var asking sync.WaitGroup
		ask := func(id byte) {
			asking.Go(func() { assert.NoError(t, s.refresh(t.Context(), img, []*metadata.Topic{{ID: model.UUID{id}}})) })
			synctest.Wait()
		}
		for range 20 {
			ask(1)
		}
		ask(2)
		asking.Wait()
		// The first survey began before the other 19 questions came, so it is too old for them. The second topic needs its own.
		require.EqualValues(t, 3, searches.Load())
	})
}
