package node

import (
	"github.com/kbroker/kbroker/internal/kraft/follow"
	"github.com/kbroker/kbroker/internal/recovery"
)

// OwnFiles names the files beside the partitions in which a broker remembers its controllers. They are wrong after an offline
// takeover in either direction.
func OwnFiles() []string { return []string{controllersFile, follow.ImageFile, recovery.IdentityFile} }
