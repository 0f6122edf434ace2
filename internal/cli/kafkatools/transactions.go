package kafkatools

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
)

func transactionsTool() tool {
	topic, partition := option{"topic", text, "the topic"}, option{"partition", integer, "the partition's number"}
	id := option{"transactional-id|transactionalId", text, "the transactional id"}
	return tool{
		command: command{name: "kafka-transactions", about: "Show transactions and end those that hang.",
			options: []option{bootstrapServer, commandConfig}},
		subcommands: []command{
			{"list", "Print the transactional ids.", []option{
				{"duration-filter", long, "only transactions that began more than this many milliseconds ago"},
				{"transactional-id-pattern", text, "only ids that match this regular expression"},
			}, attempt("list transactions", listTransactions)},
			{"describe", "Print the state of a transactional id.", []option{id},
				attempt("describe transaction state of transactional-id `%s`", describeTransaction, "transactional-id")},
			{"describe-producers", "Print the producers that a partition knows.",
				[]option{topic, partition, {"broker-id", integer, "the replica to ask (default the leader)"}},
				attempt("describe producers for partition %s-%s", describeProducers, "topic", "partition")},
			{"abort", "End a hanging transaction in one partition.", []option{
				topic, partition, {"start-offset", long, "the transaction's first offset"},
				{"producer-id", long, "in place of --start-offset, with the next two"},
				{"producer-epoch", integer, "the producer's epoch"}, {"coordinator-epoch", integer, "the coordinator's epoch"},
			}, attempt("abort transaction on partition %s-%s", abortTransaction, "topic", "partition")},
			{"find-hanging", "Print open transactions that no coordinator will end.", []option{
				topic, partition, {"broker-id", integer, "only partitions with a replica on this broker"},
				{"max-transaction-timeout", integer, "only transactions idle for this many minutes (default 15)"},
			}, attempt("find hanging transactions", findHanging)},
			{"forceTerminateTransaction", "Abort the transaction of an id and fence its producer.", []option{id},
				attempt("force terminate transactionalId `%s`", terminateTransaction, "transactional-id")},
		},
	}
}

// attempt connects before it runs a subcommand, and words its failure. The values of the required options fill the verbs of what.
func attempt(what string, run func(*session) error, required ...string) func(*session) error {
	return func(s *session) error {
		if err := cmp.Or(s.require("bootstrap-server"), s.require(required...)); err != nil {
			return err
		}
		err := s.connect("listTransactions(api=METADATA)")
		if err == nil {
			err = run(s)
		}
		if err == nil || asException(err).class == "" || asException(err).origin == fromSetup {
			return err
		}
		values := mapped(required, func(name string) any { return s.value(name) })
		return tersef("Failed to %s: %s.", fmt.Sprintf(what, values...), strings.TrimSuffix(asException(err).message, "."))
	}
}

func listTransactions(s *session) error {
	var pattern *string
	if s.has("transactional-id-pattern") {
		pattern = new(s.value("transactional-id-pattern"))
	}
	found, err := s.admin.ListTransactions(s.deadline(), s.long("duration-filter"), pattern)
	if err != nil {
		return err
	}
	s.tabTable("TransactionalId Coordinator ProducerId TransactionState", mapped(lists.SortedKeys(found),
		func(id string) []any { return []any{id, found[id].Coordinator, found[id].ProducerID, found[id].State} }))
	return nil
}

func namedTransaction(s *session) (*admin.Transaction, error) {
	id := s.value("transactional-id")
	found, err := s.admin.Transactions(s.deadline(), id)
	switch {
	case len(found) > 0:
		return &found[0], nil
	case err == nil, errors.Is(err, kerr.TransactionalIDNotFound):
		err = explained(kerr.TransactionalIDNotFound,
			"DescribeTransactions request for transactionalId `"+id+"` failed because the ID could not be found")
	}
	return nil, err
}

