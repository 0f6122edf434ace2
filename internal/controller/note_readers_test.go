package controller

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/reading"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

func TestNotesAboutReadersAreBoundedAndReportsStay(t *testing.T) {
	w := newWorld(t, 1)
	w.create("a", []int32{1})
	id, nowMs := model.PartitionID{Topic: w.v.img.Topic("a").ID}, w.v.now.UnixMilli()
	send := func(host string, count int, n reading.Note) *private.NoteReadersResponse {
		req := &private.NoteReadersRequest{}
		for i := range count {
			n.Key = reading.Key{PartitionID: id, Reader: reading.Client(fmt.Sprint(i), host)}
			req.Notes = append(req.Notes, n)
		}
		return ask[*private.NoteReadersResponse](w, req)
	}
	read, report := reading.Note{Read: reading.Read{Floor: 5, BeganMs: nowMs}}, reading.Note{Miss: reading.Miss{Grade: reading.Skipped, AtMs: nowMs}}
	w.apply(&metadata.FeatureRecord{Name: metadata.FeatureKbrokerVersion, Level: metadata.LevelReaderNotes - 1})
	require.Equal(t, kerr.UnsupportedVersion.Code, send("a", 1, read).ErrorCode)
	w.apply(&metadata.FeatureRecord{Name: metadata.FeatureKbrokerVersion, Level: metadata.LevelReaderNotes})

	require.Empty(t, send("a", maxNotesOfPartition, read).Dropped)
	require.Equal(t, []int32{maxNotesOfPartition}, send("b", maxNotesOfPartition+1, report).Dropped)
	require.Equal(t, []int32{0}, send("c", 1, read).Dropped)
	require.Empty(t, send("b", 1, reading.Note{AcknowledgedMs: nowMs}).Dropped)
	require.Equal(t, []int32{1}, send("c", 2, report).Dropped)
	require.Equal(t, maxNotesOfPartition, w.v.img.ReaderNoteCount())

	w.apply(&metadata.RemoveTopicRecord{ID: id.Topic})
	require.Empty(t, send("d", 1, report).Dropped)
	require.Zero(t, w.v.img.ReaderNoteCount())
}
