package tier

import (
	"context"
	"fmt"

	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

// setAsideBytes is the size at which a piece of an object that is set aside ends.
const setAsideBytes = 16 << 20

// setAside copies the batches of an object into files that kafka-dump-log reads.
func (p *Partition) setAside(ctx context.Context, o *manifest.Object) error {
	footer, err := bucket.ReadFooter(ctx, p.m.o.Store, p.id, o)
	for first := 0; err == nil && first < len(footer.Blocks); {
		end := first + 1
		for end < len(footer.Blocks) && footer.Blocks[end].Pos-footer.Blocks[first].Pos < setAsideBytes {
			end++
		}
		var piece []byte
		err = bucket.ReadBlocks(ctx, p.m.o.Store, footer, first, end, func(block []byte) error {
			piece = append(piece, block...)
			return nil
		})
		if err == nil {
			key := fmt.Sprintf("%s%020d.log", o.SetAsidePrefix(p.id), footer.Blocks[first].Base)
			_, err = p.m.o.Store.Put(ctx, key, objectstore.Bytes(piece), objectstore.Condition{})
		}
		first = end
	}
	return err
}
