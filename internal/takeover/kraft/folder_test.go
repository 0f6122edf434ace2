package kraft

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
)

// topicLog returns a log that creates one topic at each offset.
func topicLog(from, end int64) (log []byte) {
	for offset := from; offset < end; offset++ {
		log = append(log, EncodeBatch(offset, 1, MaxMetadataVersion, &Topic{fmt.Sprint("t", offset), model.UUID{1, byte(offset)}})...)
	}
	return log
}

func TestReadDir(t *testing.T) {
	s := NewState("cluster")
	apply(t, s, decodeAll(t, topicLog(0, 2))...)
	snapshot, name := Snapshot(s.Image(), SnapshotOptions{}), SnapshotName(Position{EndOffset: 2, Epoch: 1})
	noFooter := snapshot[:len(snapshot)-len(EncodeBatch(0, 0, 0, &SnapshotFooter{}))]
	log, first, third := topicLog(0, 4), SegmentName(0), SegmentName(2)
	flipped := func(at int) []byte { return slices.Concat(log[:at], []byte{^log[at]}, log[at+1:]) }
	type files = map[string][]byte
	for title, c := range map[string]struct {
		files  files
		topics int
		err    string
	}{
		"two segments":             {files: files{first: topicLog(0, 2), third: topicLog(2, 4)}, topics: 4},
		"snapshot inside the log":  {files: files{name: snapshot, first: log, name + ".part": nil}, topics: 4},
		"damage in an old segment": {files: files{name: snapshot, first: {1}, third: topicLog(2, 4)}, topics: 4},
		"bootstrap snapshot":       {files: files{SnapshotName(Position{}): snapshot, first: topicLog(0, 1)}, topics: 1},
		"diverged log":             {files: files{SnapshotName(Position{EndOffset: 2, Epoch: 2}): snapshot, first: log}, topics: 2},
		"torn record":              {files: files{first: log[:len(log)-3]}, topics: 3},
		"torn header":              {files: files{first: log[:len(log)/2+9]}, topics: 2},
		"zeros at the end":         {files: files{first: slices.Concat(log, make([]byte, 512))}, topics: 4},
		"no footer, log is whole":  {files: files{name: noFooter, first: log}, topics: 4},
		"no footer, log is gone":   {files: files{name: noFooter, third: topicLog(2, 4)}, err: name + ": snapshot ends without its footer"},
		"no footer, log is short":  {files: files{name: noFooter, first: topicLog(0, 1)}, err: "without its footer"},
		"damaged record":           {files: files{first: flipped(70)}, err: first + ": the log is damaged at byte 0"},
		"damaged length":           {files: files{first: flipped(9)}, err: "damaged at byte 0"},
		"torn before the end":      {files: files{first: log[:len(log)/2-1], third: topicLog(2, 4)}, err: "damaged"},
		"missing segment":          {files: files{third: topicLog(2, 4)}, err: "offset 2 of epoch 1 does not continue"},
	} {
		fsys := memfs.New()
		for name, data := range c.files {
			require.NoError(t, vfs.WriteFile(fsys, "/"+name, data))
		}
		s, err := ReadDir(fsys, "/", "cluster", math.MaxInt64)
		if c.err != "" {
			require.ErrorContains(t, err, c.err, title)
			continue
		}
		require.NoError(t, err, title)
		require.Equal(t, c.topics, s.Image().TopicCount(), title)
		s, err = ReadDir(fsys, "/", "cluster", 3)
		require.NoError(t, err, title)
		require.Equal(t, min(3, c.topics), s.Image().TopicCount(), title)
	}
}
