package node

import (
	"fmt"
	"strings"

	"github.com/kbroker/kbroker/internal/base/model"
)

// reportDroppedProtections reports settings that would protect a broker of Apache Kafka. In a takeover they stop the start.
func (n *Node) reportDroppedProtections() {
	dropped := n.o.Config.DroppedProtections()
	if len(dropped) == 0 {
		return
	}
	message := fmt.Sprintf("node %d does not apply these protections of Apache Kafka: %s; remove them once nothing "+
		"depends on them", n.o.Config.Node.ID, strings.Join(dropped, ", "))
	n.log.Error(message)
	n.problems.add(func() []model.Problem { return []model.Problem{{Check: "config", Message: message}} })
}
