package cluster

import (
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

func TestRemediesForLostAuditLines(t *testing.T) {
	followEach(t, map[string]func(*story){"a slow disk": keepUpWithTheAuditLog})
}

// A burst is a request for so many topics that the lines of one fit into memory, and those of two do not.
func keepUpWithTheAuditLog(s *story) {
	const advice = "use a faster disk or a lower audit.log.level"

	var stalls atomic.Bool
	core := zapcore.NewCore(zapcore.NewJSONEncoder(zapcore.EncoderConfig{}), zapcore.AddSync(io.Discard), zap.InfoLevel)
	s.log = zap.New(core, zap.Hooks(func(e zapcore.Entry) error {
		if e.LoggerName == "n4.audit" && stalls.Load() {
			time.Sleep(5 * time.Second)
		}
		return nil
	}))
	burst := &kmsg.MetadataRequest{Version: 9}
	for i := range 20_000 {
		burst.Topics = append(burst.Topics, kmsg.MetadataRequestTopic{Topic: new(fmt.Sprintf("%0240d", i))})
	}
	healthAfterBursts := func(level string, slow bool) string {
		s.nodes[4].restart("audit.log.level="+level, "audit.log.client.lines.per.second=0")
		cl := s.client()
		defer cl.Close()
		stalls.Store(slow)
		s.ask(cl.Broker(4), burst)
		time.Sleep(time.Second)
		s.ask(cl.Broker(4), burst)
		stalls.Store(false)
		time.Sleep(10 * time.Second)
		return s.mustRun("health --wait 1m")
	}
	require.Contains(s, healthAfterBursts("all", true), advice)
	require.NotContains(s, healthAfterBursts("all", false), advice)
	require.NotContains(s, healthAfterBursts("denied", true), advice)
}
