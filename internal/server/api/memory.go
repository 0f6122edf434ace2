package api

import (
	"bytes"
	"cmp"
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
)

// Memory is the server's account of one request.
type Memory interface {
	// Reserve waits until the request may take n bytes in all, beside its frame. It fails only if the connection has ended.
	Reserve(n int) error
}

// These constants make up the default of socket.response.max.bytes. It grows with a large cluster, whose nodes need that much
// memory anyway, so that all its partitions or all its topics' configs fit into one response.
const (
	defaultResponseBytes      = 160 << 20
	responseBytesPerPartition = 1 << 10
	responseBytesPerTopic     = 8 << 10
	// minResponseBytes is what a lower setting counts as. Requests that are too small to be measured can take that much.
	minResponseBytes = 4 << 20
)

// responseLimit returns the most memory that the response to one request may take (api.A8).
func (s *Service) responseLimit() int {
	if set := s.Cluster.Config().Sockets.ResponseMaxBytes; set > 0 {
		return max(int(set), minResponseBytes)
	}
	img := s.Cluster.Image()
	return max(defaultResponseBytes, img.PartitionCount()*responseBytesPerPartition+img.TopicCount()*responseBytesPerTopic)
}

// checkSize returns the error for a response of n bytes, or nil. It logs the error, because some versions cannot carry it.
func (s *Service) checkSize(r *Request, key int16, n int) error {
	if n <= minResponseBytes {
		return nil
	}
	limit := s.responseLimit()
	if n <= limit {
		return nil
	}
	s.limitedLog.Warn("a request is refused because its response would take too much memory (socket.response.max.bytes)",
		zap.String("api", (&API{Key: key}).Name()), zap.Int("bytes", n), zap.Int("limit", limit),
		zap.Stringer("principal", r.Peer.Principal), zap.String("host", r.Peer.Host))
	return kafkaError(kerr.PolicyViolation,
		"The response would take more than %d bytes of memory. Ask for less at a time, or raise socket.response.max.bytes.", limit)
}

// These constants estimate what a handler needs for a request, before the request is decoded.
const (
	// defaultEntryBytes covers the handler's state for one element of an array, and that element's part of the response.
	defaultEntryBytes = 384
	// controllerEntryBytes does so for a topic, config, ACL, quota or user that the controller decides on. The resulting limit also
	// keeps one request from occupying the controller for long. It lies far above the 10,000 records that Kafka allows a request.
	controllerEntryBytes = 1280
	// textCopies covers the error messages that quote a string, and the encoded response.
	textCopies = 3
	// bodyCopies covers the encoding of a request for the controller or for a coordinator's log.
	bodyCopies = 3
)

// Cost returns an estimate of the memory that serving a request takes beside its frame, as far as the request alone tells.
// An error means that the request is malformed. Only a body that has passed Cost may be decoded.
func (a *API) Cost(version int16, body []byte) (int, error) {
	f, err := protocol.Measure(a.Key, version, body)
	if err != nil {
		return 0, fmt.Errorf("%s version %d: %w", a.Name(), version, err)
	}
	cost := f.DecodedBytes + f.Entries*cmp.Or(a.EntryBytes, defaultEntryBytes) + f.TextBytes*textCopies
	if a.Key != int16(kmsg.Produce) { // records go from the frame to the log
		cost += len(body) * bodyCopies
	}
	return cost, nil
}

// RefuseCost returns the reply to a request that is too expensive to be decoded, and whether it is. r has no Body yet.
func (s *Service) RefuseCost(a *API, r *Request, cost int) (Reply, bool) {
	if a.isPrivate() { // protocol.MaxPrivateBytes bounds it, and a low setting must not stop the quorum
		return Reply{}, false
	}
	err := s.checkSize(r, a.Key, cost)
	if err == nil {
		return Reply{}, false
	}
	return refuseWhole(a.Key, r.Version, err), true
}

// refuseWhole returns a response with nothing but an error. If the version has no field for that, the connection is closed, as
// in Kafka after a request that is too large. An empty response would look like "none".
func refuseWhole(key, version int16, err error) Reply {
	resp := kmsg.ResponseForKey(key)
	if resp == nil || key == int16(kmsg.Metadata) { // clients ignore that error code of Metadata
		return Reply{Close: true}
	}
	resp.SetVersion(version)
	empty, fields := resp.AppendTo(nil), reflect.ValueOf(resp).Elem()
	if code := fields.FieldByName("ErrorCode"); code.IsValid() {
		code.SetInt(int64(protocol.CodeOf(err)))
	}
	if bytes.Equal(empty, resp.AppendTo(nil)) {
		return Reply{Close: true}
	}
	if message := fields.FieldByName("ErrorMessage"); message.Kind() == reflect.Pointer {
		message.Set(reflect.ValueOf(protocol.MessageOf(err)))
	}
	return Reply{Message: resp}
}

// reserve waits until a response of n bytes in all may be built. After an error, every later call fails too.
func (s *Service) reserve(r *Request, n int) error {
	if r.tooLarge == nil {
		r.tooLarge = s.checkSize(r, r.Body.Key(), n)
	}
	if r.tooLarge == nil && r.Memory != nil {
		r.tooLarge = r.Memory.Reserve(n)
	}
	return r.tooLarge
}

// withinLimit builds one entry of a response, unless the response is full. Handlers use it for entries whose size depends on the
// cluster's state: a request can name the same large thing many times. refuse returns the entry for an error.
func withinLimit[T any](s *Service, r *Request, build func() T, refuse func(error) T) T {
	if r.tooLarge != nil {
		return refuse(r.tooLarge)
	}
	entry := build()
	r.responseBytes += sizeOf(&entry).memory
	if err := s.reserve(r, r.Cost+r.responseBytes); err != nil {
		return refuse(err)
	}
	return entry
}

// finish makes a response fit to be encoded (api.A8, api.A9).
func (s *Service) finish(r *Request, resp kmsg.Response) Reply {
	if resp.Key() >= private.FirstKey { // their senders bound them, and their strings may be longer
		return Reply{Message: resp}
	}
	size := sizeOf(resp)
	var err error
	if r.tooLarge == nil || r.responseBytes == 0 { // otherwise the entries that did not fit carry the error
		err = s.reserve(r, size.memory)
	}
	if err != nil {
		return refuseWhole(resp.Key(), r.Version, err)
	}
	if size.overlong {
		truncateStrings(reflect.ValueOf(resp).Elem())
	}
	return Reply{Message: resp, EncodedBytes: size.encoded}
}
