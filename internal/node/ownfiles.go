package node

import (
	"github.com/kbroker/kbroker/internal/node/recovery"
	"github.com/kbroker/kbroker/internal/takeover/kraft/follow"
)

// OwnFiles names the files beside the partitions in which a broker remembers its controllers. They are wrong after an offline
// takeover in either direction.
func OwnFiles() []string { return []string{controllersFile, follow.ImageFile, recovery.IdentityFile} }
