package remedies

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

	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/internal/healthreport"
)

func TestRemediesForLostAuditLines(t *testing.T) {
	harness.FollowEach(t, map[string]func(*harness.Story){"a slow disk": keepUpWithTheAuditLog})
}

// A burst is a request for so many topics that the lines of one fit into memory, and those of two do not.
func keepUpWithTheAuditLog(s *harness.Story) {
	const code, advice = "audit-log-lines-lost", "use a faster disk or a lower audit.log.level"

	var stalls atomic.Bool
	core := zapcore.NewCore(zapcore.NewJSONEncoder(zapcore.EncoderConfig{}), zapcore.AddSync(io.Discard), zap.InfoLevel)
	s.Logger = zap.New(core, zap.Hooks(func(e zapcore.Entry) error {
		if e.LoggerName == "n4.audit" && stalls.Load() {
			time.Sleep(5 * time.Second)
		}
		return nil
	}))
	burst := &kmsg.MetadataRequest{Version: 9}
	for i := range 20_000 {
		burst.Topics = append(burst.Topics, kmsg.MetadataRequestTopic{Topic: new(fmt.Sprintf("%0240d", i))})
	}
	healthAfterBursts := func(level string, slow bool) healthreport.Report {
		s.Nodes[4].Restart("audit.log.level="+level, "audit.log.client.lines.per.second=0")
		cl := s.Client()
		defer cl.Close()
		stalls.Store(slow)
		ask(s, cl.Broker(4), burst)
		time.Sleep(time.Second)
		ask(s, cl.Broker(4), burst)
		stalls.Store(false)
		time.Sleep(10 * time.Second)
		return s.ExpectHealth(0, "--wait 1m")
	}
	require.NoError(s, healthAfterBursts("all", true).Check(code, advice))
	require.NoError(s, healthAfterBursts("all", false).CheckWithout(code))
	require.NoError(s, healthAfterBursts("denied", true).CheckWithout(code))
}
