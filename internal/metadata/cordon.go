package metadata

import (
	"strconv"
	"strings"
)

// CordonKey is the broker config that lists the log directories which take no new replicas.
const CordonKey = "cordoned.log.dirs"

// Cordoned reports whether the dynamic configuration of a broker cordons all of its log directories (KIP-1066). Only the
// broker knows whether a list of directories, or its own file, does.
func (img *Image) Cordoned(broker int32) bool {
	return strings.TrimSpace(img.Config(ResourceBroker, strconv.Itoa(int(broker)))[CordonKey]) == "*"
}
