package controller

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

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

	require.Empty(t, send("a", reading.MaxNotesOfPartition, read).Dropped)
	require.Equal(t, []int32{reading.MaxNotesOfPartition}, send("b", reading.MaxNotesOfPartition+1, report).Dropped)
	require.Equal(t, []int32{0}, send("c", 1, read).Dropped)
	require.Empty(t, send("b", 1, reading.Note{AcknowledgedMs: nowMs}).Dropped)
	require.Equal(t, []int32{1}, send("c", 2, report).Dropped)
	require.Equal(t, reading.MaxNotesOfPartition, w.v.img.ReaderNoteCount())

	w.apply(&metadata.RemoveTopicRecord{ID: id.Topic})
	require.Empty(t, send("d", 1, report).Dropped)
	require.Zero(t, w.v.img.ReaderNoteCount())
	require.Zero(t, w.v.img.ClientNoteCount())
}

func TestExpiredGroupsDisplaceOnlyEachOther(t *testing.T) {
	for _, size := range []struct{ groups, partitions, limit int }{{1100, 1, reading.MaxNotesOfPartition}, {1000, 104, reading.MaxNotes}} {
		w := newWorld(t, 1)
		w.create("a", slices.Repeat([][]int32{{1}}, size.partitions)...)
		topic, nowMs := w.v.img.Topic("a").ID, w.v.now.UnixMilli()
		key := func(partition int, name, host string) reading.Key {
			return reading.Key{PartitionID: model.PartitionID{Topic: topic, Partition: int32(partition)}, Reader: reading.Reader{Name: name, Host: host}}
		}
		send := func(notes []reading.Note) {
			require.Empty(t, ask[*private.NoteReadersResponse](w, &private.NoteReadersRequest{Notes: notes}).Dropped)
		}
		live := func(name string) []reading.Note {
			return []reading.Note{
				{Key: key(0, name, "host"), Stop: reading.Stop{To: 5, AtMs: nowMs - 1}},
				{Key: key(0, name, ""), AcknowledgedMs: nowMs - 1},
			}
		}
		send(live("before"))
		var expired []reading.Note
		for i := range size.groups * size.partitions {
			expired = append(expired, reading.Note{Key: key(i/size.groups, fmt.Sprint(i%size.groups), ""), Miss: reading.Miss{Grade: reading.Dormant, AtMs: nowMs}})
		}
		for notes := range slices.Chunk(expired, 1000) {
			send(notes)
		}
		send(live("after"))
		for _, n := range append(live("before"), live("after")...) {
			require.Equal(t, n, w.v.img.ReaderNote(n.Key))
		}
		require.Equal(t, 2, w.v.img.ClientNoteCount())
		require.LessOrEqual(t, w.v.img.ReaderNoteCount(), size.limit+2)
	}
}
