package handover

import (
	"fmt"
	"strings"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/protocol/private"
)

// Approved reports whether an operator has allowed the handover.
func Approved(img *metadata.Image) bool {
	approved, _ := config.ParseBool(img.Config(metadata.ResourceBroker, "")[private.HandoverApproval])
	return approved
}

// Obstacle names the brokers that could not follow kbroker's controllers, and the remedy. It is empty if there are none.
func Obstacle(img *metadata.Image) string {
	var ids []string
	for b := range img.Brokers() {
		if img.IsKafkaBroker(b.ID) {
			ids = append(ids, fmt.Sprint(b.ID))
		}
	}
	if len(ids) == 0 {
		return ""
	}
	return "Apache Kafka is still registered as broker " + strings.Join(ids, ", ") +
		": start kbroker in its place, or run 'kbroker broker remove ID --force' for a broker that is down. " +
		"It can return later with kbroker on the same directories"
}

// objection returns why a log does not allow the handover, or an empty string.
func objection(s *kraft.State) string {
	if !Approved(s.Image()) {
		return "the handover of the controllers is not approved: start Apache Kafka's controller again and run 'kbroker takeover controllers', " +
			"or run 'kbroker takeover import' for a stopped cluster"
	}
	if err := kraft.Refuse(kraft.Obstacles(s.Facts())); err != nil {
		return err.Error()
	}
	return Obstacle(s.Image())
}
