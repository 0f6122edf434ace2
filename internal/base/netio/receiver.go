package netio

import (
	"errors"
	"io"
)

// ErrNothingYet is returned by TryRead when it would have to wait.
var ErrNothingYet = errors.New("nothing has come in yet")

// Receiver reads from one connection. It is not safe for concurrent use.
type Receiver struct {
	src io.Reader
	raw *rawReceiver // nil if only the portable path is available
}

// NewReceiver returns a receiver on a connection, or on any other source of bytes.
func NewReceiver(src io.Reader) *Receiver { return &Receiver{src: src, raw: newRawReceiver(src)} }

// Read waits for bytes and fills p, which must not be empty, and then next. One system call can thus finish a message and
// start the following one. It returns the total number of bytes, and errors as io.Reader does. Systems without vectored
// reads leave next untouched.
func (r *Receiver) Read(p, next []byte) (int, error) {
	if r.raw == nil {
		return r.src.Read(p)
	}
	return r.raw.read(p, next, true)
}

// Expect promises that the peer is about to send at least n more bytes. It holds until the next Expect. A Read that has to wait is then
// woken for a large part of them, not for every packet. A false promise makes it wait until the connection ends.
func (r *Receiver) Expect(n int) {
	if c, ok := r.src.(*TLSConn); ok {
		c.socket.in.Expect(n - maxRecordBytes) // crypto/tls may hold the beginning of a record
	} else if r.raw != nil {
		r.raw.expect(n)
	}
}

// TryRead is a non-blocking Read. It returns ErrNothingYet if no bytes are ready, and always if the source cannot be
// polled.
func (r *Receiver) TryRead(p, next []byte) (int, error) {
	if c, ok := r.src.(*TLSConn); ok {
		return c.tryRead(p)
	}
	if r.raw == nil {
		return 0, ErrNothingYet
	}
	return r.raw.read(p, next, false)
}
