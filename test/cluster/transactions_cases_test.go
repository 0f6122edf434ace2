package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"golang.org/x/sync/errgroup"

	"github.com/kbroker/kbroker/internal/base/model"
)

// These tests cover problems that users of transactions have met. test/compat/diff compares the answers in every state of a transaction
// with Apache Kafka's.

// Transactions are aborted some time after their records were read by the other consumers, again and again.
func TestReadersOfCommittedDataSeeNothingElse(t *testing.T) {
	inWorld(t, func(w *world, admin *kadm.Client) {
		w.create("t", 1, nil)
		reader := w.client(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		defer reader.Close()
		var got, want []string
		poll := func() {
			ctx, cancel := context.WithTimeout(w.Context(), 100*time.Millisecond)
			defer cancel()
			for ctx.Err() == nil {
				reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
			}
		}
		s := session{w.T, w.client(kgo.TransactionalID("tx"))}
		defer s.cl.Close()
		for round := range 50 {
			s.begin()
			s.write("t", fmt.Sprint(round))
			poll()
			require.Equal(w, want, got, "round %d: the transaction is open", round)
			if round == 0 {
				ends, err := admin.ListEndOffsets(w.Context(), "t")
				require.NoError(w, err)
				o, _ := ends.Lookup("t", 0)
				require.Equal(w, int64(1), o.Offset, "others see it")
			}
			commit := round%10 == 9
			s.end(commit)
			if commit {
				want = append(want, fmt.Sprint(round))
			}
			poll()
			require.Equal(w, want, got, "round %d: the transaction is over", round)
		}
		require.Len(w, got, 5)
	})
}

// rawProducer sends the requests of a version 2 transactional producer one by one, so that a test can delay one.
type rawProducer struct {
	*testing.T
	cl    *kgo.Client
	id    int64
	epoch int16
}

func (w *world) rawProducer(cl *kgo.Client) *rawProducer { return newRawProducer(w.T, cl) }

func newRawProducer(t *testing.T, cl *kgo.Client) *rawProducer {
	t.Helper()
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = ptr("raw"), 60_000
	resp, err := req.RequestWith(t.Context(), cl)
	require.NoError(t, err)
	require.NoError(t, kerr.ErrorForCode(resp.ErrorCode))
	return &rawProducer{t, cl, resp.ProducerID, resp.ProducerEpoch}
}

func (p *rawProducer) join(topic string) {
	p.Helper()
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	tx := kmsg.NewAddPartitionsToTxnRequestTransaction()
	tx.TransactionalID, tx.ProducerID, tx.ProducerEpoch = "raw", p.id, p.epoch
	rt := kmsg.NewAddPartitionsToTxnRequestTransactionTopic()
	rt.Topic, rt.Partitions = topic, []int32{0}
	tx.Topics = append(tx.Topics, rt)
	req.Transactions = append(req.Transactions, tx)
	resp, err := req.RequestWith(p.Context(), p.cl)
	require.NoError(p, err)
	require.NoError(p, kerr.ErrorForCode(resp.Transactions[0].Topics[0].Partitions[0].ErrorCode))
}

// end ends the transaction that began with an epoch, and takes the next one over when that was the newest.
func (p *rawProducer) end(epoch int16, commit bool) error {
	p.Helper()
	req := kmsg.NewPtrEndTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = "raw", p.id, epoch, commit
	for {
		resp, err := req.RequestWith(p.Context(), p.cl)
		require.NoError(p, err)
		err = kerr.ErrorForCode(resp.ErrorCode)
		switch {
		case errors.Is(err, kerr.ConcurrentTransactions): // the markers of the one before are being written
			time.Sleep(10 * time.Millisecond)
			continue
		case err == nil:
			p.id, p.epoch = resp.ProducerID, resp.ProducerEpoch
		}
		return err
	}
}

// An EndTxn that was held up somewhere, and repeated by its client meanwhile, must not end the next transaction (KIP-890).
func TestADelayedEndTxnEndsNoLaterTransaction(t *testing.T) {
	inWorld(t, func(w *world, admin *kadm.Client) {
		w.create("t", 1, nil)
		cl := w.client()
		defer cl.Close()
		p := w.rawProducer(cl)
		first := p.epoch
		p.join("t")
		require.NoError(w, p.end(first, true))
		require.NoError(w, p.end(first, true), "the answer was lost, and the client asks again")
		second := p.epoch
		time.Sleep(time.Second)
		p.join("t")
		for _, commit := range []bool{true, false} {
			require.ErrorIs(w, p.end(first, commit), kerr.ProducerFenced)
		}
		open, err := admin.DescribeTransactions(w.Context(), "raw")
		require.NoError(w, err)
		require.Equal(w, "Ongoing", open["raw"].State)
		require.NoError(w, p.end(second, false))
	})
}

// commitOffset makes a group's offset part of the transaction.
func (p *rawProducer) commitOffset(group string, offset int64) {
	p.Helper()
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = "raw", p.id, p.epoch, group
	rt := kmsg.NewTxnOffsetCommitRequestTopic()
	rt.Topic = "in"
	rp := kmsg.NewTxnOffsetCommitRequestTopicPartition()
	rp.Offset = offset
	rt.Partitions = append(rt.Partitions, rp)
	req.Topics = append(req.Topics, rt)
	resp, err := req.RequestWith(p.Context(), p.cl)
	require.NoError(p, err)
	require.NoError(p, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

// stableOffset returns the offset that a partition's next owner in a group would get, or -1 if there is none.
func stableOffset(t *testing.T, cl *kgo.Client, group string) (int64, error) {
	t.Helper()
	req := kmsg.NewPtrOffsetFetchRequest()
	req.RequireStable = true
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = group
	gt := kmsg.NewOffsetFetchRequestGroupTopic()
	gt.Topic, gt.Partitions = "in", []int32{0}
	g.Topics = append(g.Topics, gt)
	req.Groups = append(req.Groups, g)
	resp, err := req.RequestWith(t.Context(), cl)
	require.NoError(t, err)
	require.NoError(t, kerr.ErrorForCode(resp.Groups[0].ErrorCode))
	p := resp.Groups[0].Topics[0].Partitions[0]
	return p.Offset, kerr.ErrorForCode(p.ErrorCode)
}

// A producer dies after it has sent a group's offsets: they go with its transaction, and neither the group nor the compaction
// of the offsets' topic, which ends where something is undecided, waits for longer than that.
func TestOffsetsOfADeadProducerHoldNothingUp(t *testing.T) {
	inWorld(t, func(w *world, admin *kadm.Client) {
		w.create("in", 1, nil)
		cl := w.client(kgo.MaxVersions(kversion.V4_0_0())) // topics by name
		defer cl.Close()
		p := w.rawProducer(cl)
		p.commitOffset("g", 7)
		undecided := func() (n int64) {
			stable, err := admin.ListCommittedOffsets(w.Context(), model.GroupMetadataTopic)
			require.NoError(w, err)
			ends, err := admin.ListEndOffsets(w.Context(), model.GroupMetadataTopic)
			require.NoError(w, err)
			ends.Each(func(o kadm.ListedOffset) {
				s, _ := stable.Lookup(o.Topic, o.Partition)
				n += o.Offset - s.Offset
			})
			return n
		}
		require.Positive(w, undecided())
		_, err := stableOffset(w.T, cl, "g")
		require.ErrorIs(w, err, kerr.UnstableOffsetCommit)
		time.Sleep(61 * time.Second)
		require.Zero(w, undecided())
		at, err := stableOffset(w.T, cl, "g")
		require.NoError(w, err)
		require.Equal(w, int64(-1), at)
	})
}

// The broker that keeps a group's offsets is killed in the middle of a transaction: its successor knows the producer.
func TestOffsetsOfATransactionOutliveTheirCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined, combined, combined}, "transaction.state.log.num.partitions=3", "transaction.state.log.replication.factor=3")
		c.createTopic("in", 1, 3)
		cl := c.client(kgo.MaxVersions(kversion.V4_0_0()))
		p := (&world{T: t}).rawProducer(cl)
		for round := range int64(4) {
			p.commitOffset("g", 10*round)
			victim := c.coordinator("g")
			victim.kill(uint64(round), 50)
			p.commitOffset("g", 10*round+1)
			require.NoError(t, p.end(p.epoch, round%2 == 0))
			require.NoError(t, victim.start())
			c.awaitInSync()
			at, err := stableOffset(t, cl, "g")
			require.NoError(t, err)
			require.Equal(t, 10*(round-round%2)+1, at, "round %d", round)
		}
		cl.Close()
		c.close()
	})
}

