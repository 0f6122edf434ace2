package kraft

import (
	"cmp"
	"fmt"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/record"
)

// ReadSnapshot returns the state in the snapshot of a position. A snapshot without its footer is ErrMalformed. The offsets in
// errors count from the beginning of the snapshot.
func ReadSnapshot(clusterID string, at Position, data []byte) (*State, error) {
	r := snapshotReader{translator: translator{State: NewState(clusterID)}}
	r.read, r.settled = at, at
	r.builder() // even an empty snapshot gives the image its position
	for b, err := range record.Split(data) {
		if err != nil {
			return nil, fmt.Errorf("snapshot: %w: %w", err, ErrMalformed)
		}
		if err := r.batch(b); err != nil {
			return nil, fmt.Errorf("snapshot: %w", err)
		}
	}
	if !r.ended {
		return nil, fmt.Errorf("snapshot ends without its footer: %w", ErrMalformed)
	}
	if _, err := r.finish(); err != nil {
		return nil, fmt.Errorf("snapshot: %w", err)
	}
	return r.State, nil
}

type snapshotReader struct {
	translator
	offset int64
	ended  bool
}

func (s *snapshotReader) batch(b record.Batch) error {
	records, err := DecodeBatch(b)
	if err != nil {
		return err
	}
	for _, r := range records {
		_, header := r.(*SnapshotHeader)
		_, footer := r.(*SnapshotFooter)
		switch {
		case s.ended || header != (s.offset == 0):
			err = fmt.Errorf("the record is not between one header and one footer: %w", ErrMalformed)
		case header || footer:
			s.ended = footer
		// The data in the snapshot of kafka-storage, at offset 0, count only once the first leader has copied them to the log.
		case b.IsControl() || s.read.EndOffset > 0:
			err = s.translate(r)
		}
		if err != nil {
			return located{r, s.offset}.blame(err)
		}
		s.offset++
	}
	return nil
}

// SnapshotOptions has the parts of a snapshot that are not in an image.
type SnapshotOptions struct {
	// MetadataVersion selects the versions of the records. By default it is the image's.
	MetadataVersion int16
	// Epoch is that of the snapshot's Position.
	Epoch int32
	// Timestamp is in milliseconds since 1970.
	Timestamp int64
	// Voters is empty for a static quorum.
	Voters []Voter
}

// snapshotBatchBytes ends a batch of a snapshot, well below the 8 MiB that Kafka reads at once.
const snapshotBatchBytes = 1 << 20

// Snapshot encodes an image as a snapshot that Apache Kafka loads. Equal arguments give equal bytes.
func Snapshot(img *metadata.Image, o SnapshotOptions) []byte {
	w := batchWriter{epoch: o.Epoch, timestamp: o.Timestamp, metadataVersion: cmp.Or(o.MetadataVersion, img.Feature(metadata.FeatureMetadataVersion))}
	w.add(&SnapshotHeader{LastTimestamp: o.Timestamp})
	if len(o.Voters) > 0 {
		w.add(&KRaftVersion{Level: 1})
		w.add(&Voters{Voters: o.Voters})
	}
	w.flush()
	w.add(&FeatureLevel{metadata.FeatureMetadataVersion, w.metadataVersion}) // Kafka needs it before any other record
	for r := range img.Records() {
		out := FromMetadata(r)
		if f, ok := out.(*FeatureLevel); out == nil || ok && f.Name == metadata.FeatureMetadataVersion || isOfDepartedBroker(img, r) {
			continue
		}
		if w.add(out); w.open.Size() >= snapshotBatchBytes {
			w.flush()
		}
	}
	w.flush()
	w.add(&SnapshotFooter{})
	w.flush()
	return w.out
}
