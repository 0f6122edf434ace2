package tier

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/tiers"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/tierapi"
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/manual"
)

func withQuickBackup(store settings) settings {
	return store.with("remote.log.backup.interval.ms", "100").with("offsets.topic.num.partitions", "1")
}

// uploadAll writes the records, and returns the manifest that has them all.
func (c cluster) uploadAll(ctx context.Context, store objectstore.Store) (m bucket.Stored) {
	configs := maps.Clone(tiered)
	// The disk keeps the records, so that no objects are merged.
	configs["remote.upload.interval.ms"], configs["local.retention.bytes"] = new("1000"), new("-2")
	created, err := c.admin.CreateTopic(ctx, 1, 1, configs, topic)
	require.NoError(c.t, err, created.ErrMessage)
	var batch []*kgo.Record
	for offset := range int64(records) {
		batch = append(batch, kgo.SliceRecord(valueAt(offset)))
	}
	producer := c.DefaultClient(kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(100_000))
	require.NoError(c.t, producer.ProduceSync(ctx, batch...).FirstErr())
	offsets := kadm.Offsets{}
	offsets.AddOffset(topic, 0, records, -1)
	require.NoError(c.t, c.admin.CommitAllOffsets(ctx, "job", offsets))
	await(c.t, func(ctx context.Context) error {
		page, listErr := objectstore.ListAtLeast(ctx, store, objectstore.Query{Prefix: "clusters/"}, objectstore.MaxPage)
		saved := slices.ContainsFunc(page.Objects, func(o objectstore.Info) bool { return path.Base(path.Dir(path.Dir(o.Key))) == "offsets" })
		if m, err = bucket.Load(ctx, store, model.PartitionID{Topic: model.UUID(created.ID)}, nil); err != nil || m.End < records || !saved {
			return errors.Join(err, listErr, errors.New("the backup is incomplete"))
		}
		return nil
	})
	return m
}

func (c cluster) restoreAll(from model.UUID, giveUp bool) (report *tierapi.RestoreReport) {
	await(c.t, func(ctx context.Context) (err error) { // the broker may still be testing its store
		a := tierapi.RestoreArguments{From: from.String(), All: true, GiveUpMissing: giveUp}
		report, err = tiers.Restore(ctx, admin.New(c.DefaultClient()), a, patience, func(_, _ int64) {})
		return err
	})
	return report
}

// runLostObjects rebuilds a manifest after a crash, and then restores without the manifest and one object.
func runLostObjects(t *testing.T, workspace *kafka.Workspace, s settings) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	original, store := startCluster(t, workspace, withQuickBackup(s), 1), s.open(t)
	m, node := original.uploadAll(ctx, store), original.Nodes()[0]
	node.Kill()
	require.NoError(t, store.Delete(ctx, []string{manifest.Key(m.Partition)}))
	require.NoError(t, node.Launch())
	a := admin.New(original.DefaultClient())
	await(t, func(ctx context.Context) error {
		r, err := tiers.Check(ctx, a, tiers.CheckOptions{Topics: []string{topic}, RewriteManifests: true, Verify: true, Timeout: patience})
		if err == nil && (!r.Intact || r.Objects != int64(len(m.Objects))) {
			err = fmt.Errorf("the manifest is not rebuilt: %+v", r)
		}
		return err
	})
	original.readAll(ctx)
	node.Kill()

	hole := m.Objects[2]
	require.NoError(t, store.Delete(ctx, []string{manifest.Key(m.Partition), hole.Key(m.Partition)}))
	c := startCluster(t, workspace, withQuickBackup(s), 1)
	require.Contains(t, fmt.Sprint(c.restoreAll(m.Owner, false).Failures), fmt.Sprintf("lacks the offsets %d to %d", hole.Base, hole.End-1))
	require.Empty(t, c.restoreAll(m.Owner, true).Failures)
	consumer := c.DefaultClient(kgo.ConsumeTopics(topic), kgo.ConsumerGroup("job"), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.DisableAutoCommit())
	for next := int64(0); next < records; { // The job had committed after the lost records were written, so it begins again.
		fetches := consumer.PollFetches(ctx)
		require.NoError(t, fetches.Err(), "at offset %d", next)
		for r := range fetches.RecordsAll() {
			require.True(t, r.Offset == next && slices.Equal(valueAt(next), r.Value), "offset %d instead of %d", r.Offset, next)
			if next++; next == hole.Base {
				next = hole.End
			}
		}
	}
}

// runCopy copies a bucket to files as the manual says, and restores the copy while the original runs.
func runCopy(t *testing.T, workspace *kafka.Workspace, endpoint string) {
	rclone, s, files := program(t, "rclone", "rclone"), inBucket(endpoint, "copied"), t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	original := startCluster(t, workspace, withQuickBackup(s), 1)
	m := original.uploadAll(ctx, s.open(t))
	cmd := kafka.Command(ctx, "sh", "-ec", strings.Join(manual.OpenPart(t, "reference/restore.md").Commands("Copy a live bucket"), "\n"))
	cmd.Env = []string{
		"PATH=" + filepath.Dir(rclone), "HOME=" + t.TempDir(), "BUCKET=:s3:" + bucketName + "/copied", "COPY=" + files, "RCLONE_S3_PROVIDER=Minio",
		"RCLONE_S3_ENDPOINT=" + endpoint, "RCLONE_S3_ACCESS_KEY_ID=" + keyID, "RCLONE_S3_SECRET_ACCESS_KEY=" + secretKey,
	}
	output, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", output)

	c := startCluster(t, workspace, withQuickBackup(settings{urlSetting: "file://" + files}), 1)
	report := c.restoreAll(m.Owner, false)
	require.Empty(t, slices.Concat(report.Warnings, report.Failures))
	require.Equal(t, []tierapi.RestoredGroup{{Name: "job", Offsets: 1}}, report.Groups)
	c.readAll(ctx)
	original.readAll(ctx)
	original.checkAndDescribe()
}
