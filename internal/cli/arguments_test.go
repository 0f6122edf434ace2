package cli

import (
	"encoding/json"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/balancer"
)

func TestPlanFilesInEveryEncoding(t *testing.T) {
	want := []balancer.Move{{Topic: "a.b", Partition: 1, To: []int32{2, 3}}}
	kafka := `{"version":1,"partitions":[{"topic":"a.b","partition":1,"replicas":[2,3],"log_dirs":["any","any"]}]}` + "\r\n"
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(kafka)
	require.NoError(t, err)
	own, err := json.Marshal(planFile{Proposal: admin.Proposal{Moves: want}})
	require.NoError(t, err)
	for _, text := range []string{kafka, "\ufeff" + kafka, wide, string(own)} {
		got, err := readAssignments([]string{"-"}, strings.NewReader(text))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for text, message := range map[string]string{
		"": "want one JSON object", kafka + kafka: "want one JSON object", "[]": "unexpected array",
		strings.Replace(kafka, `"partition":1,`, "", 1): "entry 1 lacks", strings.Replace(kafka, "any", "/d", 1): "logdir move",
	} {
		_, err := decodePlan(strings.NewReader(text))
		require.ErrorContains(t, err, message)
	}
}

func TestWrongUsageOfClusterCommands(t *testing.T) {
	s := shellFor(t, fake(t))
	for line, message := range map[string]string{
		"balance --throttle 50":            "such as 50MiB",
		"balance --throttle 9EiB":          "such as 50MiB",
		"balance --max-moves abc":          `--max-moves "abc": want a whole number`,
		"health --wait 5":                  "want a time with its unit",
		"broker drain three":               `"three" is no broker id`,
		"leader elect --unclean":           "can lose records",
		"reassign start t-0=1":             "want a plan file, or an assignment",
		"reassign start t:0=":              `"" is no broker id`,
		"reassign cancel":                  "want either topics or --all",
		"topic delete-records t":           "want one of",
		"topic delete-records t: --all":    `"" is no partition`,
		"transaction abort id --topic t":   "want either",
		"transaction list --state running": "want one of Empty",
	} {
		r := s.run(strings.Fields(line)...)
		require.Equal(t, ExitUsage, r.code, line)
		require.Contains(t, r.err, message, line)
	}
}

func TestUnresolvableAdvertisedHostIsNamed(t *testing.T) {
	err := explain(&net.OpError{Op: "dial", Err: &net.DNSError{Name: "kafka.invalid", Err: "no such host"}})
	require.ErrorContains(t, err, "connect to kafka.invalid, which this machine cannot resolve")
}

func TestConfigKeysAreCompleted(t *testing.T) {
	complete, _ := Options{}.configAlter().GetFlagCompletionFunc("set")
	keys, _ := complete(nil, []string{"topic", "t"}, "")
	require.Contains(t, keys, "retention.ms=")
	keys, _ = complete(nil, []string{"broker", "1"}, "")
	require.Contains(t, keys, "balancer.enable=")
	require.NotContains(t, keys, "node.id=")
}

func TestExistingLocalClusterGrowsOrRefuses(t *testing.T) {
	for _, secure := range []bool{false, true} {
		l, settings := localCluster{dir: t.TempDir()}, [][2]string{{"num.partitions", "7"}}
		require.NoError(t, l.create(2, 29092, secure, settings))
		require.NoError(t, l.adapt(2, 29092, settings), "the same command can be repeated")
		require.ErrorContains(t, l.adapt(0, 9092, nil), "--port applies only to a new one")
		require.ErrorContains(t, l.adapt(1, 0, nil), "can only grow")
		require.ErrorContains(t, l.adapt(0, 0, [][2]string{{"num.partitions", "8"}}), "--set num.partitions")
		require.NoError(t, l.adapt(4, 0, nil))
		cfg, _, err := config.Load(config.Options{File: filepath.Join(l.dir, "4", propertiesFile)})
		require.NoError(t, err)
		require.EqualValues(t, 4, cfg.Node.ID)
		require.False(t, cfg.Node.Controller)
		require.Equal(t, []string{filepath.Join(l.dir, "4", dataDir)}, cfg.Node.LogDirs)
	}
}
