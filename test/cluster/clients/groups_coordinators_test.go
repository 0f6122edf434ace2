package clients

import (
	"encoding/binary"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/internal/harness"
)

// initProducer returns the identity that a transactional id gets.
func initProducer(w *harness.World, id string) (producer int64, epoch int16) {
	w.Helper()
	cl := w.Client(kgo.TransactionalID(id))
	defer cl.Close()
	producer, epoch, err := cl.ProducerID(w.Context())
	require.NoError(w, err)
	return producer, epoch
}

// storeTransactionRecord appends a record behind the coordinator's back, as another release could have done.
func storeTransactionRecord(w *harness.World, id string, value kmsg.TxnMetadataValue) {
	w.Helper()
	b := record.NewBuilder(record.Options{BaseSequence: model.NoSequence})
	key := append(binary.BigEndian.AppendUint16([]byte{0, 0}, uint16(len(id))), id...) // kmsg refuses an overlong id
	b.Add(time.Now().UnixMilli(), key, value.AppendTo(nil))
	batch, err := b.Finish()
	require.NoError(w, err)
	tp := model.TopicPartition{Topic: model.TransactionStateTopic}
	_, err = w.Node.Parts().Broker.CoordinatorLog().Append(w.Context(), tp, w.Node.Parts().Broker.Image().Partition(tp).LeaderEpoch, batch)
	require.NoError(w, err)
}

// seriesOf returns the values of a gauge by its label values.
func seriesOf(w *harness.World, name string) map[string]float64 {
	w.Helper()
	families, err := w.Node.Parts().Options.Registry.Gather()
	require.NoError(w, err)
	values := map[string]float64{}
	for _, f := range families {
		for i := 0; f.GetName() == name && i < len(f.GetMetric()); i++ {
			labels := ""
			for _, l := range f.GetMetric()[i].GetLabel() {
				labels += "/" + l.GetValue()
			}
			values[labels] = f.GetMetric()[i].GetGauge().GetValue()
		}
	}
	return values
}

func TestCoordinatorPartitionThatCannotLoadIsShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := harness.NewWorld(t, "transaction.state.log.num.partitions=1")
		w.Start()
		initProducer(w, "a")
		require.Empty(t, w.Node.Parts().Problems.Problems())
		require.EqualValues(t, 1, seriesOf(w, "kbroker_transactional_ids")["/Empty"])
		storeTransactionRecord(w, "b", kmsg.TxnMetadataValue{Version: 99})
		w.Restart()
		defer w.Stop()
		time.Sleep(time.Minute)

		problems := w.Node.Parts().Problems.Problems()
		require.Len(t, problems, 1)
		require.Equal(t, "coordinator-load-failed", problems[0].Code)
		require.Regexp(t, "__transaction_state-0.*offset 1.*version 99", problems[0].Message)
		require.EqualValues(t, 1, seriesOf(w, "kbroker_coordinator_partitions")["/failed/__transaction_state"])
		require.Empty(t, seriesOf(w, "kbroker_transactional_ids"))
		cl := w.Client()
		defer cl.Close()
		_, err := kadm.NewClient(cl).ListTransactions(t.Context(), nil, nil)
		require.ErrorContains(t, err, kerr.CoordinatorNotAvailable.Message)
	})
}
