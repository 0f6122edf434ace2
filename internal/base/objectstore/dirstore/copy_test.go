package dirstore

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/vfs"
)

func TestBucketCopiedToFilesIsAStore(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{"t/0/manifest": {Data: []byte("copied")}, "t/0/object": {Data: []byte("records")}}))
	s := New(vfs.OS{}, dir)
	_, err := s.Head(ctx, "t/0/object")
	require.ErrorContains(t, err, "create the directory .staging")
	require.NoError(t, s.Initialize(ctx))

	_, err = s.Put(ctx, "t/0/manifest", strings.NewReader("new"), objectstore.IfAbsent())
	require.ErrorIs(t, err, objectstore.ErrPrecondition)
	want := "copied"
	for range 3 {
		content, version, err := objectstore.ReadAll(ctx, New(vfs.OS{}, dir), "t/0/manifest", 100)
		require.NoError(t, err)
		require.Equal(t, want, string(content))
		want += "+"
		_, err = s.Put(ctx, "t/0/manifest", strings.NewReader(want), objectstore.IfVersion(version))
		require.NoError(t, err)
		_, err = s.Put(ctx, "t/0/manifest", strings.NewReader("stale"), objectstore.IfVersion(version))
		require.ErrorIs(t, err, objectstore.ErrPrecondition)
	}
	page, err := s.List(ctx, objectstore.Query{})
	require.NoError(t, err)
	require.Len(t, page.Objects, 2)
	require.Equal(t, []int64{9, 7}, []int64{page.Objects[0].Size, page.Objects[1].Size})

	require.NoError(t, s.Delete(ctx, []string{page.Objects[0].Key, page.Objects[1].Key}))
	require.NoDirExists(t, dir+"/t")
}
