package clients

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	kgooauth "github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/security/auth/oauth"
	"github.com/kbroker/kbroker/test/internal/harness"
)

const (
	unsignedJAAS  = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required "
	groupLifetime = 20 * time.Second
)

// groupCluster reads groups from unsigned tokens. Its controller is a node of its own, so every change is forwarded. Members of
// staff may do everything with topics, unless they are temps.
type groupCluster struct{ *harness.Cluster }

func groupSettings() []string {
	return harness.SASLSettings(
		"sasl.enabled.mechanisms=PLAIN,OAUTHBEARER", "listener.name.plaintext.sasl.oauthbearer.groups.claim.name=groups",
		"listener.name.plaintext.oauthbearer.sasl.jaas.config="+unsignedJAAS+"unsecuredValidatorPrincipalClaimName=email;",
		"sasl.oauthbearer.fallback.sub.claim.name=sub", "authorizer.class.name="+config.StandardAuthorizer, "super.users=User:admin;User:ANONYMOUS",
		"delegation.token.secret.key=k", "offsets.topic.replication.factor=2", "schema.registry.topic.replication.factor=2",
		harness.WithRegistry, "schema.registry.auth.listener.name=PLAINTEXT")
}

func withGroupCluster(t *testing.T, test func(c groupCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := groupCluster{harness.NewCluster(t, []string{harness.ControllerOnly, harness.BrokerOnly, harness.BrokerOnly}, groupSettings()...)}
		defer c.Close()
		require.NotContains(c, c.createACLs(), "warning")
		test(c)
	})
}

// withGroupsUnderKafka is withGroupCluster during a takeover. handOver completes that.
func withGroupsUnderKafka(t *testing.T, test func(c groupCluster, handOver func())) {
	harness.WithHandover(t, []string{harness.Combined, harness.BrokerOnly}, func(_ *testing.T, kafka *harness.HandoverCluster) {
		c := groupCluster{kafka.Cluster}
		require.Contains(c, c.createACLs(), "match nobody yet")
		test(c, func() {
			c.ExpectCommand(0, "takeover controllers --no-wait"+c.as("admin", "ops"))
			kafka.StopKafka(1)
			c.ExpectCommand(0, "takeover controllers"+c.as("admin", "ops"), "done: every controller runs kbroker")
			time.Sleep(time.Second)
		})
	}, groupSettings()...)
}

// createACLs returns what the commands have printed.
func (c groupCluster) createACLs() string {
	acls := c.file(`acls: [{principal: "Group:staff", topic: "*", operations: [all]}]`)
	return c.ExpectCommand(0, "apply -f "+acls+c.as("admin", "ops")) +
		c.ExpectCommand(0, "acl create --deny-principal Group:temps --topic * --operation all"+c.as("admin", "ops"))
}

