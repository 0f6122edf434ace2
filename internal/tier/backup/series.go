package backup

import (
	"context"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/tier/holder"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

const (
	magic = "KBTB"
	// keptCopies is the number of copies that a series of metadata keeps.
	keptCopies = 5
	// A series of offsets keeps the last historyCopies multiples of each power of two up to 1<<historyLevels. That is at most 60
	// copies, which reach back 40 days at one a minute. A restore goes back at most a third further than it has to.
	historyCopies, historyLevels = 8, 13
	// maxCopyBytes is far above a million topics, or ten million offsets in one partition of a coordinator.
	maxCopyBytes = 1 << 30
)

var errDamaged = errors.New("it is damaged")

// Prefix returns what the keys of a cluster's backup begin with.
func Prefix(owner model.UUID) string { return holder.ClusterPrefix(owner) + "backup/" }

// MetadataPrefix names the series of a cluster's metadata.
func MetadataPrefix(owner model.UUID) string { return Prefix(owner) + "metadata/" }

// OffsetsPrefix is followed by the number of a coordinator's partition and a slash, which names a series.
func OffsetsPrefix(owner model.UUID, share bool) string {
	if share {
		return Prefix(owner) + "share-offsets/"
	}
	return Prefix(owner) + "offsets/"
}

// Copy is one object of a series.
type Copy struct {
	// Written is in Unix milliseconds.
	Written   int64
	ClusterID string
	// MetadataOffset is how far the writer had read that cluster's metadata log.
	MetadataOffset int64
	Content        []byte
	// Ends is nil in a copy of metadata, and in one of release 0.3.0.
	Ends *Ends
}

func (v *Copy) layout(c *flex.Codec) {
	c.Int64(&v.Written)
	c.String(&v.ClusterID)
	c.Int64(&v.MetadataOffset)
	c.Bytes(&v.Content)
	c.End(flex.Tag{Present: v.Ends != nil, Layout: v.endsLayout}, flex.Tag{Present: v.Ends != nil && len(v.Ends.Others) > 0, Layout: v.othersLayout})
}

// Series is the numbered copies below one prefix. It is not safe for concurrent use.
type Series struct {
	// Newest is the newest intact copy. Its Content is empty if there is none.
	Newest Copy
	// Damaged has an error for each copy after it.
	Damaged []error

	store   objectstore.Store
	prefix  string
	numbers []int64 // ascending
	// history is set if older copies are thinned out instead of deleted.
	history bool
}

// Open lists a series and reads its newest intact copy.
func Open(ctx context.Context, store objectstore.Store, prefix string) (*Series, error) {
	s := &Series{store: store, prefix: prefix}
	err := objectstore.Walk(ctx, store, objectstore.Query{Prefix: prefix}, func(page objectstore.Page) error {
		for _, o := range page.Objects {
			if n, err := strconv.ParseInt(strings.TrimPrefix(o.Key, prefix), 10, 64); err == nil && n > 0 && s.key(n) == o.Key {
				s.numbers = append(s.numbers, n)
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", prefix, err)
	}
	lists.Sort(s.numbers) // Some stores list in no order.
	for _, n := range slices.Backward(s.numbers) {
		if s.Newest, err = s.read(ctx, n); err == nil {
			break
		}
		if !errors.Is(err, errDamaged) {
			return nil, err // backup.BK5
		}
		s.Damaged = append(s.Damaged, err)
	}
	return s, nil
}

func (s *Series) read(ctx context.Context, number int64) (found Copy, err error) {
	content, _, err := objectstore.ReadAll(ctx, s.store, s.key(number), maxCopyBytes)
	if err == nil {
		_, err = manifest.Unseal(magic, content, found.layout, errDamaged)
	}
	if err != nil {
		return Copy{}, fmt.Errorf("the backup %s cannot be read: %w", s.key(number), err)
	}
	return found, nil
}

// Find returns the newest intact copy that is accepted, or the zero value.
func (s *Series) Find(ctx context.Context, accept func(Copy) bool) (Copy, error) {
	if accept(s.Newest) {
		return s.Newest, nil
	}
	for _, n := range slices.Backward(s.numbers[:max(0, len(s.numbers)-len(s.Damaged)-1)]) {
		switch found, err := s.read(ctx, n); {
		case errors.Is(err, errDamaged), errors.Is(err, objectstore.ErrNotFound): // A cluster that still runs thins them out.
		case err != nil || accept(found):
			return found, err
		}
	}
	return Copy{}, nil
}

func (s *Series) key(number int64) string { return fmt.Sprintf("%s%020d", s.prefix, number) }

// Append writes the next copy and deletes the oldest. After an error the series must be opened again, because another
// writer or a request whose response was lost may have taken the number.
func (s *Series) Append(ctx context.Context, next Copy) error {
	number := int64(1)
	if n := len(s.numbers); n > 0 {
		number += s.numbers[n-1]
	}
	next.Written = time.Now().UnixMilli()
	content, _ := manifest.Seal(magic, next.layout)
	if len(content) > maxCopyBytes {
		return fmt.Errorf("%s would have %d bytes, and a restore reads at most %d", s.key(number), len(content), maxCopyBytes)
	}
	if _, err := s.store.Put(ctx, s.key(number), objectstore.Bytes(content), objectstore.IfAbsent()); err != nil {
		return fmt.Errorf("write %s: %w", s.key(number), err)
	}
	s.Newest, s.Damaged, s.numbers = next, nil, append(s.numbers, number)
	_ = s.prune(ctx, func(n int64) bool { // The backup is complete without it, and the next write tries again.
		if s.history {
			return number-n < historyCopies<<min(historyLevels, bits.TrailingZeros64(uint64(n-1))) // The first copy stays longest.
		}
		return number-n < keptCopies
	})
	return nil
}

// Delete deletes all copies.
func (s *Series) Delete(ctx context.Context) error {
	return s.prune(ctx, func(int64) bool { return false })
}

func (s *Series) prune(ctx context.Context, keep func(number int64) bool) error {
	var keys []string
	var kept []int64
	for _, n := range s.numbers {
		if keep(n) {
			kept = append(kept, n)
		} else {
			keys = append(keys, s.key(n))
		}
	}
	if len(keys) == 0 {
		return nil
	}
	if err := s.store.Delete(ctx, keys); err != nil {
		return fmt.Errorf("delete from %s: %w", s.prefix, err)
	}
	s.numbers = kept
	return nil
}