func describeTransaction(s *session) error {
	t, err := namedTransaction(s)
	if err != nil {
		return err
	}
	duration := "None"
	if !t.Started.IsZero() {
		duration = fmt.Sprint(time.Since(t.Started.Time).Milliseconds())
	}
	s.tabTable("CoordinatorId TransactionalId ProducerId ProducerEpoch TransactionState TransactionTimeoutMs "+
		"CurrentTransactionStartTimeMs "+
		"TransactionDurationMs TopicPartitions", [][]any{{
		t.Coordinator, t.ID, t.ProducerID, t.ProducerEpoch, t.State, t.TimeoutMillis, numberOr(t.Started.Millis(), "None"),
		duration, joined(flatten(t.Partitions), ","),
	}})
	return nil
}

func terminateTransaction(s *session) error {
	t, err := namedTransaction(s)
	if err != nil {
		return err
	}
	return s.admin.FenceProducer(s.deadline(), t)
}

func describeProducers(s *session) error {
	var replica kmsg.Requestor
	if s.has("broker-id") {
		replica = s.admin.Kgo.Broker(int(s.integer("broker-id")))
	}
	producers, err := s.admin.Producers(s.deadline(), partitionOf(s.value("topic"), s.integer("partition")), replica)
	if err != nil {
		return err
	}
	rows := mapped(producers, func(p admin.Producer) []any {
		return []any{p.ProducerID, p.ProducerEpoch, p.CoordinatorEpoch, p.LastSequence, p.LastTimestamp,
			numberOr(p.CurrentTxnStartOffset, "None")}
	})
	s.tabTable("ProducerId ProducerEpoch LatestCoordinatorEpoch LastSequence LastTimestamp CurrentTransactionStartOffset", rows)
	return nil
}

func abortTransaction(s *session) error {
	tp, epoch := partitionOf(s.value("topic"), s.integer("partition")), s.integer("producer-epoch")
	switch marker := s.among("producer-id", "producer-epoch", "coordinator-epoch"); {
	case s.has("start-offset") && len(marker) == 0:
		_, err := s.admin.AbortTransaction(s.deadline(), tp, s.long("start-offset"))
		return err
	case s.has("start-offset"), len(marker) < 3:
		return tersef("Name the transaction either with --start-offset, or with --producer-id, --producer-epoch and --coordinator-epoch")
	case epoch < 0 || epoch > math.MaxInt16:
		return tersef("--producer-epoch must be from 0 to %d", math.MaxInt16)
	}
	return s.admin.WriteAbortMarker(s.deadline(), &admin.OpenTransaction{
		Topic: tp.Topic, Partition: tp.Partition,
		ProducerID: s.long("producer-id"), ProducerEpoch: int16(epoch), CoordinatorEpoch: s.integer("coordinator-epoch"),
	})
}

func findHanging(s *session) error {
	switch {
	case !s.has("topic") && !s.has("broker-id"):
		return tersef("The `find-hanging` command requires either --topic or --broker-id to limit the scope of the search")
	case !s.has("topic") && s.has("partition"):
		return tersef("The --partition argument requires --topic to be provided")
	}
	const longest = math.MaxInt64 / int64(time.Minute)
	minutes := min(s.longOr("max-transaction-timeout", 15), longest)
	hanging, err := s.admin.HangingTransactions(s.deadline(), time.Duration(minutes)*time.Minute, s.values("topic")...)
	if err != nil {
		return err
	}
	replicas, err := s.replicasOf(sortedSet(mapped(hanging, func(t admin.OpenTransaction) string { return t.Topic }))...)
	if err != nil {
		return err
	}
	hanging = filter(hanging, func(t admin.OpenTransaction) bool {
		return (!s.has("partition") || t.Partition == s.integer("partition")) &&
			(!s.has("broker-id") || slices.Contains(replicas[partitionOf(t.Topic, t.Partition)], s.integer("broker-id")))
	})
	s.tabTable("Topic Partition ProducerId ProducerEpoch CoordinatorEpoch StartOffset LastTimestamp Duration(min)",
		mapped(hanging, func(t admin.OpenTransaction) []any {
			last := t.LastWrite.Millis()
			return []any{t.Topic, t.Partition, t.ProducerID, t.ProducerEpoch, t.CoordinatorEpoch, t.StartOffset, last,
				int64(time.Since(time.UnixMilli(last)).Minutes())}
		}))
	return nil
}