func (c groupCluster) file(text string) string {
	path := filepath.Join(c.TempDir(), "file")
	require.NoError(c, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// as returns the flag with which a command logs in. Commas separate the groups.
func (c groupCluster) as(user, groups string) string {
	return " --command-config " + c.file("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.jaas.config="+unsignedJAAS+
		"unsecuredLoginStringClaim_sub="+user+` unsecuredLoginListClaim_groups=",`+groups+`";`)
}

func tokenWith(claims map[string]any) string {
	token, _ := oauth.Unsigned(claims, groupLifetime)(context.Background())
	return token
}

func memberToken(groups ...string) string {
	return tokenWith(map[string]any{"sub": "eve", "groups": groups})
}

func (c groupCluster) ask(token string, req kmsg.Request) (kmsg.Response, error) {
	cl := c.Client(kgo.SASL(kgooauth.Auth{Token: token}.AsMechanism()))
	defer cl.Close()
	return cl.SeedBrokers()[0].Request(c.Context(), req)
}

func TestGroupsDecideOnEveryWayIntoTheCluster(t *testing.T) {
	withGroupCluster(t, func(c groupCluster) {
		staff, temp := c.as("eve", "staff"), c.as("eve", "staff,temps")
		c.ExpectCommand(1, "topic create pay"+temp, "AUTHORIZATION_FAILED")
		c.ExpectCommand(0, "topic create pay"+staff)
		c.ExpectCommand(0, "produce pay"+staff)
		c.ExpectCommand(0, "acl check --topic pay --producer"+staff, "allowed ALLOW Group:staff ALL on topic *")
		c.ExpectCommand(3, "acl check --topic pay --producer"+temp, `User:eve in the groups ["staff", "temps"]`, "denied DENY Group:temps")
		c.ExpectCommand(1, "acl check --topic pay --producer --principal User:bob"+staff, "DESCRIBE on the cluster")

		for id := int32(2); id <= 3; id++ { // One of the two forwards its changes to the other.
			registry := c.Nodes[id].Registry()
			registry.Token = memberToken("staff")
			registry.Register("pay-value", int(id))
			registry.Token = memberToken("staff", "temps")
			registry.Want(403, "POST /subjects/pay-value/versions", harness.SchemaRequest(9))
			registry.Want(403, "GET /subjects/pay-value/versions", "")
		}

		for token, want := range map[string]int16{memberToken("staff"): kerr.DelegationTokenRequestNotAllowed.Code, memberToken(): 0} {
			resp, err := c.ask(token, kmsg.NewPtrCreateDelegationTokenRequest())
			require.NoError(c, err)
			require.Equal(c, want, resp.(*kmsg.CreateDelegationTokenResponse).ErrorCode)
		}

		health := func() string { return c.ExpectCommand(0, "health --json"+c.as("admin", "ops")) }
		require.NotRegexp(c, "unverified-email|group-acls-ignored|group-logins-refused|groups-claim|fallback-name|not-a-pattern", health())
		_, err := c.ask(tokenWith(map[string]any{"email": "eve@example.com", "email_verified": false}), kmsg.NewPtrMetadataRequest())
		require.ErrorIs(c, err, kerr.SaslAuthenticationFailed)
		_, err = c.ask(tokenWith(map[string]any{"email": "eve@example.com", "email_verified": nil}), kmsg.NewPtrMetadataRequest())
		require.NoError(c, err)
		require.Contains(c, health(), "unverified-email")
	})
}

// The partition is idle, so the fetch session has no other reason to authorize it again.
func TestLeavingAGroupEndsAccessOnAnOpenConnection(t *testing.T) {
	withGroupCluster(t, func(c groupCluster) {
		c.ExpectCommand(0, "topic create pay --replication-factor 2"+c.as("eve", "staff"))
		var hasLeft atomic.Bool
		var dials atomic.Int32
		cl := c.Client(kgo.SASL(kgooauth.Oauth(func(context.Context) (kgooauth.Auth, error) {
			if hasLeft.Load() {
				return kgooauth.Auth{Token: memberToken()}, nil
			}
			return kgooauth.Auth{Token: memberToken("staff")}, nil
		})), kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			dials.Add(1)
			return c.Dial(ctx, network, address)
		}), kgo.DisableClientMetrics())
		defer cl.Close()
		topics, err := kadm.NewClient(cl).ListTopics(c.Context(), "pay")
		require.NoError(c, err)
		req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		req.MinBytes, req.MaxWaitMillis, req.SessionEpoch, p.PartitionMaxBytes = 1, 1000, 0, 1000
		req.Topics = []kmsg.FetchRequestTopic{{TopicID: topics["pay"].ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		fetchFor := func(d time.Duration) error {
			for end := time.Now().Add(d); time.Now().Before(end); {
				resp, err := req.RequestWith(c.Context(), cl.Broker(int(topics["pay"].Partitions[0].Leader)))
				require.NoError(c, err)
				require.Zero(c, resp.ErrorCode)
				req.SessionID, req.SessionEpoch, req.Topics = resp.SessionID, req.SessionEpoch+1, nil
				if len(resp.Topics) > 0 && resp.Topics[0].Partitions[0].ErrorCode != 0 {
					return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
				}
			}
			return nil
		}
		require.NoError(c, fetchFor(groupLifetime*3/2))
		dials.Store(0)
		hasLeft.Store(true)
		require.ErrorIs(c, fetchFor(groupLifetime), kerr.TopicAuthorizationFailed)
		require.Zero(c, dials.Load())
	})
}

func TestLoginsWithGroupsWaitForTheEndOfATakeover(t *testing.T) {
	withGroupsUnderKafka(t, func(c groupCluster, handOver func()) {
		_, err := c.ask(memberToken("temps"), kmsg.NewPtrMetadataRequest())
		require.Error(c, err)
		_, err = c.ask(memberToken(), kmsg.NewPtrMetadataRequest())
		require.NoError(c, err)
		admin := c.as("admin", "ops")
		c.ExpectCommand(3, "acl check --topic pay --producer"+c.as("eve", "staff"), "User:eve without groups")
		c.ExpectCommand(0, "health --json"+admin, "group-logins-refused")
		c.ExpectCommand(0, "apply -f "+c.file(`acls: [{principal: "Group:a", topic: a, operations: [read]}]`)+admin, "match nobody yet", "broker 1, broker 2")
		handOver()
		_, err = c.ask(memberToken("temps"), kmsg.NewPtrMetadataRequest())
		require.NoError(c, err)
		c.ExpectCommand(0, "acl check --topic pay --producer"+c.as("eve", "staff"))
		c.ExpectCommand(0, "health --json"+admin, "group-acls-ignored", "wait until their tokens expire")
	})
}

func TestUnreadableGroupsLockNobodyOutDuringATakeover(t *testing.T) {
	withGroupsUnderKafka(t, func(c groupCluster, handOver func()) {
		admin := c.as("admin", "ops")
		logIn := func(user string) error {
			token := tokenWith(map[string]any{"sub": user, "_claim_names": map[string]any{"groups": "src1"}})
			_, err := c.ask(token, kmsg.NewPtrMetadataRequest())
			return err
		}
		require.Error(c, logIn("eve"), "she may be one of the denied temps")
		require.NoError(c, logIn("admin"))
		c.ExpectCommand(0, "acl delete --principal Group:temps"+admin)
		require.NoError(c, logIn("eve"))
		c.ExpectCommand(0, "health --json"+admin, "groups-claim-not-a-list", "whose groups cannot be read")
		handOver()
		require.Error(c, logIn("eve"))
	})
}

func TestHealthTellsOfADenyThatCannotAct(t *testing.T) {
	withGroupCluster(t, func(c groupCluster) {
		admin := " --command-config " + c.file("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.jaas.config="+
			unsignedJAAS+"unsecuredLoginStringClaim_sub=admin;")
		healthAfter := func(claims map[string]any) string {
			_, err := c.ask(tokenWith(claims), kmsg.NewPtrMetadataRequest())
			require.NoError(c, err)
			return c.ExpectCommand(0, "health --wait 1m --json"+admin)
		}
		c.Nodes[2].Restart() // The brokers forget that the administrator's tokens had the claim.
		c.Nodes[3].Restart()
		require.NotContains(c, healthAfter(map[string]any{"sub": "admin"}), "groups-claim-missing")
		require.Contains(c, healthAfter(map[string]any{"sub": "eve", "cognito:groups": []string{"temps"}}), "groups-claim-missing")
		require.NotContains(c, healthAfter(map[string]any{"sub": "eve", "groups": []string{}}), "groups-claim-missing")
		require.NotRegexp(c, "groups-claim|fallback-name", healthAfter(map[string]any{"sub": "eve", "groups": "Domain Users"}))
		require.Contains(c, healthAfter(map[string]any{"sub": "eve", "groups": "[staff, temps]"}), "groups-claim-not-a-list")

		const deny = "acl create --topic pay --operation all --deny-principal "
		c.ExpectCommand(0, deny+"User:carl@example.com"+admin)
		require.Contains(c, healthAfter(map[string]any{"sub": "f81d4fae"}), "fallback-name-escapes-deny")

		require.NotContains(c, c.ExpectCommand(0, deny+"User:* --deny-principal User:CN=*.example.com"+admin), "warning")
		require.NotContains(c, c.ExpectCommand(0, "health --json"+admin), "not-a-pattern")
		c.ExpectCommand(0, deny+"User:*@partner.example"+admin, "matches only a user with exactly that name")
		c.ExpectCommand(0, "health --json"+admin, "deny-principal-not-a-pattern", "User:*@partner.example")
	})
}

func TestAnAuditorAsksAboutErasedRecordsWithoutAlter(t *testing.T) {
	withGroupCluster(t, func(c groupCluster) {
		admin := c.as("admin", "ops")
		auditor := c.as("eve", "audit")
		c.Bootstrap = harness.HostOf(2)
		c.ExpectCommand(0, "config alter broker default --set record.erasure.enable=true"+admin)
		c.ExpectCommand(0, "acl create --allow-principal Group:audit --topic t --operation read"+admin)
		c.ExpectCommand(0, "acl create --allow-principal Group:audit --cluster --operation describe"+admin)
		c.ExpectCommand(0, "topic create t --partitions 1 --replication-factor 2"+admin)
		receiptOf := func(line string) string {
			out := c.ExpectCommand(0, line+" --yes --wait --json"+admin)
			return c.file(out[strings.Index(out, "{") : strings.LastIndex(out, "}")+1])
		}
		verify := "key verify " + receiptOf("key erase --topics t alice") + " alice --timeout 10s" + auditor
		c.ExpectCommand(0, "produce t"+admin)
		require.NoError(c, c.Nodes[3].Stop())
		c.ExpectCommand(0, "record erase t --offset 0:0 --yes"+admin)
		c.ExpectCommand(4, verify, "has hidden records", "broker 3")
		require.NoError(c, c.Nodes[3].Start())
		ofRecords := receiptOf("record erase t --offset 0:0")
		c.ExpectCommand(0, verify)
		c.ExpectCommand(4, "record verify "+ofRecords+auditor, "needs the permission ALTER")
	})
}

func TestACLsAreExplainedOnAClusterThatReadsNoGroups(t *testing.T) {
	harness.Operate(t, 1, func(_ *testing.T, c *harness.Cluster) {
		c.Bootstrap = harness.HostOf(1)
		c.ExpectCommand(0, "acl create --deny-principal Group:temps --topic t --operation read", "match nobody until")
		c.RequireFinding("group-acls-ignored")
		c.ExpectCommand(0, "acl create --allow-principal User:a --topic t --resource-pattern-type prefixed --operation all")
		c.ExpectCommand(0, "acl create --deny-principal User:a --deny-host 10.0.0.0/8 --topic t --operation read")
		const check = "acl check --topic t --operation "
		c.ExpectCommand(0, check+"read", "allowed the user is in super.users")
		c.ExpectCommand(3, check+"read --principal User:b", "denied missing: ALLOW User:b READ on topic t")
		c.ExpectCommand(0, check+"read --principal User:a --principal Group:temps", "User:a without groups", "match nobody until",
			"ALLOW User:a ALL on topic prefix t", "unless this applies: DENY User:a READ on topic t from 10.0.0.0/8")
		c.ExpectCommand(3, check+"all --principal User:a --host 10.1.1.1 --json", `"allowed": false, "rule": "MatchingAcl"`)
		c.ExpectCommand(0, "acl create --allow-principal User:b --topic t --operation write")
		require.NotContains(c, c.ExpectCommand(0, "acl check --topic t --producer --principal User:b"), "CREATE")
		c.ExpectCommand(3, check+"create --producer --principal User:b", "missing: ALLOW User:b CREATE")
		c.ExpectCommand(0, "acl delete --principal Group:temps")
		c.ExpectHealthyWithout("group-acls-ignored")
	}, "authorizer.class.name="+config.StandardAuthorizer, "super.users=User:ANONYMOUS")
}
