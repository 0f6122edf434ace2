package records

import (
	"context"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/placement"
	"github.com/kbroker/kbroker/internal/cli/command"
)

// writeFlags holds the flags with which produce and copy configure the producer.
type writeFlags struct {
	acks, compression, transactionalID string
	transactionTimeout                 time.Duration
	roundRobin, onePartition           bool
	allowExpiry                        bool
	// partitioner is the user's choice. sourceClient is the partitioner of a table that is copied, for a target that shows none.
	partitioner, sourceClient string
}

// choosePartitions reports whether the flags say where keys go, so that nothing has to be looked up.
func (f *writeFlags) choosePartitions() bool {
	return f.roundRobin || f.onePartition || f.partitioner != ""
}

func (f *writeFlags) register(c *cobra.Command) {
	c.Flags().StringVar(&f.acks, "acks", "all", "how many replicas must have a record before it is acknowledged: all, 1 or 0")
	c.Flags().StringVarP(&f.compression, "compression", "z", "none", "the compression `codec`: none, gzip, snappy, lz4 or zstd")
	c.Flags().StringVar(&f.transactionalID, "transactional-id", "",
		"write all records in one transaction with this `id`; an error or Ctrl-C aborts it")
	c.Flags().DurationVar(&f.transactionTimeout, "transaction-timeout", time.Minute, "how long the transaction may take")
	c.Flags().StringVar(&f.partitioner, "partitioner", "",
		"choose partitions by key as this `client` does, wherever the keys are: java, librdkafka or sarama")
	c.Flags().BoolVar(&f.allowExpiry, "allow-expiry", false, "also write the records that the target's retention is about to delete")
	command.OneOf(c, "partitioner", "java", "librdkafka", "sarama")
	command.OneOf(c, "acks", "all", "1", "0")
	command.OneOf(c, "compression", "none", "gzip", "snappy", "lz4", "zstd")
}

// defaultBatch is the default max.message.bytes of older Kafka versions, which is the smaller one.
const defaultBatch = 1000012

// largestBatch returns the topic's max.message.bytes, which also limits batches of many lines. It returns defaultBatch if
// the topic does not exist yet or its configuration is not readable.
func largestBatch(ctx context.Context, cl *kgo.Client, topic string) int32 {
	found, err := admin.New(cl).Config(ctx, kmsg.ConfigResourceTypeTopic, topic, "max.message.bytes")
	if err != nil || len(found) != 1 || found[0].Value == nil {
		return defaultBatch
	}
	n, err := strconv.ParseInt(*found[0].Value, 10, 32)
	if err != nil {
		return defaultBatch
	}
	return int32(min(max(n, 512), maxLine)) // the client takes no smaller batches
}

// options turns the flags into options of the client.
func (f *writeFlags) options() ([]kgo.Opt, error) {
	var opts []kgo.Opt
	switch f.acks {
	case "all", "-1":
		opts = append(opts, kgo.RequiredAcks(kgo.AllISRAcks()))
	case "1":
		opts = append(opts, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	case "0":
		opts = append(opts, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	default:
		return nil, command.Usagef("--acks %q: want all, 1 or 0", f.acks)
	}
	codecs := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}
	codec, ok := codecs[f.compression]
	if !ok {
		return nil, command.Usagef("--compression %q: want none, gzip, snappy, lz4 or zstd", f.compression)
	}
	opts = append(opts, kgo.ProducerBatchCompression(codec))
	switch {
	case f.transactionalID == "":
	case f.acks == "0" || f.acks == "1":
		return nil, command.Usagef("--transactional-id needs --acks all")
	case f.transactionTimeout <= 0:
		return nil, command.Usagef("--transaction-timeout %v: want a time such as 5m", f.transactionTimeout)
	default:
		opts = append(opts, kgo.TransactionalID(f.transactionalID), kgo.TransactionTimeout(f.transactionTimeout))
	}
	byKey, known := placement.Partitioners[f.partitioner]
	if !known && f.partitioner != "" {
		return nil, command.Usagef("--partitioner %q: want java, librdkafka or sarama", f.partitioner)
	}
	if f.roundRobin {
		return append(opts, kgo.RecordPartitioner(kgo.RoundRobinPartitioner())), nil
	}
	return append(opts, kgo.RecordPartitioner(explicitPartitioner{byKey: byKey})), nil
}

// anyPartition in a record leaves the choice to the partitioner.
const anyPartition = -1

// explicitPartitioner keeps the partition that a record names. The others go through the client's default partitioner,
// which hashes keys as Kafka's Java client does unless byKey is set.
type explicitPartitioner struct {
	kgo.TopicBackupPartitioner
	byKey placement.Partitioner
}

func (p explicitPartitioner) ForTopic(topic string) kgo.TopicPartitioner {
	var hasher kgo.PartitionerHasher
	if p.byKey != nil {
		hasher = func(key []byte, partitions int) int { return int(p.byKey(key, partitions)) }
	}
	p.TopicBackupPartitioner = kgo.UniformBytesPartitioner(64<<10, true, true, hasher).ForTopic(topic).(kgo.TopicBackupPartitioner)
	return p
}

func (p explicitPartitioner) RequiresConsistency(rec *kgo.Record) bool {
	return rec.Partition != anyPartition || p.TopicBackupPartitioner.RequiresConsistency(rec)
}

func (p explicitPartitioner) PartitionByBackup(rec *kgo.Record, n int, backlog kgo.TopicBackupIter) int {
	if rec.Partition != anyPartition {
		return int(rec.Partition)
	}
	return p.TopicBackupPartitioner.PartitionByBackup(rec, n, backlog)
}
