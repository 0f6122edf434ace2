//go:build upgrade

package upgrade

import (
	"fmt"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

// hasLevel5 reports whether a binary has mirrors and knows sync markers.
func hasLevel5(binary string) bool { return hasLevel4(binary) && binary != fourth.binary }

// populateLevel5 stores a mirror with a copied offset, a deleted topic and sync markers, and leaves mixed transactions open.
func (c *cluster) populateLevel5() {
	source := kit.Prepare(c.t, workspace, kafka.Options{Binary: c.founder, ClusterID: kafka.OtherClusterID})
	c.source = newCluster(c.t, source, c.founder)
	c.source.start(c.founder, source.Nodes()...)
	c.source.run("topic create mirrored --partitions 1")
	c.mirrored = []string{"first"}
	c.source.write("mirrored", 0, c.mirrored...)
	c.source.moveCache("mirrored", 1)
	c.run("mirror create site --from-bootstrap %s --config topics=mirrored --config sync.interval.ms=1000", c.source.Bootstrap())

	c.run("topic create clicks deleted --partitions %d --replication-factor %[1]d", len(c.Nodes()))
	c.run("topic create payments --partitions %d --replication-factor %[1]d --config flush.messages=1", len(c.Nodes()))
	c.run("topic delete deleted")
	c.mixed = &mixedTransactions{c: c}
	c.mixed.begin()
	c.useLevel5()
	c.mixed.aborted = c.founder == fifth.binary
}

// useLevel5 has the versions that run now copy a record, commit the mixed transactions of the previous ones, and begin the next.
func (c *cluster) useLevel5() {
	text := fmt.Sprint("mirrored-", len(c.mirrored))
	c.source.write("mirrored", 0, text)
	c.mirrored = append(c.mirrored, text)
	c.mixed.commit()
	c.mixed.begin()
	c.eventually(func(t *assert.CollectT) {
		_, err := c.try(c.founder, "topic describe mirrored")
		require.NoError(t, err)
		require.Equal(t, c.mirrored, values(c.read("mirrored", true)))
	})
}

// mixedTransactions keeps a transaction of each protocol open in all partitions of the synced topic payments and the unsynced topic clicks.
type mixedTransactions struct {
	c *cluster
	// aborted is set if the migration from level 5 comes before the commit.
	aborted   bool
	producers []*kgo.Client
	// rounds counts the calls of begin. open and committed are the values in each topic.
	rounds          int
	open, committed []string
}

// begin uses new transactional ids, so that the coordinators differ between the rounds.
func (m *mixedTransactions) begin() {
	t := m.c.t
	m.rounds, m.producers, m.open, m.aborted = m.rounds+1, nil, nil, false
	for i, versions := range []*kversion.Versions{kversion.Stable(), kversion.V3_7_0()} {
		id := fmt.Sprint("mixed-", m.rounds, "-", i)
		cl := m.c.client(kgo.TransactionalID(id), kgo.TransactionTimeout(15*time.Minute), kgo.MaxVersions(versions))
		require.NoError(t, cl.BeginTransaction())
		var records []*kgo.Record
		for p := range int32(len(m.c.Nodes())) {
			value := fmt.Append(nil, id, "/", p)
			m.open = append(m.open, string(value))
			records = append(records, &kgo.Record{Topic: "clicks", Partition: p, Value: value}, &kgo.Record{Topic: "payments", Partition: p, Value: value})
		}
		require.NoError(t, cl.ProduceSync(t.Context(), records...).FirstErr())
		m.producers = append(m.producers, cl)
	}
}

func (m *mixedTransactions) commit() {
	c, ctx, before := m.c, m.c.t.Context(), m.clicksEnd()
	for _, cl := range m.producers {
		if m.aborted {
			c.requireAborted(cl)
		} else {
			require.NoError(c.t, cl.EndTransaction(ctx, kgo.TryCommit))
		}
		cl.Close()
	}
	if !m.aborted {
		m.committed = append(m.committed, m.open...)
	}
	c.eventually(func(t *assert.CollectT) {
		require.ElementsMatch(t, m.committed, values(c.read("payments", true)))
		require.ElementsMatch(t, m.committed, values(c.read("clicks", true)))
		if c.founder != fifth.binary { // That release adds sync markers.
			require.EqualValues(t, len(m.producers), m.clicksEnd()-before, "each producer has one marker")
		}
	})
}

func (m *mixedTransactions) clicksEnd() (end int64) {
	adm := m.c.admin()
	defer adm.Close()
	m.c.eventually(func(t *assert.CollectT) {
		ends, err := adm.ListEndOffsets(m.c.t.Context(), "clicks")
		require.NoError(t, err)
		require.NoError(t, ends.Error())
		end = ends["clicks"][0].Offset
	})
	return end
}
