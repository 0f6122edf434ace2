package object

import (
	"errors"
	"fmt"
	"hash/crc32"
	"sort"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/partition/segment"
)

const footerMagic = "KBTO"

// ErrDamaged marks bytes that are not the ones that were uploaded.
var ErrDamaged = errors.New("the object is damaged")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Footer describes the batches of an object. It is immutable.
type Footer struct {
	Partition model.PartitionID
	// ID and End are those of the manifest's entry.
	ID  manifest.ID
	End int64
	// Blocks cover all batches in order. There are none if compaction has removed every batch.
	Blocks []Block
	// Epochs are the leader epochs of the batches.
	Epochs []manifest.Epoch
	// Aborted is sorted by first offset (object.O3).
	Aborted []Aborted
	// SnapshotCRC is the checksum of the producer snapshot.
	SnapshotCRC uint32
	// Lineage is set only by Identify, and only if the object has one.
	Lineage *Lineage
}

// Block is a run of whole batches.
type Block struct {
	// Pos is its position in the object.
	Pos, Bytes int64
	// Base is the base offset of its first batch, and End the offset after its last one.
	Base, End int64
	// MaxTime is the largest timestamp of its batches, or -1.
	MaxTime int64
	CRC     uint32
}

// Aborted is an aborted transaction. It may begin before the object, and its marker, at LastOffset, may lie after it.
type Aborted struct {
	ProducerID, FirstOffset, LastOffset int64
}

// IndexEntries returns the aborted transactions as a log's transaction index has them, without the last stable offsets.
func (f *Footer) IndexEntries() []segment.Aborted {
	list := make([]segment.Aborted, len(f.Aborted))
	for i, a := range f.Aborted {
		list[i] = segment.Aborted{ProducerID: a.ProducerID, FirstOffset: a.FirstOffset, LastOffset: a.LastOffset}
	}
	return list
}

// ParseFooter reads the bytes of an object from entry.DataBytes to entry.SnapshotAt(). Its error is an ErrDamaged,
// unless the format is unknown. The result does not point into content.
func ParseFooter(content []byte, entry *manifest.Object) (*Footer, error) {
	f, err := parseFooter(content, entry)
	if err == nil {
		f.Lineage = nil // Readers cache footers, and it may be large.
	}
	return f, err
}

func parseFooter(content []byte, entry *manifest.Object) (*Footer, error) {
	f := &Footer{}
	crc, err := manifest.Unseal(footerMagic, content, f.layout, ErrDamaged)
	if err != nil {
		return nil, fmt.Errorf("the footer of %s: %w", entry.ID, err)
	}
	if crc != entry.FooterCRC || f.ID != entry.ID || f.End != entry.End {
		return nil, fmt.Errorf("%w: %s has the footer of another object, %s", ErrDamaged, entry.ID, f.ID)
	}
	var pos, end int64
	for i := range f.Blocks {
		b := &f.Blocks[i]
		if b.Bytes <= 0 || b.Bytes > entry.DataBytes-pos || b.Base < end || b.End <= b.Base || b.End > f.End {
			return nil, fmt.Errorf("%w: block %d of %s is out of order", ErrDamaged, i, entry.ID)
		}
		b.Pos = pos
		pos, end = pos+b.Bytes, b.End
	}
	if pos != entry.DataBytes {
		return nil, fmt.Errorf("%w: the blocks of %s have %d bytes of %d", ErrDamaged, entry.ID, pos, entry.DataBytes)
	}
	return f, nil
}

// Find returns the index of the first block that ends above an offset, or len(f.Blocks).
func (f *Footer) Find(offset int64) int {
	return sort.Search(len(f.Blocks), func(i int) bool { return f.Blocks[i].End > offset })
}

// VerifyBlock returns an ErrDamaged unless content is the block with index i.
func (f *Footer) VerifyBlock(i int, content []byte) error {
	b := &f.Blocks[i]
	if int64(len(content)) != b.Bytes || crc32.Checksum(content, castagnoli) != b.CRC {
		return fmt.Errorf("%w: offsets %d to %d in %s have a wrong checksum", ErrDamaged, b.Base, b.End-1, f.ID)
	}
	return nil
}

// VerifySnapshot returns an ErrDamaged unless content is the producer snapshot.
func (f *Footer) VerifySnapshot(content []byte) error {
	if crc32.Checksum(content, castagnoli) != f.SnapshotCRC {
		return fmt.Errorf("%w: the producer snapshot in %s has a wrong checksum", ErrDamaged, f.ID)
	}
	return nil
}

func (f *Footer) nameLayout(c *flex.Codec) {
	c.UUID(&f.Partition.Topic)
	c.Int32(&f.Partition.Partition)
	manifest.IDLayout(c, &f.ID)
}

func (f *Footer) layout(c *flex.Codec) {
	f.nameLayout(c)
	c.Int64(&f.End)
	flex.Array(c, &f.Blocks, func(c *flex.Codec, b *Block) {
		c.Int64(&b.Bytes)
		c.Int64(&b.Base)
		c.Int64(&b.End)
		c.Int64(&b.MaxTime)
		manifest.Uint32(c, &b.CRC)
	})
	flex.Array(c, &f.Epochs, manifest.EpochLayout)
	flex.Array(c, &f.Aborted, func(c *flex.Codec, a *Aborted) {
		c.Int64(&a.ProducerID)
		c.Int64(&a.FirstOffset)
		c.Int64(&a.LastOffset)
	})
	manifest.Uint32(c, &f.SnapshotCRC)
	c.End(flex.Tag{Present: f.Lineage != nil, Layout: f.lineageLayout})
}
