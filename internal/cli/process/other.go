//go:build !unix

package process

import (
	"os"
	"syscall"
)

// Terminate is the only signal that all systems have.
var Terminate = os.Kill

func detached() *syscall.SysProcAttr { return nil }
