//go:build !linux

package dirstore

import "os"

// readCached reads nothing, because only Linux has a read that cannot wait.
func readCached(*os.File, []byte, int64) int { return 0 }
