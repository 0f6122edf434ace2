package tier

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

const (
	s3Setting = "remote.log.storage.s3."
	// kmsKey is the name of MinIO's only key.
	kmsKey = "tier-key"
)

// changingBody sends other bytes than those that its checksum was computed from.
type changingBody struct{ *strings.Reader }

func (b changingBody) Unpaced() objectstore.Body { return bytes.NewReader(make([]byte, b.Size())) }

// testFeatures uses a bucket with Object Lock, a KMS key and a storage class.
func testFeatures(t *testing.T, endpoint string) {
	ctx, owner, bucket := t.Context(), ownerOf(endpoint), new("locked")
	_, err := owner.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: bucket, ObjectLockEnabledForBucket: new(true)})
	require.NoError(t, err)
	_, err = owner.PutObjectLockConfiguration(ctx, &s3.PutObjectLockConfigurationInput{Bucket: bucket, ObjectLockConfiguration: &types.ObjectLockConfiguration{
		ObjectLockEnabled: types.ObjectLockEnabledEnabled,
		Rule:              &types.ObjectLockRule{DefaultRetention: &types.DefaultRetention{Mode: types.ObjectLockRetentionModeCompliance, Days: new(int32(1))}},
	}})
	require.NoError(t, err)
	all := inBucket(endpoint, "").with(urlSetting, "s3://locked").with(s3Setting+"kms.key.id", kmsKey).with(s3Setting+"storage.class", "REDUCED_REDUNDANCY")
	guard := func(s settings) error { return objectstore.Guard(ctx, s.open(t), "guard/a", model.NewUUID().String()) }
	for _, checksum := range []string{"md5", "crc32c"} {
		checked := all.with(s3Setting+"checksum", checksum)
		require.NoError(t, guard(checked), checksum)
		_, err := checked.open(t).Put(ctx, "damaged", changingBody{strings.NewReader("content")}, objectstore.IfAbsent())
		require.ErrorIs(t, err, objectstore.ErrUnavailable, checksum)
	}
	for _, setting := range []string{"kms.key.id", "storage.class"} {
		require.ErrorContains(t, guard(all.with(s3Setting+setting, "misspelled")), s3Setting+setting)
	}
	var p model.PartitionID
	for key, class := range map[string]types.StorageClass{manifest.ID{Claim: 1}.Key(p): "REDUCED_REDUNDANCY", manifest.Key(p): ""} {
		_, err := all.open(t).Put(ctx, key, strings.NewReader("content"), objectstore.IfAbsent())
		require.NoError(t, err)
		head, err := owner.HeadObject(ctx, &s3.HeadObjectInput{Bucket: bucket, Key: &key})
		require.NoError(t, err)
		require.Equal(t, []any{class, types.ServerSideEncryptionAwsKms, types.ObjectLockModeCompliance},
			[]any{head.StorageClass, head.ServerSideEncryption, head.ObjectLockMode})
	}
}

// copyToFiles copies a store as aws s3 sync would, and returns the settings for the copy.
func copyToFiles(t *testing.T, from settings) settings {
	dir, store := t.TempDir(), from.open(t)
	require.NoError(t, objectstore.Walk(t.Context(), store, objectstore.Query{}, func(page objectstore.Page) error {
		for _, o := range page.Objects {
			content, _, err := objectstore.ReadAll(t.Context(), store, o.Key, 1<<30)
			require.NoError(t, err)
			path := filepath.Join(dir, o.Key)
			require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
			require.NoError(t, os.WriteFile(path, content, 0o600))
		}
		return nil
	}))
	return from.with(urlSetting, "file://"+dir)
}