// A request's records stay intact while its transaction is verified, however many requests are in flight.
func TestManyTransactionsWithEveryCodec(t *testing.T) {
	const producers, rounds, each = 25, 3, 20
	codecs := []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}
	inRealTime(t, func(w *world) {
		w.create("t", 3, nil)
		var all errgroup.Group
		for i := range producers {
			cl := w.client(kgo.TransactionalID(fmt.Sprint("tx-", i)), kgo.ProducerBatchCompression(codecs[i%len(codecs)]), kgo.DefaultProduceTopic("t"),
				kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.TransactionTimeout(10*time.Minute))
			defer cl.Close()
			all.Go(func() error {
				for round := range rounds {
					var records []*kgo.Record
					for n := range each {
						records = append(records, kgo.StringRecord(strings.Repeat(fmt.Sprintf("%d/%d/%d ", i, round, n), 100)))
					}
					err := errors.Join(cl.BeginTransaction(), cl.ProduceSync(t.Context(), records...).FirstErr(), cl.EndTransaction(t.Context(), kgo.TryCommit))
					if err != nil {
						return fmt.Errorf("producer %d, round %d: %w", i, round, err)
					}
				}
				return nil
			})
		}
		require.NoError(t, all.Wait())
		reader := w.client(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		defer reader.Close()
		seen := map[string]bool{}
		for len(seen) < producers*rounds*each {
			fs := reader.PollFetches(t.Context())
			require.NoError(t, fs.Err())
			fs.EachRecord(func(r *kgo.Record) {
				first, _, _ := strings.Cut(string(r.Value), " ")
				require.Equal(t, strings.Repeat(first+" ", 100), string(r.Value))
				require.False(t, seen[first], first)
				seen[first] = true
			})
		}
	})
}

