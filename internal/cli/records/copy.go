package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/discard"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
	"github.com/kbroker/kbroker/internal/metadata/protection"
)

const (
	timestampTypeKey = "message.timestamp.type"
	logAppendTime    = "LogAppendTime"
	// futureLimitKey limits how far timestamps may lie ahead, by default to defaultFutureLimit.
	futureLimitKey     = "message.timestamp.after.max.ms"
	defaultFutureLimit = time.Hour
)

// retentionKeys are the settings that a new target gets even if the source has them from its broker's defaults.
var retentionKeys = []string{"cleanup.policy", "retention.ms", "retention.bytes", "delete.retention.ms", "min.compaction.lag.ms"}

// topicCopy is one run of the copy command.
type topicCopy struct {
	from, to               *transfer
	targetCluster          func() (*command.Remote, error)
	source, target         string
	read                   rangeFlags
	write                  writeFlags
	appending, repartition bool
	// partitions is the value of --partitions, or 0.
	partitions int
	// keepsLess is set if the target's retention may be shorter than the source's. With the same one, the oldest records of the source
	// are about to be deleted on both sides, which is no reason to stop.
	keepsLess bool
}

// CopyCommand returns kbroker copy.
func CopyCommand(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "copy SOURCE TARGET", Short: "Copy the records of a topic, within a cluster or to another one",
		Args: command.Args(2, 2, "the names of two topics"),
		Long: "Copy the committed records of a topic up to its current end, with their keys, nulls, headers, timestamps, partitions and order.\n" +
			"The records get new offsets. A missing target is created with the source's properties and, without --partitions, its number of\n" +
			"partitions. An existing one is refused if it would delete what the source keeps.\n" +
			"If either topic is compacted, --repartition ends with the newest record of each key, and sorts what exceeds 32 MiB in TMPDIR.\n" +
			"The exit code is 4 if compaction may have passed --until, because the copy then lacks keys.",
		Example: "  kbroker copy orders orders-backup\n  kbroker copy customers customers-2 --partitions 12\n" +
			"  kbroker copy orders orders --profile prod --to-profile staging --offset -1h",
	}
	job := topicCopy{
		from: newTransfer(o, c),
		read: rangeFlags{offset: "earliest", until: "end", isolation: "read_committed"},
	}
	job.from.Complete(c, 2, command.TopicNames)
	job.read.register(c)
	job.write.register(c)
	job.targetCluster = job.from.TargetFlags(c)
	c.Flags().BoolVar(&job.appending, "append", false, "write to a target that already has records")
	c.Flags().BoolVar(&job.repartition, "repartition", false, "choose partitions by key, for a target with another number of them")
	c.Flags().IntVar(&job.partitions, "partitions", 0, "the `number` of partitions of the target; another than the source's implies --repartition")
	c.RunE = func(c *cobra.Command, a []string) error {
		if c.Flags().Changed("partitions") && (job.partitions < 1 || job.partitions > math.MaxInt32) {
			return command.Usagef("--partitions %d: want 1 to %d", job.partitions, math.MaxInt32)
		}
		job.source, job.target = a[0], a[1]
		job.repartition = job.repartition || job.write.partitioner != ""
		return job.run(c.Context())
	}
	return c
}

func (j *topicCopy) run(ctx context.Context) error {
	spec, err := j.read.spec([]string{j.source})
	if err != nil {
		return err
	}
	if _, err := j.write.options(); err != nil { // before the target is created
		return err
	}
	spec.patience = j.from.Timeout
	defer j.from.beginTransfer(ctx, output.IsTerminal(j.from.Err))()
	to, err := j.targetCluster()
	if err != nil {
		return err
	}
	j.to = &transfer{Remote: to, meter: j.from.meter}
	var source admin.Topic
	if err := j.from.Ask(ctx, func(ctx context.Context, a *admin.Client) (err error) {
		source, err = j.describeSource(ctx, a, spec)
		return err
	}); err != nil {
		return err
	}
	j.repartition = j.repartition || j.partitions > 0 && j.partitions != len(source.Partitions)
	if err := j.to.Ask(ctx, func(ctx context.Context, a *admin.Client) error { return j.prepareTarget(ctx, a, source) }); err != nil {
		return err
	}
	table, err := j.planTable(ctx, source)
	if err != nil {
		return err
	}
	return j.to.writeRecords(ctx, &j.write, j.target, func(ctx context.Context, w *topicWriter) error {
		if table != nil {
			return errors.Join(j.copyTable(ctx, spec, table, w), table.Close())
		}
		return j.copyRecords(ctx, spec, w, func(*kgo.Record) error { return nil })
	})
}

