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
	var kafka, earlier []string
	for b := range img.Brokers() {
		if img.IsKafkaBroker(b.ID) {
			kafka = append(kafka, fmt.Sprint(b.ID))
		} else if img.UnderKRaft() && !b.Supports(metadata.LatestLevel) {
			earlier = append(earlier, fmt.Sprint(b.ID))
		}
	}
	const ifDown = ", or run 'kbroker broker remove ID --force' for a broker that is down. It can return later with kbroker on the same directories"
	switch {
	case len(kafka) > 0:
		return "Apache Kafka is still registered as broker " + strings.Join(kafka, ", ") + ": start kbroker in its place" + ifDown
	case len(earlier) > 0: // On a split node it would also run the controller, and offer a seed below metadata.OldestServedLevel.
		return "an earlier release of kbroker is still registered as broker " + strings.Join(earlier, ", ") + ": upgrade it" + ifDown
	}
	return ""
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
