package api

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/detached"
)

// silentController counts the topics that it is asked for, and never answers.
type silentController struct{ topics atomic.Int64 }

func (c *silentController) Forward(ctx context.Context, _ Caller, req kmsg.Request) (kmsg.Response, error) {
	c.topics.Add(int64(len(req.(*kmsg.CreateTopicsRequest).Topics)))
	<-ctx.Done()
	return nil, ctx.Err()
}

// withSilentController gives a test a function that asks for the topics from..to-1, and returns how long that took and how many
// of them reached the controller.
func withSilentController(t *testing.T, test func(t *testing.T, w *world, create func(from, to int) (time.Duration, int))) {
	synctest.Test(t, func(t *testing.T) {
		w, controller := newWorld(t), &silentController{}
		w.Controller = controller
		go func() { _ = w.Run(t.Context()) }()
		test(t, w, func(from, to int) (time.Duration, int) {
			var topics []kmsg.CreateTopicsRequestTopic
			for i := from; i < to; i++ {
				topics = append(topics, NewTopic(w.config, fmt.Sprint(i)))
			}
			began := time.Now()
			for _, err := range w.createTopics(t.Context(), Caller{}, topics) {
				require.ErrorIs(t, err, errCreationPending)
			}
			synctest.Wait()
			return time.Since(began), int(controller.topics.Swap(0))
		})
	})
}

func TestEachNameIsRequestedOnceAtATime(t *testing.T) {
	withSilentController(t, func(t *testing.T, _ *world, create func(from, to int) (time.Duration, int)) {
		took, asked := create(0, 2)
		require.Equal(t, detached.Patience, took)
		require.Equal(t, 2, asked)
		took, asked = create(1, 3)
		require.Zero(t, took)
		require.Equal(t, 1, asked)
		time.Sleep(creationTimeout + time.Second)
		_, asked = create(0, 3)
		require.Equal(t, 3, asked)
	})
}

// api.A10
func TestCreationIsNotAwaitedWithoutAnActiveController(t *testing.T) {
	withSilentController(t, func(t *testing.T, w *world, create func(from, to int) (time.Duration, int)) {
		w.leader = -1
		took, asked := create(0, 1)
		require.Zero(t, took)
		require.Equal(t, 1, asked, "a controller may be elected at any moment")
	})
}

func TestPendingCreationsAreBounded(t *testing.T) {
	withSilentController(t, func(t *testing.T, _ *world, create func(from, to int) (time.Duration, int)) {
		_, asked := create(0, maxPendingTopics+1)
		require.Equal(t, maxPendingTopics, asked)
		time.Sleep(creationTimeout)
		for i := range detached.MaxTasks {
			create(i, i+1)
		}
		_, asked = create(maxPendingTopics, maxPendingTopics+1)
		require.Zero(t, asked)
		time.Sleep(creationTimeout + time.Second)
		_, asked = create(maxPendingTopics, maxPendingTopics+1)
		require.Equal(t, 1, asked, "a topic that found no room is not stuck")
	})
}