// copyRecords writes the range to the target, and shows each record to observe first.
func (j *topicCopy) copyRecords(ctx context.Context, spec *readSpec, w *topicWriter, observe func(*kgo.Record) error) error {
	expiry := newExpiryGuard(ctx, w)
	read, err := j.from.readRecords(ctx, spec, func(records []*kgo.Record) error {
		for _, rec := range records {
			err := context.Cause(ctx)
			if err == nil && j.keepsLess {
				err = expiry.check(rec)
			}
			if err == nil {
				err = observe(rec)
			}
			if err != nil {
				return err
			}
			w.send(j.copyOf(rec))
		}
		return nil
	})
	if err == nil {
		w.incomplete = j.from.compactedPast(ctx, spec, read)
	}
	return err
}

func (j *topicCopy) copyOf(rec *kgo.Record) *kgo.Record {
	out := &kgo.Record{Key: rec.Key, Value: rec.Value, Headers: rec.Headers, Timestamp: rec.Timestamp, Partition: rec.Partition}
	if j.repartition {
		out.Partition = anyPartition
	}
	return out
}

// describeSource returns the source with the configs that a new target gets.
func (j *topicCopy) describeSource(ctx context.Context, a *admin.Client, spec *readSpec) (admin.Topic, error) {
	found, err := admin.MustExist(ctx, a.Kadm, j.source)
	if err == nil {
		err = havePartitions(found, spec.partitions)
	}
	if err != nil {
		return admin.Topic{}, err
	}
	topics, err := a.DescribeTopics(ctx, j.source)
	if err != nil {
		return admin.Topic{}, err
	}
	// The target's cluster may have other defaults, which would delete records that the source keeps.
	effective, err := a.Config(ctx, kmsg.ConfigResourceTypeTopic, j.source, retentionKeys...)
	if err != nil {
		return admin.Topic{}, err
	}
	configs := map[string]string{}
	for _, e := range effective {
		if e.Value != nil {
			configs[e.Name] = *e.Value
		}
	}
	maps.Copy(configs, topics[0].Configs)
	topics[0].Configs = configs
	return topics[0], nil
}

// prepareTarget creates the target, or checks that the existing one can take the records as they are.
func (j *topicCopy) prepareTarget(ctx context.Context, a *admin.Client, source admin.Topic) error {
	topics, err := a.DescribeTopics(ctx, j.target)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return j.createTarget(ctx, a, source)
	}
	if err != nil {
		return err
	}
	if err := a.RefuseIfMirrored(ctx, j.target); err != nil {
		return err
	}
	target := topics[0]
	if target.Topic == source.Topic && target.ID == source.ID {
		if err := j.requireOtherCluster(ctx, a); err != nil {
			return err
		}
	}
	switch {
	case j.partitions > 0 && j.partitions != len(target.Partitions):
		return fmt.Errorf("the target %s exists with %s; leave out --partitions, or name a new topic", j.target,
			output.Plural(len(target.Partitions), "partition"))
	case !j.repartition && len(target.Partitions) != len(source.Partitions):
		return fmt.Errorf("the source has %s and the target has %d; --repartition chooses partitions by key",
			output.Plural(len(source.Partitions), "partition"), len(target.Partitions))
	case !j.appending && slices.ContainsFunc(target.Partitions, func(p admin.Partition) bool { return p.End > p.Start }):
		return fmt.Errorf("the target %s is not empty; --append adds to it", j.target)
	case !j.appending && slices.ContainsFunc(target.Partitions, func(p admin.Partition) bool { return p.End < 0 }):
		return fmt.Errorf("the target %s may not be empty, for a leader does not answer; try again, or give --append", j.target)
	}
	return j.compareRetention(ctx, a, source.Configs)
}

