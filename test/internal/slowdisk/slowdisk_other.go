//go:build !linux

package slowdisk

import (
	"errors"
	"time"
)

// Mount fails.
func Mount(string, time.Duration) (unmount func() error, err error) {
	return nil, errors.New("a slow disk needs Linux")
}
