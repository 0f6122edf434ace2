//go:build !linux

package netio

import (
	"errors"
	"io"
)

// rawReceiver is not used on this system.
type rawReceiver struct{}

func newRawReceiver(io.Reader) *rawReceiver { return nil }

func (*rawReceiver) read([]byte, []byte, bool) (int, error) { return 0, errors.ErrUnsupported }

func (*rawReceiver) expect(int) {}
