// Package s3 lets package holder open s3:// stores. A program imports it for that side effect. Programs that embed a
// broker and leave it out are spared the AWS SDK.
package s3

import (
	"context"
	"path"
	"strings"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/s3store"
	"github.com/kbroker/kbroker/internal/tier/holder"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

func init() { holder.Register("s3", open) }

func open(ctx context.Context, c *config.Config, u config.StoreURL) (objectstore.Store, error) {
	t := &c.Tier
	o := s3store.Options{
		Bucket: u.Bucket, Prefix: u.Path, Region: t.S3Region, Endpoint: t.S3Endpoint,
		PathStyle: t.S3Addressing == "path" || t.S3Addressing == "auto" && t.S3Endpoint != "",
		CAFile:    t.S3CAFile, Checksum: s3store.Checksum(t.S3Checksum), KMSKey: t.S3KMSKey, ClassOf: classOf(t.S3StorageClass),
	}
	o.AccessKeyID, o.SecretAccessKey = c.S3Keys()
	store, err := s3store.New(ctx, o)
	if err != nil {
		return nil, err
	}
	return store, nil
}

// classOf gives a class to the objects with records. The others are small and soon replaced, and the cheaper classes charge for
// a minimum size and time. A broker's test object has the class too, so that a wrong one shows at the start.
func classOf(class string) func(key string) string {
	return func(key string) string {
		id, named := manifest.ParseID(path.Base(key))
		if named && !id.Page || strings.HasPrefix(key, holder.GuardPrefix) {
			return class
		}
		return ""
	}
}