// An operator lowers and raises transaction.version while clients work. Only some clients have seen the change.
func TestTheTransactionVersionChangesUnderClients(t *testing.T) {
	inWorld(t, func(w *world, admin *kadm.Client) {
		w.create("t", 1, nil)
		old := session{w.T, w.client(kgo.TransactionalID("old"))}
		defer old.cl.Close()
		var want []string
		for round, level := range []int16{2, 0, 1, 2} {
			req := kmsg.NewPtrUpdateFeaturesRequest()
			u := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
			u.Feature, u.MaxVersionLevel, u.UpgradeType = "transaction.version", level, 1
			if level == 0 {
				u.UpgradeType = 2 // downgrade
			}
			req.FeatureUpdates = append(req.FeatureUpdates, u)
			if round > 0 {
				resp, err := req.RequestWith(w.Context(), old.cl)
				require.NoError(w, err)
				require.NoError(w, kerr.ErrorForCode(resp.ErrorCode), "%v", resp.ErrorMessage)
			}
			fresh := session{w.T, w.client(kgo.TransactionalID("fresh"))}
			for i, s := range []session{old, fresh} {
				for _, commit := range []bool{true, false, true} {
					value := fmt.Sprint(len(want), i, commit)
					s.begin()
					s.write("t", value)
					s.end(commit)
					if commit {
						want = append(want, value)
					}
				}
			}
			fresh.cl.Close()
		}
		slices.Sort(want)
		require.Equal(w, want, readCommitted(w.T, w.client, "t", time.Second))
		states, err := admin.DescribeTransactions(w.Context())
		require.NoError(w, err)
		for id, s := range states {
			require.Equal(w, "CompleteCommit", s.State, id)
		}
	})
}

// Without verification a late batch can open a transaction that never ends. The metric shows it, and an operator can abort it.
func TestHangingTransactionsAreShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "transaction.partition.verification.enable=false")
		w.start()
		w.create("t", 1, nil)
		cl := w.client(kgo.MaxVersions(kversion.V2_8_0()))
		w.writeUnasked(cl, 1, "late")
		time.Sleep(15 * time.Minute)
		require.Zero(t, w.lateTransactions(), "a transaction may take that long")
		time.Sleep(6 * time.Minute)
		require.Equal(t, 1.0, w.lateTransactions())
		w.writeMarker(cl, 1, false)
		require.Zero(t, w.lateTransactions())
		cl.Close()
		w.stop()
	})
}

// lateTransactions reads the metric of partitions with a hanging transaction.
func (w *world) lateTransactions() (n float64) {
	families, err := w.node.Parts().Options.Registry.Gather()
	require.NoError(w, err)
	for _, f := range families {
		if f.GetName() == "kbroker_partitions_with_late_transactions" {
			n = f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	return n
}
