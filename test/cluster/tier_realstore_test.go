package cluster

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/dirstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/s3store"
	"github.com/kbroker/kbroker/internal/base/vfs"
)

// With one of these flags, which make tier sets, the buckets are in a real store and clusters without a bucket are skipped.
var (
	storeDirectory = flag.String("store.directory", "", "a directory for the buckets")
	storeS3        = flag.String("store.s3", "", "s3store.Options for the buckets as JSON, with an endpoint and keys")
)

func onRealStore() bool { return *storeDirectory != "" || *storeS3 != "" }

func newBucket() *memstore.Store {
	if onRealStore() {
		return memstore.Over(newRealBucket())
	}
	return memstore.New()
}

// outsideBubble runs work outside the synctest bubble, because signatures need the real date, and an idle connection would stop the
// virtual clock for good. That clock stands still meanwhile, since the channels belong to no bubble.
var outsideBubble = func() func(work func(context.Context) error) error {
	requests, results := make(chan func(context.Context) error), make(chan error)
	go func() {
		for work := range requests {
			results <- work(context.Background())
		}
	}()
	return func(work func(context.Context) error) error {
		requests <- work
		return <-results
	}
}()

// mustOutsideBubble is for the steps of the test itself, which memstore gives no way to fail.
func mustOutsideBubble(work func(context.Context) error) {
	if err := outsideBubble(work); err != nil {
		panic(err)
	}
}

// realBucket is a memstore.Backend whose contents, versions, listings and errors are those of a real store.
type realBucket struct{ store objectstore.Store }

func newRealBucket() (b realBucket) {
	mustOutsideBubble(func(ctx context.Context) (err error) {
		b.store, err = openEmptyStore(ctx)
		return err
	})
	return b
}

func openEmptyStore(ctx context.Context) (objectstore.Store, error) {
	if *storeS3 != "" {
		var o s3store.Options
		if err := json.Unmarshal([]byte(*storeS3), &o); err != nil {
			return nil, err
		}
		if o.Endpoint == "" || o.AccessKeyID == "" { // The SDK would turn to Amazon.
			return nil, errors.New("-store.s3 needs an Endpoint and an AccessKeyID")
		}
		o.Prefix = path.Join(o.Prefix, rand.Text())
		return s3store.New(ctx, o)
	}
	root, err := os.MkdirTemp(*storeDirectory, "")
	if err != nil {
		return nil, err
	}
	store := dirstore.New(vfs.OS{}, root)
	return store, store.Initialize(ctx)
}

func (b realBucket) Put(key string, content []byte, cond objectstore.Condition) (version objectstore.Version, err error) {
	err = outsideBubble(func(ctx context.Context) (err error) {
		version, err = b.store.Put(ctx, key, objectstore.Bytes(content), cond)
		return err
	})
	return version, err
}

func (b realBucket) Get(key string, r objectstore.Range) (info objectstore.Info, content []byte, err error) {
	err = outsideBubble(func(ctx context.Context) error {
		object, err := b.store.Get(ctx, key, r)
		if err != nil {
			return err
		}
		defer object.Close()
		info = object.Info
		content, err = io.ReadAll(object)
		return err
	})
	return info, content, err
}

func (b realBucket) Head(key string) (info objectstore.Info, err error) {
	err = outsideBubble(func(ctx context.Context) (err error) {
		info, err = b.store.Head(ctx, key)
		return err
	})
	return info, err
}

func (b realBucket) List(q objectstore.Query) (page objectstore.Page, err error) {
	err = outsideBubble(func(ctx context.Context) (err error) {
		page, err = b.store.List(ctx, q)
		return err
	})
	return page, err
}

func (b realBucket) Delete(keys []string) error {
	return outsideBubble(func(ctx context.Context) error { return b.store.Delete(ctx, keys) })
}

func (b realBucket) Keys(prefix string) (keys []string) {
	folder, _ := path.Split(prefix)
	mustOutsideBubble(func(ctx context.Context) error {
		return objectstore.Walk(ctx, b.store, objectstore.Query{Prefix: folder}, func(page objectstore.Page) error {
			for _, o := range page.Objects {
				if strings.HasPrefix(o.Key, prefix) {
					keys = append(keys, o.Key)
				}
			}
			return nil
		})
	})
	slices.Sort(keys)
	return keys
}

func (b realBucket) Replace(key string, content []byte) {
	if _, err := b.Put(key, content, objectstore.Condition{}); err != nil {
		panic(err)
	}
}

func (b realBucket) Clone() memstore.Backend {
	clone := newRealBucket()
	for _, key := range b.Keys("") {
		_, content, err := b.Get(key, objectstore.Range{})
		if err != nil {
			panic(err)
		}
		clone.Replace(key, content)
	}
	return clone
}
