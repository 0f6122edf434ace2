package quorum

import (
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/kbroker/kbroker/internal/metadata"
)

// EncodeImage returns an image and its position as a snapshot without members.
func EncodeImage(img *metadata.Image) (data []byte, err error) {
	s := &snapshot{position: position{uint64(img.Offset()), uint64(img.Epoch())}, conf: &pb.ConfState{}, image: img}
	err = encodeSnapshot(s, func(frame []byte) error {
		data = append(data, frame...)
		return nil
	})
	return data, err
}

// DecodeImage reads the result of EncodeImage and checks every byte.
func DecodeImage(data []byte) (*metadata.Image, error) {
	s, err := decodeSnapshot(data)
	if err != nil {
		return nil, err
	}
	return s.image, nil
}
