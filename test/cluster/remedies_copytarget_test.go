package cluster

import (
	"regexp"
	"testing"
	"time"
)

// One record is older than the default retention and one lies a day ahead, so a target with the broker's defaults would lack both.
func TestRemedyForATargetThatCopyCannotCreate(t *testing.T) {
	followInTurn(t, func(s *story) {
		const ahead = `produce archive --format json <<< {"key":"ahead","value":"new","timestamp":"2000-01-02T00:00:00Z"}`
		m := s.terminal()
		s.restartAllWith("default.replication.factor=4", "log.retention.check.interval.ms=1000")
		refusal := m.typeIn([]typedLine{
			{"topic create archive --replication-factor 3 --config retention.ms=-1 --config cleanup.policy=compact,delete --config max.message.bytes=5000000", 0, ""},
			{`produce archive --format json <<< {"key":"k","value":"old","timestamp":"1999-01-01T00:00:00Z"}`, 0, ""},
			{ahead, 1, "kbroker topic alter archive --config message.timestamp.after.max.ms=MS"},
			{"topic alter archive --config message.timestamp.after.max.ms=172800000", 0, ""},
			{ahead, 0, ""},
			{"copy archive copied", 1, "INVALID_REPLICATION_FACTOR"},
		}...)
		create := regexp.MustCompile(`kbroker topic create copied.*`).FindString(refusal)
		m.typeIn(typedLine{create + "… --replication-factor 3", 0, ""}, typedLine{"copy archive copied", 0, ""})
		m.typeIn(typedLine{"config describe topic copied max.message.bytes", 0, "5000000"})
		time.Sleep(time.Minute)
		m.typeIn(typedLine{"key get archive k --format value", 0, "old"}, typedLine{"key get copied k --format value", 0, "old"})
		m.typeIn(typedLine{"key get copied ahead --format value", 0, "new"})
	})
}
