package readers

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

// The command relies on how a broker's cleaner works, so it also runs against Apache Kafka's.
func TestUndoKeepsATableRight(t *testing.T) {
	if !*enabled {
		t.Skip("run make tables")
	}
	const target = "t --partitioner java"
	workspace, commands := kit.Workspace(t), *binary
	if commands == "" { // Nothing builds kbroker for a cluster of Apache Kafka.
		var err error
		commands, err = workspace.Broker("")
		require.NoError(t, err)
	}
	for _, software := range []kafka.Software{kafka.KBroker, kafka.ApacheKafka} {
		t.Run(string(software), func(t *testing.T) {
			started := kit.Start(t, workspace, kafka.Options{Nodes: 1, Software: software, Binary: commands},
				"log.cleaner.backoff.ms=200", "log.initial.task.delay.ms=0")
			c := tableCluster{cluster: &cluster{Cluster: started}}
			c.Run("topic create t -p 2 -c cleanup.policy=compact -c min.compaction.lag.ms=1d")
			c.produce(target, 0, 1000, "good")
			since := nextMillisecond()
			c.produce(target+" --transactional-id deploy", 600, 1100, "bad")
			c.produce(target, 0, 100, "-")
			until := nextMillisecond()
			c.produce(target, 500, 650, "later")
			c.Await("the commit", func(context.Context) error {
				_, err := c.Try("undo t --since %s --until %s", since, until)
				return err
			})
			require.Contains(t, c.Run("undo t --since %s --until %s --execute --json", since, until), `"written": 550`)
			c.requireValues("t", map[string]int{"good": 850, "later": 150})
			require.Contains(t, c.Run("undo t --since %s --until %s --execute --json", since, until), `"written": 0`)

			since = nextMillisecond()
			c.produce(target, 200, 300, "bad")
			until = nextMillisecond()
			c.Run("topic alter t -c min.compaction.lag.ms=0 -c max.compaction.lag.ms=1000 -c segment.ms=1000")
			c.Await("a pass over the bad writes", func(context.Context) error {
				c.produce(target, 2000, 2010, "later")
				if _, err := c.Try("undo t --since %s --until %s", since, until); !strings.Contains(fmt.Sprint(err), "exit status 4") {
					return errors.Join(errors.New("the earlier values are still there"), err)
				}
				return nil
			})
			c.Run("topic alter t --delete-config max.compaction.lag.ms -c min.compaction.lag.ms=1d")
			_, err := c.Try("undo t --since %s --until %s --execute", since, until)
			require.Regexp(t, `(?s)exit status 4.*min.compaction.lag.ms`, fmt.Sprint(err))
			c.requireValues("t", map[string]int{"good": 750, "bad": 100, "later": 160})
		})
	}
}
