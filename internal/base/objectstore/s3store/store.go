package s3store

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/kbroker/kbroker/internal/base/objectstore"
)

// Get implements objectstore.Store.
func (s *Store) Get(ctx context.Context, key string, r objectstore.Range) (*objectstore.Object, error) {
	if err := objectstore.CheckKey(key); err != nil {
		return nil, err
	}
	if r.Offset < 0 || r.Length < 0 {
		return nil, objectstore.ErrRange
	}
	out, err := s.client.GetObject(ctx, &s3.GetObjectInput{Bucket: &s.bucket, Key: new(s.prefix + key), Range: rangeHeader(r)})
	if statusOf(err) == http.StatusRequestedRangeNotSatisfiable && r.Offset == 0 && r.Length > 0 {
		return s.Get(ctx, key, objectstore.Range{}) // the object is empty
	}
	if err != nil {
		return nil, s.translate(ctx, objectstore.OpGet, key, err)
	}
	size, length, err := checkResponse(out, r)
	if err != nil {
		_ = out.Body.Close()
		return nil, fmt.Errorf("get %s: %w", key, err)
	}
	info := objectstore.Info{
		Key: key, Size: size, Version: objectstore.Version(aws.ToString(out.ETag)), Modified: aws.ToTime(out.LastModified),
	}
	return &objectstore.Object{Info: info, Length: length, ReadCloser: &download{out.Body, ctx, s, key}}, nil
}

func rangeHeader(r objectstore.Range) *string {
	switch {
	case r.Length > 0 && r.Offset+r.Length > 0:
		return new(fmt.Sprintf("bytes=%d-%d", r.Offset, r.Offset+r.Length-1))
	case r.Offset > 0:
		return new(fmt.Sprintf("bytes=%d-", r.Offset))
	}
	return nil
}

// checkResponse returns the size of the object and of the range, and makes sure that the response holds that range.
func checkResponse(out *s3.GetObjectOutput, r objectstore.Range) (size, length int64, err error) {
	size, first := aws.ToInt64(out.ContentLength), int64(0)
	if out.ContentRange != nil { // such as "bytes 100-199/1000"
		span, total, _ := strings.Cut(strings.TrimPrefix(*out.ContentRange, "bytes "), "/")
		from, _, _ := strings.Cut(span, "-")
		// A number that does not parse fails the comparison below.
		size, _ = strconv.ParseInt(total, 10, 64)
		first, _ = strconv.ParseInt(from, 10, 64)
	}
	if length, err = r.Within(size); err != nil {
		return 0, 0, err
	}
	if out.ContentLength == nil || *out.ContentLength != length || first != r.Offset {
		return 0, 0, fmt.Errorf("%w: the server did not answer with the %d bytes at %d", objectstore.ErrUnavailable, length, r.Offset)
	}
	return size, length, nil
}

type download struct {
	io.ReadCloser
	ctx   context.Context
	store *Store
	key   string
}

func (d *download) Read(p []byte) (int, error) {
	n, err := d.ReadCloser.Read(p)
	if err != nil && err != io.EOF { //nolint:errorlint // A wrapped EOF is a broken connection, not the end of the object.
		err = d.store.translate(d.ctx, objectstore.OpGet, d.key, err)
	}
	return n, err
}

// Head implements objectstore.Store. It reads one byte, because the response to a HEAD request has no body that would
// tell a missing object from a missing bucket (s3store.B3).
func (s *Store) Head(ctx context.Context, key string) (objectstore.Info, error) {
	object, err := s.Get(ctx, key, objectstore.Range{Length: 1})
	if err != nil {
		return objectstore.Info{}, err
	}
	defer object.Close()
	_, _ = io.CopyN(io.Discard, object, 2) // reading to the end lets the connection be used again
	return object.Info, nil
}

// List implements objectstore.Store. It leaves out names that kbroker cannot have written, such as the empty objects
// with which consoles imitate directories.
func (s *Store) List(ctx context.Context, q objectstore.Query) (page objectstore.Page, err error) {
	if err := objectstore.CheckPrefix(q.Prefix); err != nil {
		return page, err
	}
	in := &s3.ListObjectsV2Input{Bucket: &s.bucket, Prefix: new(s.prefix + q.Prefix), MaxKeys: new(int32(q.PageSize()))}
	if q.Shallow {
		in.Delimiter = new("/")
	}
	if q.Cursor != "" {
		in.ContinuationToken = &q.Cursor
	}
	out, err := s.client.ListObjectsV2(ctx, in)
	if err != nil {
		return page, s.translate(ctx, objectstore.OpList, q.Prefix, err)
	}
	for _, o := range out.Contents {
		key, ours := strings.CutPrefix(aws.ToString(o.Key), s.prefix)
		if ours && strings.HasPrefix(key, q.Prefix) && objectstore.CheckKey(key) == nil {
			page.Objects = append(page.Objects, objectstore.Info{Key: key, Size: aws.ToInt64(o.Size), Modified: aws.ToTime(o.LastModified)})
		}
	}
	for _, p := range out.CommonPrefixes {
		prefix, ours := strings.CutPrefix(aws.ToString(p.Prefix), s.prefix)
		if ours && len(prefix) > len(q.Prefix) && objectstore.CheckPrefix(prefix) == nil {
			page.Prefixes = append(page.Prefixes, prefix)
		}
	}
	if !aws.ToBool(out.IsTruncated) {
		return page, nil
	}
	if page.Next = aws.ToString(out.NextContinuationToken); page.Next == "" || page.Next == q.Cursor {
		return objectstore.Page{}, fmt.Errorf("list %s: %w: the server does not say where the listing goes on", q.Prefix, objectstore.ErrUnavailable)
	}
	return page, nil
}

// Delete implements objectstore.Store.
func (s *Store) Delete(ctx context.Context, keys []string) error {
	if err := objectstore.CheckKeys(keys); err != nil {
		return err
	}
	for batch := range slices.Chunk(keys, objectstore.MaxPage) {
		if err := s.deleteBatch(ctx, batch); err != nil {
			return err
		}
		objectstore.Progress(ctx)
	}
	return nil
}

func (s *Store) deleteBatch(ctx context.Context, keys []string) error {
	objects := make([]types.ObjectIdentifier, len(keys))
	for i, key := range keys {
		objects[i].Key = new(s.prefix + key)
	}
	// This request requires a checksum. The SDK sends a CRC, and older servers insist on Content-MD5.
	var options []func(*s3.Options)
	if !s.isDirectoryBucket() {
		options = append(options, s3.WithAPIOptions(smithyhttp.AddContentChecksumMiddleware))
	}
	out, err := s.client.DeleteObjects(ctx,
		&s3.DeleteObjectsInput{Bucket: &s.bucket, Delete: &types.Delete{Objects: objects, Quiet: new(true)}}, options...)
	if err != nil {
		return s.translate(ctx, objectstore.OpDelete, keys[0], err)
	}
	for _, e := range out.Errors {
		code := aws.ToString(e.Code)
		said := s.quote(aws.ToString(e.Key) + ": " + code + ": " + aws.ToString(e.Message))
		switch code {
		case "NoSuchKey":
		case "AccessDenied":
			return fmt.Errorf("delete: %w: the credentials need %s on bucket %s (%s)", objectstore.ErrDenied,
				s.permissionFor(objectstore.OpDelete), s.bucket, said)
		default:
			return fmt.Errorf("delete: %w: %s", objectstore.ErrUnavailable, said)
		}
	}
	return nil
}
