package netcause

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCausesOfFailedRequests(t *testing.T) {
	dial := func(err error) error {
		return &net.OpError{Op: "dial", Addr: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 9092}, Err: err}
	}
	for want, err := range map[string]error{
		"the host name kafka3 cannot be resolved":                dial(&net.DNSError{Name: "kafka3"}),
		"the connection to 192.0.2.1:9092 was refused":           dial(os.NewSyscallError("connect", syscall.ECONNREFUSED)),
		"there is no route for the connection to 192.0.2.1:9092": dial(syscall.EHOSTUNREACH),
		"the request timed out":                                  dial(os.ErrDeadlineExceeded),
		"the connection was closed before the answer":            io.EOF,
		"ask: bad certificate":                                   errors.New("bad certificate"),
	} {
		require.Equal(t, want, Of(fmt.Errorf("ask: %w", err)))
	}
}
