package mirror

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	dryRun    = "mirror promote prod --dry-run "
	noWriters = "remembers no transactional producer"
)

// mirrorJobs mirrors three topics, each of which is written by a transactional id of the same name.
func (p *pair) mirrorJobs() {
	for _, name := range []string{"job-1", "job-2", "other"} {
		p.fill(name)
		txn := p.source.Txn(name)
		txn.CommitAndAbort("a=1")
		txn.Client.Close()
	}
	p.mirror()
}

func TestADryRunNamesTransactionalIDs(t *testing.T) {
	withPair(t, side{nodes: 3}, side{}, func(p *pair) {
		p.fill("plain", "a=1")
		p.mirrorJobs()
		shown := p.target.ExpectCommand(0, dryRun, "job-* 2 job-1, job-2", "other 1 other", "Do not cancel it", "nothing is in the way")
		require.NotContains(p, shown, "not known")
		require.NotContains(p, p.target.Expect(0, dryRun+"--json"), "null")
		require.NotContains(p, p.target.ExpectCommand(0, dryRun+"job-1", "job-1 1 job-1"), "job-2")
		shown = p.target.ExpectCommand(0, dryRun+"plain", noWriters, "cannot see readers without a group")
		require.NotContains(p, shown, "Do not cancel it")
	})
}

func TestADryRunNamesThePermissionsThatHideProducers(t *testing.T) {
	withPair(t, withACLs, side{}, func(p *pair) {
		p.mirrorJobs()
		p.source.ExpectCommand(0, hide+"--transactional-id other")
		shown := p.target.ExpectCommand(0, dryRun+"other", "not known: transactions were written to other", "lacks DESCRIBE")
		require.NotContains(p, shown, noWriters)
		p.source.ExpectCommand(0, "acl create --allow-principal User:* --operation describe,describe-configs --topic job-1 --topic job-2")
		p.target.ExpectCommand(0, dryRun, "the producers of job-1, job-2 could not be listed: the mirror's user lacks the permission READ")
	})
}

func TestADryRunCannotTellTheProducersOfAnOfflinePartition(t *testing.T) {
	withPair(t, side{nodes: 3}, side{}, func(p *pair) {
		p.source.CreateTopic("t", 3, 1)
		p.mirror()
		p.source.Nodes[firstSourceNode+2].Stop()
		require.NotContains(p, p.target.ExpectCommand(0, dryRun, "not known: the producers of t could not be listed"), noWriters)
	})
}

func TestAPromotionSaysHowToEndAnOpenTransaction(t *testing.T) {
	withPair(t, side{}, side{}, func(p *pair) {
		p.fill("t")
		p.mirror()
		txn := p.source.Txn("t")
		defer txn.Client.Close()
		txn.Write("a=1")
		p.target.ExpectCommand(1, "mirror promote prod", "a transaction is open in t-0; let its producer end it", "a timeout discards")
		txn.End(kgo.TryCommit)
		p.target.ExpectCommand(0, "mirror promote prod")
		require.Contains(p, p.target.CommittedRecords("t")[0], "a=1")
	})
}

func TestADryRunNamesRetryTopicsThatAreLeftOut(t *testing.T) {
	withPair(t, side{}, side{}, func(p *pair) {
		for _, name := range []string{"t", "t-dlt", "t-retry", "t-retry-1000", "t.DLT", "t-retrying", "other-dlt"} {
			p.fill(name)
		}
		p.mirror()
		p.target.ExpectCommand(0, dryRun+"t t-retry", "promoted too: t-dlt, t-retry-1000, t.DLT")
		require.NotContains(p, p.target.ExpectCommand(0, dryRun), "promoted too")
	})
}
