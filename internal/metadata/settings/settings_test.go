package settings

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/metadata"
)

func TestConfigurationFollowsTheNewestImage(t *testing.T) {
	img := metadata.Empty()
	set := func(broker, threads string) {
		var err error
		img, _, err = img.Apply([]metadata.Record{
			&metadata.ConfigRecord{
				Resource: metadata.ConfigResource{Type: metadata.ResourceBroker, Name: broker},
				Key:      "log.cleaner.threads", Value: &threads,
			},
		})
		require.NoError(t, err)
	}
	static := config.Default()
	e := New(static, 1, func() *metadata.Image { return img })
	require.Same(t, static, e.Current())

	set("", "3")
	older, first := img, e.Current()
	require.EqualValues(t, 3, first.Cleaner.Threads)
	set("2", "4")
	require.Same(t, first, e.Current(), "another broker's configs do not concern this one")
	set("1", "5")
	require.EqualValues(t, 5, e.Current().Cleaner.Threads)

	behind, _ := e.At(older)
	require.EqualValues(t, 3, behind.Cleaner.Threads, "a reader of an older image keeps in step with it")
	require.EqualValues(t, 5, e.Current().Cleaner.Threads)
	require.Zero(t, testing.AllocsPerRun(10, func() { e.Current() }))
}
