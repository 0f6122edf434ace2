package ordinary

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin/compaction"
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/rig"
)

const (
	managedTopic = "managed"
	absentGroup  = "search"
	// tombstoneOffset follows that many values in managedTopic.
	tombstoneOffset = 30
)

// editAndBrowse does to a compacted topic what other people's tools do.
func (d *day) editAndBrowse(*kafka.Node) {
	d.CreateTopic(rig.TopicKind{Name: managedTopic, Partitions: 1,
		Configs: rig.Compacted + "max.compaction.lag.ms=500 compaction.coordination.groups=" + absentGroup})
	for key := range tombstoneOffset {
		d.put(managedTopic, fmt.Sprint(key), []byte("v"))
	}
	d.look("rdkafka", kgo.NewOffset().AtStart())
	var offsets kadm.Offsets
	offsets.AddOffset(managedTopic, 0, tombstoneOffset, -1)
	d.Await("a commit", func(ctx context.Context) error { return d.Admin.CommitAllOffsets(ctx, absentGroup, offsets) })
	d.put(managedTopic, "0", nil)
	d.put(managedTopic, "last", []byte("v"))
	d.awaitReaders("a tombstone that only the hold keeps", func(u *compaction.UnreadTombstones) bool {
		return len(u.Readers) == 1 && u.Readers[0].Due.Before(time.Now())
	})
	d.dropHoldByAccident()
	for _, config := range []string{"delete.retention.ms=1000", "max.compaction.lag.ms=500"} {
		d.Alter(managedTopic, config, config)
	}
	d.Await("the removal of the tombstone", func(context.Context) error {
		if d.hasTombstone() {
			return errors.New("it is still there")
		}
		return nil
	})
	d.AwaitCommand("group", "delete-offsets", absentGroup, "--topic", managedTopic) // This ends the report of its miss.
	d.browse()
}

// dropHoldByAccident replaces all configs of the topic, as Terraform and Ansible do.
func (d *day) dropHoldByAccident() {
	d.Await("the edit", func(ctx context.Context) error {
		answers, err := d.Admin.AlterTopicConfigsState(ctx, []kadm.AlterConfig{
			{Name: "cleanup.policy", Value: new("compact")}, {Name: "delete.retention.ms", Value: new("3600000")}}, managedTopic)
		if err != nil {
			return err
		}
		return answers[0].Err
	})
	d.awaitControlRounds(3)
	if !d.hasTombstone() {
		d.Must(rig.Wrongf("the tombstone was removed with the hold"))
	}
}

// browse reads as kcat -o -10 does, as a seek does, and as a web UI with a new client id for each page.
func (d *day) browse() {
	const pages = 5
	d.look("rdkafka", kgo.NewOffset().AtEnd().Relative(-10))
	d.look("console-consumer", kgo.NewOffset().At(7))
	for page := range int64(pages) {
		d.look(fmt.Sprint("ui-", page), kgo.NewOffset().At(tombstoneOffset-5*page))
	}
	settled := time.Now().Add(4 * time.Second) // For three seconds, even a sure miss is shown as a possible one.
	d.afterwards = append(d.afterwards, func() {
		d.awaitReaders("a single notice", func(u *compaction.UnreadTombstones) bool {
			return time.Now().After(settled) && len(u.Clients) == pages+2 && len(u.Advice) == 1 && u.Advice[0].State == compaction.ReaderPossiblyMissed
		})
	})
}

func (d *day) put(topic, key string, value []byte) {
	d.Must(d.Client.ProduceSync(d.Ctx, &kgo.Record{Topic: topic, Key: []byte(key), Value: value}).FirstErr())
}

func (d *day) look(clientID string, from kgo.Offset) { d.firstOffset(managedTopic, clientID, from) }

func (d *day) hasTombstone() bool {
	return d.firstOffset(managedTopic, unreportedClient, kgo.NewOffset().At(tombstoneOffset)) == tombstoneOffset
}

// unreportedClient is a client id whose reads the brokers ignore.
const unreportedClient = "kbroker-cli"

// firstOffset returns the offset of the first record that a new consumer gets from partition 0.
func (d *day) firstOffset(topic, clientID string, from kgo.Offset) (offset int64) {
	d.Await("a read of "+topic, func(ctx context.Context) error {
		cl, err := d.NewClient(kgo.ClientID(clientID), kgo.DisableFetchSessions(), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: from}}))
		if err != nil {
			return err
		}
		defer cl.Close()
		fetches := cl.PollFetches(ctx)
		if fetches.NumRecords() == 0 {
			return cmp.Or(fetches.Err(), errNoAnswer)
		}
		offset = fetches.Records()[0].Offset
		return nil
	})
	return offset
}

func (d *day) awaitReaders(what string, reached func(*compaction.UnreadTombstones) bool) {
	d.Await(what, func(ctx context.Context) error {
		out, err := d.Command(ctx, "compaction", "describe", managedTopic, "--json")
		var found []compaction.Partition
		if err := cmp.Or(err, json.Unmarshal([]byte(out), &found)); err != nil {
			return err
		}
		if len(found) == 0 || found[0].Unread == nil || !reached(found[0].Unread) {
			return errors.New(strings.Join(strings.Fields(out), " "))
		}
		return nil
	})
}
