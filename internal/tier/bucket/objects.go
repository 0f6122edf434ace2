package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/object"
)

// Damaged reports whether an error from reading a live object shows that it is missing or has the wrong content.
func Damaged(err error) bool {
	return errors.Is(err, object.ErrDamaged) || errors.Is(err, objectstore.ErrNotFound) ||
		errors.Is(err, objectstore.ErrRange)
}

// Put writes a new object. It never replaces one, so a name that is used twice by mistake does no harm.
func Put(ctx context.Context, s objectstore.Store, p model.PartitionID, id manifest.ID, body objectstore.Body) error {
	if _, err := s.Put(ctx, id.Key(p), body, objectstore.IfAbsent()); err != nil {
		return fmt.Errorf("write %s: %w", id.Key(p), err)
	}
	return nil
}

// Exists returns an error unless the store has an object with the right size. It downloads nothing.
func Exists(ctx context.Context, s objectstore.Store, p model.PartitionID, o *manifest.Object) error {
	info, err := s.Head(ctx, o.Key(p))
	if err != nil {
		return fmt.Errorf("look up %s: %w", o.Key(p), err)
	}
	if info.Size != o.Size() {
		return fmt.Errorf("%w: %s has %d bytes instead of %d", object.ErrDamaged, o.Key(p), info.Size, o.Size())
	}
	return nil
}

// ReadFooter downloads and verifies the footer of an object.
func ReadFooter(ctx context.Context, s objectstore.Store, p model.PartitionID, o *manifest.Object) (*object.Footer, error) {
	content := make([]byte, o.FooterBytes)
	if err := objectstore.ReadAt(ctx, s, o.Key(p), content, o.DataBytes); err != nil {
		return nil, fmt.Errorf("read the footer of %s: %w", o.Key(p), err)
	}
	return object.ParseFooter(content, o)
}

// ReadTail downloads and verifies the footer and the producer snapshot of an object, with one request.
func ReadTail(ctx context.Context, s objectstore.Store, p model.PartitionID, o *manifest.Object) (*object.Footer, []byte, error) {
	content := make([]byte, o.Size()-o.DataBytes)
	if err := objectstore.ReadAt(ctx, s, o.Key(p), content, o.DataBytes); err != nil {
		return nil, nil, fmt.Errorf("read the footer of %s: %w", o.Key(p), err)
	}
	footer, err := object.ParseFooter(content[:o.FooterBytes], o)
	if err != nil {
		return nil, nil, err
	}
	snapshot := content[o.FooterBytes:]
	return footer, snapshot, footer.VerifySnapshot(snapshot)
}

// blocks holds the buffers of ReadBlocks.
var blocks = sync.Pool{New: func() any { return new([]byte) }}

// ReadBlocks downloads the blocks with indexes from first up to end with one request. It verifies each and passes it to
// visit, which must not keep it.
func ReadBlocks(ctx context.Context, s objectstore.Store, f *object.Footer, first, end int, visit func([]byte) error) error {
	if first >= end {
		return nil
	}
	key, last := f.ID.Key(f.Partition), &f.Blocks[end-1]
	want := objectstore.Range{Offset: f.Blocks[first].Pos, Length: last.Pos + last.Bytes - f.Blocks[first].Pos}
	body, err := s.Get(ctx, key, want)
	if err != nil {
		return fmt.Errorf("read %s: %w", key, err)
	}
	defer body.Close()
	if body.Length != want.Length {
		return fmt.Errorf("%w: %s has only %d bytes", object.ErrDamaged, key, body.Size)
	}
	buffer := blocks.Get().(*[]byte)
	defer blocks.Put(buffer)
	for i := first; i < end; i++ {
		size := int(f.Blocks[i].Bytes)
		*buffer = slices.Grow((*buffer)[:0], size)
		block := (*buffer)[:size]
		if _, err := io.ReadFull(body, block); err != nil {
			return fmt.Errorf("read %s: %w", key, err)
		}
		if err := f.VerifyBlock(i, block); err != nil {
			return err
		}
		if err := visit(block); err != nil {
			return err
		}
	}
	return nil
}

// Verify downloads a whole object and verifies all its checksums, with two requests.
func Verify(ctx context.Context, s objectstore.Store, p model.PartitionID, o *manifest.Object) error {
	footer, _, err := ReadTail(ctx, s, p, o)
	if err != nil {
		return err
	}
	return ReadBlocks(ctx, s, footer, 0, len(footer.Blocks), func([]byte) error { return nil })
}
