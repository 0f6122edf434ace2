package replication

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
)

// countingLink counts how often its memory is freed.
type countingLink struct {
	*leader
	released int
}

func (c *countingLink) Peer(int32) Peer { return c }
func (c *countingLink) ReleaseAnswer()  { c.released++ }

func TestFetcherWithoutPartitionsFreesItsLastAnswer(t *testing.T) {
	for name, connect := range map[string]func(*Options, *countingLink){
		"from Options.Link":       func(o *Options, c *countingLink) { o.Link = func(int32) Link { return c } },
		"from Peers, as in 0.9.0": func(o *Options, c *countingLink) { o.Peers = c },
	} {
		t.Run(name, func(t *testing.T) {
			following(t, 1, func(l *leader) {
				l.fetchers.Close()
				link := &countingLink{leader: l}
				o := Options{Epoch: l.fetchers.o.Epoch, Config: l.fetchers.o.Config, Peers: l, Logger: zap.NewNop()}
				connect(&o, link)
				fetchers := New(o)
				defer fetchers.Close()
				fetchers.Change(nil, l.assignments())
				l.next()
				before := link.released

				fetchers.Change([]Key{{Topic: topicID}}, nil)
				l.answer()
				synctest.Wait()
				require.Greater(t, link.released, before)
			})
		})
	}
}
