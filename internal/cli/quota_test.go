package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

func TestQuotaSetListDelete(t *testing.T) {
	s := shellFor(t, fake(t))
	require.JSONEq(t, `[]`, s.ok("quota", "list", "--json"))
	require.Equal(t, "set producer_byte_rate, request_percentage of user=007 default-client-id\n",
		s.ok("quota", "set", "--user", "007", "--default-client-id", "Producer-Byte-Rate=1e7", "request_percentage= 2.5"))
	require.JSONEq(t, `{"entity": {"client-id": "app"}, "set": {"consumer_byte_rate": 5}}`, s.ok("quota", "set", "--client-id", "app", "consumer_byte_rate=5", "--json"))
	require.Equal(t, `ENTITY                      QUOTA               LIMIT
client-id=app               consumer_byte_rate  5
user=007 default-client-id  producer_byte_rate  10000000
user=007 default-client-id  request_percentage  2.5
`, s.ok("quota", "list"))

	require.Contains(t, s.run("quota", "delete", "--user", "007").err, "user=007 has no such quota")
	s.ok("quota", "delete", "--user", "007", "--default-client-id", "producer_byte_rate")
	require.JSONEq(t, `[{"entity": {"user": "007", "client-id": null}, "quotas": {"request_percentage": 2.5}}]`, s.ok("quota", "list", "--user", "007", "--json"))
	require.Equal(t, "deleted consumer_byte_rate of client-id=app\n", s.ok("quota", "delete", "--client-id", "app"))
}

func TestQuotaUsageErrors(t *testing.T) {
	s := shellFor(t, fake(t))
	for line, want := range map[string]string{
		"set producer_byte_rate=1":              "name an entity",
		"delete":                                "name an entity",
		"set --user a request_percentage=1MB":   "only for bytes",
		"set --user a producer_byte_rate=0":     "quota delete removes",
		"set --default-ip producer_byte_rate=1": "want connection_creation_rate",
		"list --user a --default-user":          "exclude each other",
		"list --user=":                          "--user is empty",
		"list --user a --default-ip":            "cannot also name a user",
	} {
		require.Contains(t, s.run(strings.Fields("quota "+line)...).err, want, line)
	}
}

func TestQuotaSetOnOldBrokerAdvisesUpgrade(t *testing.T) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.AlterClientQuotas), -1)
	s := shellFor(t, fake(t, kfake.MaxVersions(versions)))
	require.Contains(t, s.run("quota", "set", "--user", "a", "producer_byte_rate=1").err, "upgrade every node")
}
