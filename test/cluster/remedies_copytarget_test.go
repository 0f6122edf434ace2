package cluster

import (
	"regexp"
	"testing"
	"time"
)

// The records are older than the default retention, so a target with the broker's defaults would lose them.
func TestRemedyForATargetThatCopyCannotCreate(t *testing.T) {
	followInTurn(t, func(s *story) {
		m := s.terminal()
		s.restartAllWith("default.replication.factor=4", "log.retention.check.interval.ms=1000")
		refusal := m.typeIn([]typedLine{
			{"topic create archive --replication-factor 3 --config retention.ms=-1 --config cleanup.policy=compact,delete --config max.message.bytes=5000000", 0, ""},
			{`produce archive --format json <<< {"key":"k","value":"old","timestamp":"1999-01-01T00:00:00Z"}`, 0, ""},
			{"copy archive copied", 1, "INVALID_REPLICATION_FACTOR"},
		}...)
		create := regexp.MustCompile(`kbroker topic create copied.*`).FindString(refusal)
		m.typeIn(typedLine{create + "… --replication-factor 3", 0, ""}, typedLine{"copy archive copied", 0, ""})
		m.typeIn(typedLine{"config describe topic copied max.message.bytes", 0, "5000000"})
		time.Sleep(time.Minute)
		m.typeIn(typedLine{"key get archive k --format value", 0, "old"}, typedLine{"key get copied k --format value", 0, "old"})
	})
}