// compareRetention refuses a target in which a table would expire. A retention that is only shorter is judged record by record.
func (j *topicCopy) compareRetention(ctx context.Context, a *admin.Client, ofSource map[string]string) error {
	entries, err := a.Config(ctx, kmsg.ConfigResourceTypeTopic, j.target, append([]string{timestampTypeKey}, retentionKeys...)...)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		j.keepsLess = true // The guard then assumes the usual retention.
		return nil
	}
	if err != nil {
		return err
	}
	ofTarget := admin.ConfigValues(entries)
	if !j.write.allowExpiry && discard.LossOf(discard.PolicyKey, ofSource, ofTarget) == discard.ByRetention {
		return fmt.Errorf("the copy would expire, because %s keeps each key for good and %s has %s; run "+
			"'kbroker topic alter %[2]s -c cleanup.policy=compact', or give --allow-expiry",
			j.source, j.target, discard.Describe(discard.PolicyKey, ofTarget))
	}
	j.keepsLess = retentionOf(ofTarget) < retentionOf(ofSource)
	if ofTarget[timestampTypeKey] == logAppendTime {
		j.to.Warnf("the records lose their times, because %s has %s=%s", j.target, timestampTypeKey, logAppendTime)
	}
	return nil
}

// requireOtherCluster tells a topic from its restored copy, which has the same topic id.
func (j *topicCopy) requireOtherCluster(ctx context.Context, target *admin.Client) error {
	to, err := target.Kadm.Metadata(ctx, j.target)
	if err != nil {
		return err
	}
	return j.from.Ask(ctx, func(ctx context.Context, source *admin.Client) error {
		from, err := source.Kadm.Metadata(ctx, j.source)
		if err == nil && sameCluster(from, to, j.source) {
			return command.Usagef("source and target are the same topic; --to-profile or --to-bootstrap names another cluster")
		}
		return err
	})
}

// sameCluster compares two answers about a topic. A restored cluster may have the id of its original, but it has other addresses and
// has raised the leader epochs. Addresses alone prove nothing, because each listener has its own.
func sameCluster(a, b kadm.Metadata, topic string) bool {
	sharedAddress := slices.ContainsFunc(a.Brokers, func(x kadm.BrokerDetail) bool {
		return slices.ContainsFunc(b.Brokers, func(y kadm.BrokerDetail) bool { return x.Host == y.Host && x.Port == y.Port })
	})
	sameEpochs := maps.EqualFunc(a.Topics[topic].Partitions, b.Topics[topic].Partitions, func(x, y kadm.PartitionDetail) bool {
		return x.LeaderEpoch == y.LeaderEpoch
	})
	return a.Cluster == b.Cluster && (sharedAddress || sameEpochs)
}

// createCommand names the settings without which the target could refuse or delete the copied records.
func createCommand(topic string, spec admin.NewTopic) string {
	line := fmt.Sprintf("kbroker topic create %s --partitions %d", topic, spec.Partitions)
	for _, key := range append(slices.Clone(retentionKeys), "max.message.bytes", futureLimitKey) {
		if value := spec.Configs[key]; value != nil {
			line += fmt.Sprintf(" --config %s=%s", key, strings.ReplaceAll(*value, " ", ""))
		}
	}
	return line
}

// createTarget leaves out the settings about replicas, which depend on the cluster, and those that would replace or refuse
// the records' timestamps. Nor is the target protected, because an interrupted copy has to be deleted.
func (j *topicCopy) createTarget(ctx context.Context, a *admin.Client, source admin.Topic) error {
	configs := map[string]*string{timestampTypeKey: new("CreateTime")}
	for key, value := range source.Configs {
		ms, _ := strconv.ParseInt(value, 10, 64)
		admitsMore := key == futureLimitKey && ms > defaultFutureLimit.Milliseconds()
		if !strings.HasSuffix(key, ".replicas") && !strings.HasPrefix(key, "message.timestamp.") || admitsMore {
			configs[key] = &value
		}
	}
	delete(configs, protection.Key)
	spec := admin.NewTopic{Partitions: int32(cmp.Or(j.partitions, len(source.Partitions))), ReplicationFactor: -1, Configs: configs}
	created, err := a.CreateTopics(ctx, spec, j.target)
	if err == nil && len(created) == 0 {
		err = errors.New("the answer does not name the topic")
	}
	if err != nil {
		return fmt.Errorf("%w; create the target in its cluster, with the source's retention: %s", err, createCommand(j.target, spec))
	}
	// Brokers learn of the topic one by one, and the producer must see its max.message.bytes.
	for {
		if _, err := a.Config(ctx, kmsg.ConfigResourceTypeTopic, j.target); !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return output.Say(j.to.Err, "created topic %s with %s and replication factor %d", j.target,
				output.Plural(int(spec.Partitions), "partition"), created[0].Replicas)
		}
		if err := admin.Sleep(ctx, watchdogPeriod); err != nil {
			return err
		}
	}
}
