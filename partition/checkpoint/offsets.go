package checkpoint

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
)

// ErrDamaged marks a file that violates its format.
var ErrDamaged = errors.New("damaged checkpoint file")

// ReadChecked reads a checkpoint of offsets, and reports whether it has a checksum. Without one, damage may have gone unnoticed.
// An empty file, which Kafka leaves in new directories, holds no offsets; a missing one is an fs.ErrNotExist. Damage is an
// ErrDamaged that names file and line.
func ReadChecked(fsys vfs.FS, path string) (o Offsets, checked bool, err error) {
	text, err := vfs.ReadFile(fsys, path)
	if err != nil {
		return nil, false, err
	}
	o, line, err := parseOffsets(text)
	if err != nil {
		return nil, false, fmt.Errorf("%w %s, line %d: %w", ErrDamaged, path, line, err)
	}
	_, checked = o.Get(checksumEntry)
	if err := o.verify(); err != nil {
		return nil, false, fmt.Errorf("%w %s: %w", ErrDamaged, path, err)
	}
	return o, checked, nil
}

// WriteOffsets replaces a checkpoint of offsets, durably, in the order of the partitions. A topic name that the format
// cannot hold (empty, or with white space; no Kafka topic has one) and a negative number are errors, and nothing is
// written.
func WriteOffsets(fsys vfs.FS, path string, offsets Offsets) error {
	return writeOffsets(fsys, path, offsets, offsets.All())
}

// WriteUnsorted is WriteOffsets with the topics in any order. It is for a file that is written often, because sorting takes longest.
func WriteUnsorted(fsys vfs.FS, path string, offsets Offsets) error {
	return writeOffsets(fsys, path, offsets, offsets.of(maps.Keys(offsets)))
}

var texts = sync.Pool{New: func() any { return new([]byte) }}

func writeOffsets(fsys vfs.FS, path string, offsets Offsets, lines iter.Seq2[model.TopicPartition, int64]) (err error) {
	text := texts.Get().(*[]byte)
	defer texts.Put(text)
	if *text, err = appendOffsets((*text)[:0], offsets, lines); err != nil {
		return fmt.Errorf("checkpoint file %s: %w", path, err)
	}
	return vfs.WriteFileAtomic(fsys, path, *text)
}

func appendOffsets(dst []byte, offsets Offsets, lines iter.Seq2[model.TopicPartition, int64]) ([]byte, error) {
	const usualNumbers = 16 // bytes of a line after the topic
	size, count := 0, 0
	for topic, list := range offsets {
		size += len(list) * (len(topic) + usualNumbers)
		count += len(list)
	}
	dst = append(slices.Grow(dst, size), "0\n"...)
	dst = strconv.AppendInt(dst, int64(count), 10)
	dst = append(dst, '\n')
	for tp, offset := range lines {
		if tp.Topic == "" || strings.ContainsFunc(tp.Topic, unicode.IsSpace) || tp.Partition < 0 || offset < 0 {
			return nil, fmt.Errorf("topic %q partition %d offset %d cannot be written", tp.Topic, tp.Partition, offset)
		}
		dst = append(dst, tp.Topic...)
		dst = append(dst, ' ')
		dst = strconv.AppendInt(dst, int64(tp.Partition), 10)
		dst = append(dst, ' ')
		dst = strconv.AppendInt(dst, offset, 10)
		dst = append(dst, '\n')
	}
	return dst, nil
}

// parseOffsets returns the line that an error is about.
func parseOffsets(text []byte) (o Offsets, line int, err error) {
	o = Offsets{}
	if len(text) == 0 {
		return o, 0, nil
	}
	version, rest, _ := bytes.Cut(text, []byte("\n"))
	if v := bytes.TrimSpace(version); string(v) != "0" {
		return nil, 1, fmt.Errorf("unknown version %q", v)
	}
	if len(rest) == 0 {
		return o, 0, nil
	}
	count, rest, _ := bytes.Cut(rest, []byte("\n"))
	announced, err := strconv.Atoi(string(bytes.TrimSpace(count)))
	if err != nil || announced < 0 {
		return nil, 2, fmt.Errorf("%q is not a number of entries", bytes.TrimSpace(count))
	}
	n, topic := 0, ""
	for line = 3; len(rest) > 0; line++ {
		var text []byte
		text, rest, _ = bytes.Cut(rest, []byte("\n"))
		tp, offset, ok := parseLine(text, topic)
		if !ok {
			return nil, line, fmt.Errorf("%q is not a topic, a partition and an offset", text)
		}
		if _, twice := o.Get(tp); twice {
			return nil, line, fmt.Errorf("%s appears twice", tp)
		}
		o.Set(tp, offset)
		n, topic = n+1, tp.Topic
	}
	if n != announced {
		return nil, 2, fmt.Errorf("%d entries announced, %d follow", announced, n)
	}
	return o, 0, nil
}

// parseLine parses one entry. It reuses the previous line's topic string if the topic is the same.
func parseLine(text []byte, before string) (tp model.TopicPartition, offset int64, ok bool) {
	n := 0
	for field := range bytes.FieldsSeq(text) {
		var v int64
		var err error
		switch n++; n {
		case 1:
			if tp.Topic = before; string(field) != before {
				tp.Topic = string(field)
			}
		case 2:
			v, err = strconv.ParseInt(string(field), 10, 32)
			tp.Partition = int32(v)
		case 3:
			v, err = strconv.ParseInt(string(field), 10, 64)
			offset = v
		}
		if err != nil || v < 0 {
			return tp, 0, false
		}
	}
	return tp, offset, n == 3
}
