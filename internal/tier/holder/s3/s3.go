// Package s3 lets package holder open s3:// stores. A program imports it for that side effect. Programs that embed a
// broker and leave it out are spared the AWS SDK.
package s3

import (
	"context"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/s3store"
	"github.com/kbroker/kbroker/internal/tier/holder"
)

func init() { holder.Register("s3", open) }

func open(ctx context.Context, c *config.Config, u config.StoreURL) (objectstore.Store, error) {
	t := &c.Tier
	o := s3store.Options{
		Bucket: u.Bucket, Prefix: u.Path, Region: t.S3Region, Endpoint: t.S3Endpoint,
		PathStyle: t.S3Addressing == "path" || t.S3Addressing == "auto" && t.S3Endpoint != "",
	}
	o.AccessKeyID, o.SecretAccessKey = c.S3Keys()
	store, err := s3store.New(ctx, o)
	if err != nil {
		return nil, err
	}
	return store, nil
}
