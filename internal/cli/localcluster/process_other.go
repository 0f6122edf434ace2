//go:build !unix

package localcluster

import (
	"os"
	"syscall"
)

// terminate is the only signal that all systems have.
var terminate = os.Kill

func detached() *syscall.SysProcAttr { return nil }
