package authorizer

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kbroker/kbroker/config"
)

func (f *fixture) observe() (*observer.ObservedLogs, *prometheus.Registry) {
	core, logs := observer.New(zap.DebugLevel)
	metrics := prometheus.NewRegistry()
	f.o.Audit = NewAudit(zap.New(core), metrics)
	return logs, metrics
}

func TestAuditLines(t *testing.T) {
	f := newFixture(t, config.Authorization{SuperUsers: "User:admin"}, "DENY User:eve * ALL PREFIXED t")
	logs, _ := f.observe()
	quiet := writeTo("t1")
	quiet.Quiet = true
	f.Allowed(user("bob", "127.0.0.1"), quiet)
	f.Allowed(user("bob", "127.0.0.1"), writeTo("t1"))
	f.Allowed(user("eve", "::1"), writeTo("t1"))
	f.Allowed(user("admin", "::1"), writeTo("t1"))
	f.Allowed(user("two\nlines", "::1"), writeTo(strings.Repeat("x", 30_000)))
	lines := logs.All()
	require.Len(t, lines, 4)
	require.Equal(t, zap.InfoLevel, lines[0].Level)
	require.Equal(t, "Principal = User:bob is Denied operation = WRITE from host = 127.0.0.1 on resource = Topic:LITERAL:t1 "+
		"for request = Produce with resourceRefCount = 1 based on rule DefaultDeny", lines[0].Message)
	require.Regexp(t, `host = 0:0:0:0:0:0:0:1 .* rule MatchingAcl\(acl=StandardAcl\[resourceType=TOPIC, resourceName=t, patternType=PREFIXED`, lines[1].Message)
	require.Equal(t, zap.DebugLevel, lines[2].Level)
	require.Regexp(t, "is Allowed .* rule SuperUser", lines[2].Message)
	require.NotContains(t, lines[3].Message, "\n", "authorizer.Z5")
	require.Less(t, len(lines[3].Message), 1000, "authorizer.Z5")
}

func TestAuditLogIsRateLimitedPerPrincipal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, config.Authorization{})
		logs, metrics := f.observe()
		for range 2 {
			for i := range 500 {
				f.Allowed(user("bob", "::1"), writeTo(fmt.Sprint(i)))
			}
			f.Allowed(user("alice", "::1"), writeTo("t"))
			time.Sleep(time.Second)
		}
		require.Equal(t, lineBurst+linesPerSecond, logs.FilterMessageSnippet("bob").Len(), "authorizer.Z5")
		require.Equal(t, 2, logs.FilterMessageSnippet("alice").Len())
		families, err := metrics.Gather()
		require.NoError(t, err)
		denied, dropped := families[0].GetMetric()[0], families[1].GetMetric()[0]
		require.EqualValues(t, 1002, denied.GetCounter().GetValue())
		require.EqualValues(t, 1002-logs.Len(), dropped.GetCounter().GetValue())
	})
}
