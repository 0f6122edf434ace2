package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	kgoplain "github.com/twmb/franz-go/pkg/sasl/plain"
	kgoscram "github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/metadata/scram"
	"github.com/kbroker/kbroker/internal/node"
)

const (
	plainJAAS = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	scramJAAS = "org.apache.kafka.common.security.scram.ScramLoginModule required "
	// secretMark is in every password and key of these tests, so that one search finds any leak.
	secretMark = "hush-hush"
)

func passwordOf(user string) string { return secretMark + "-" + user }

func plainAs(user string) kgo.Opt {
	return kgo.SASL(kgoplain.Auth{User: user, Pass: passwordOf(user)}.AsMechanism())
}

func scramAs(user, password string) kgo.Opt {
	return kgo.SASL(kgoscram.Auth{User: user, Pass: password}.AsSha256Mechanism())
}

func scramUser(t testing.TB, name string) scram.User {
	u, err := scram.ParseUser(fmt.Sprintf("SCRAM-SHA-256=[name=%s,password=%s]", name, passwordOf(name)))
	require.NoError(t, err)
	return u
}

// saslSettings make the listener of a world or a cluster demand a login. PLAIN knows admin, alice and bob.
func saslSettings(more ...string) []string {
	return append([]string{
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT", "inter.broker.listener.name=PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"listener.name.plaintext.plain.sasl.jaas.config=" + plainJAAS +
			"username=admin password=hush-hush-admin user_admin=hush-hush-admin user_alice=hush-hush-alice user_bob=hush-hush-bob;",
	}, more...)
}

func inSASLWorld(t *testing.T, settings []string, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, saslSettings(settings...)...)
		w.start()
		defer w.stop()
		test(w)
	})
}

// tryLogin returns the error of one request on a new connection.
func (w *world) tryLogin(login kgo.Opt) error {
	c := w.client(login)
	defer c.Close()
	return c.Ping(w.Context())
}

// requestAs sends one request on a new connection.
func requestAs[R kmsg.Response](w *world, login kgo.Opt, req kmsg.Request) R {
	w.Helper()
	c := w.client(login)
	defer c.Close()
	resp, err := c.SeedBrokers()[0].Request(w.Context(), req)
	require.NoError(w, err)
	return resp.(R)
}

// saslSessions sums kbroker_sasl_sessions_total for one outcome.
func saslSessions(t testing.TB, n *node.Node, outcome string) (sum float64) {
	families, err := n.Parts().Options.Registry.Gather()
	require.NoError(t, err)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "kbroker_sasl_sessions_total" && m.GetLabel()[2].GetValue() == outcome {
				sum += m.GetCounter().GetValue()
			}
		}
	}
	return sum
}

func setPassword(t testing.TB, c *kgo.Client, user, password string) {
	results, err := kadm.NewClient(c).AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password}})
	require.NoError(t, err)
	require.NoError(t, results.Error())
}

func TestSCRAMUserFromCreationToDeletion(t *testing.T) {
	inSASLWorld(t, nil, func(w *world) {
		const user = "böb, a=b"
		admin := w.client(plainAs("admin"))
		defer admin.Close()
		setPassword(w, admin, user, "first ✓")
		open := w.client(scramAs(user, "first ✓"))
		defer open.Close()
		_, err := open.SeedBrokers()[0].Request(w.Context(), kmsg.NewPtrMetadataRequest())
		require.NoError(w, err)

		setPassword(w, admin, user, "second")
		require.ErrorIs(w, w.tryLogin(scramAs(user, "first ✓")), kerr.SaslAuthenticationFailed)
		_, err = open.SeedBrokers()[0].Request(w.Context(), kmsg.NewPtrMetadataRequest())
		require.NoError(w, err, "a session outlives its password")
		w.restart()
		require.NoError(w, w.tryLogin(scramAs(user, "second")))
		require.ErrorIs(w, w.tryLogin(kgo.SASL(kgoscram.Auth{User: user, Pass: "second"}.AsSha512Mechanism())), kerr.SaslAuthenticationFailed)

		described, err := kadm.NewClient(admin).DescribeUserSCRAMs(w.Context())
		require.NoError(w, err)
		require.Equal(w, []kadm.CredInfo{{Mechanism: kadm.ScramSha256, Iterations: 4096}}, described[user].CredInfos)
		_, err = kadm.NewClient(admin).AlterUserSCRAMs(w.Context(), []kadm.DeleteSCRAM{{User: user, Mechanism: kadm.ScramSha256}}, nil)
		require.NoError(w, err)
		require.ErrorIs(w, w.tryLogin(scramAs(user, "second")), kerr.SaslAuthenticationFailed)
	})
}

func TestSCRAMChangesAreJudgedUserByUser(t *testing.T) {
	inSASLWorld(t, nil, func(w *world) {
		upsert := func(name string, mechanism int8, iterations int32, salt string) kmsg.AlterUserSCRAMCredentialsRequestUpsertion {
			return kmsg.AlterUserSCRAMCredentialsRequestUpsertion{Name: name, Mechanism: mechanism, Iterations: iterations, Salt: []byte(salt), SaltedPassword: []byte("p")}
		}
		long := strings.Repeat("x", scram.MaxNameBytes+1)
		resp := requestAs[*kmsg.AlterUserSCRAMCredentialsResponse](w, plainAs("admin"), &kmsg.AlterUserSCRAMCredentialsRequest{
			Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "absent", Mechanism: 1}, {Name: "both", Mechanism: 1}},
			Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
				upsert("good", 2, 16384, "s"), upsert("few", 1, 4095, "s"), upsert("many", 1, 16385, "s"), upsert("twice", 1, 4096, "s"), upsert("twice", 2, 4096, "s"),
				upsert("both", 1, 4096, "s"), upsert("", 1, 4096, "s"), upsert("unknown", 3, 4096, "s"), upsert("unsalted", 1, 4096, ""), upsert(long, 1, 4096, "s"),
			},
		})
		// As in Kafka, the deletion of a credential that does not exist is reported before the repetition of its user.
		want := map[string]int16{"good": 0, "absent": 91, "both": 91, "twice": 92, "few": 93, "many": 93, "": 93, "unsalted": 93, long: 93, "unknown": 33}
		require.Len(w, resp.Results, len(want))
		for _, r := range resp.Results {
			require.Equal(w, want[r.User], r.ErrorCode, r.User)
			require.Equal(w, r.ErrorCode == 0, w.node.Parts().Metadata.Image().SCRAMUser(r.User) != nil, r.User)
		}
	})
}

// nodeSCRAM makes a node log in with SCRAM at brokers and controllers.
func nodeSCRAM(user, password string) []string {
	jaas := fmt.Sprintf(".scram-sha-256.sasl.jaas.config=%susername=%q password=%q;", scramJAAS, user, password)
	return saslSettings(
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "listener.name.controller.sasl.enabled.mechanisms=SCRAM-SHA-256",
		"sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256", "sasl.mechanism.controller.protocol=SCRAM-SHA-256",
		"listener.name.plaintext"+jaas, "listener.name.controller"+jaas)
}

// formattedCluster returns nodes that have the users and are not started yet.
func formattedCluster(t *testing.T, roles []string, users ...scram.User) *cluster {
	c := newCluster(t, nil)
	for i, r := range roles {
		c.nodes[int32(i+1)] = &clusterNode{c: c, id: int32(i + 1), roles: r, disk: memfs.New()}
	}
	c.each(func(n *clusterNode) error {
		o, err := n.options()
		if err != nil || n.roles == brokerOnly {
			return err
		}
		return node.FormatUsers(o, users)
	})
	return c
}

func TestNodesLogInWithSCRAMFromTheFirstStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := formattedCluster(t, []string{combined, controllerOnly, brokerOnly}, scramUser(t, "n1"), scramUser(t, "n2"), scramUser(t, "n3"))
		defer c.close()
		c.each(func(n *clusterNode) error {
			user := fmt.Sprint("n", n.id)
			return n.start(append(nodeSCRAM(user, passwordOf(user)), "connections.max.reauth.ms=5000")...)
		})
		client := c.client(plainAs("alice"), kgo.DefaultProduceTopic("t"))
		defer client.Close()
		_, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 2, map[string]*string{"min.insync.replicas": new("2")}, "t")
		require.NoError(t, err)
		for range 11 {
			require.NoError(t, client.ProduceSync(t.Context(), kgo.StringRecord("v")).FirstErr())
			time.Sleep(time.Second)
		}
		for _, n := range c.nodes {
			require.Zero(t, saslSessions(t, n.node, "expired")+saslSessions(t, n.node, "failed"), "node %d", n.id)
		}
		require.GreaterOrEqual(t, saslSessions(t, c.nodes[2].node, "reauthenticated"), 2.0, "only nodes connect to a controller")
	})
}

func TestControllerThatMissedANewSCRAMPasswordRejoins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := formattedCluster(t, []string{combined, controllerOnly, controllerOnly}, scramUser(t, "node"))
		defer c.close()
		c.each(func(n *clusterNode) error { return n.start(nodeSCRAM("node", passwordOf("node"))...) })
		require.NoError(t, c.nodes[3].stop())
		admin := c.client(plainAs("admin"))
		setPassword(t, admin, "node", "new")
		admin.Close()
		changed := c.nodes[1].node.Parts().Metadata.Image().Offset()
		c.close()
		c.each(func(n *clusterNode) error { return n.start(nodeSCRAM("node", "new")...) })
		late := c.nodes[3].node
		c.await("the controller has caught up", func() bool { return late.Parts().Metadata.Image().Offset() > changed })
		c.await("its own user has lapsed", func() bool { return len(late.Parts().SASL.ProvisionalUsers()) == 0 })
	})
}

func TestFormattedSCRAMUserStaysDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, saslSettings("listeners=PLAINTEXT://"+address+",CONTROLLER://"+hostOf(1)+":9093")...)
		_, err := node.Format(w.options(), scramUser(t, "erin"))
		require.NoError(t, err)
		w.start()
		defer w.stop()
		erin := scramAs("erin", passwordOf("erin"))
		requestAs[kmsg.Response](w, erin, &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "erin", Mechanism: 1}}})
		w.stop()
		require.ErrorContains(t, node.FormatUsers(w.options(), []scram.User{scramUser(t, "erin")}), "holds the metadata log of a cluster already")
		w.start()
		require.ErrorIs(t, w.tryLogin(erin), kerr.SaslAuthenticationFailed)
	})
}

func TestFormatWithSCRAMUsersSurvivesACrashAtEveryStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, erin := newWorld(t, "listeners=PLAINTEXT://"+address+",CONTROLLER://"+hostOf(1)+":9093"), scramUser(t, "erin")
		var crashed []*memfs.FS
		watched := faultfs.New(w.mem, 1)
		watched.SetSerialHook(func(faultfs.Call) error {
			crashed = append(crashed, w.mem.CrashClone(uint64(len(crashed)), 50))
			return nil
		})
		w.fs = watched
		_, err := node.Format(w.options(), erin)
		require.NoError(t, err)
		for step, disk := range append(crashed, w.mem.CrashClone(0, 0)) {
			w.fs, w.mem = disk, disk
			if _, err := node.Format(w.options(), erin); err != nil {
				require.ErrorContains(t, err, "holds the metadata log of a cluster already", "step %d", step)
			}
			w.start()
			users := w.node.Parts().Metadata.Image().SCRAMUser("erin")
			w.stop()
			require.Equal(t, []scram.User{erin}, users, "step %d", step)
		}
	})
}

func TestSASLLoginOfTheNodeIsCheckedAtStart(t *testing.T) {
	byUser := "listener.name.plaintext.scram-sha-256.sasl.jaas.config=" + scramJAAS + "username=node password=p;"
	inSASLWorld(t, []string{"sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256"}, func(w *world) {
		require.Equal(w, 1, w.logs.FilterMessageSnippet("cannot log in at other nodes").Len())
		w.settings = append(w.settings, byUser)
		w.restart()
		admin := w.client(plainAs("admin"))
		setPassword(w, admin, "node", "p")
		admin.Close()
		w.restart()
		require.Equal(w, 1, w.logs.FilterMessageSnippet("other nodes will refuse the login").Len(), "only before the user existed")

		broken := newWorld(w.T, saslSettings(strings.Replace(byUser, "=p;", `="p;`, 1))...)
		_, err := node.Start(context.Background(), broken.options())
		require.EqualError(w, err, "listener PLAINTEXT: listener.name.plaintext.scram-sha-256.sasl.jaas.config: line 1, column 89:"+
			" a quote is not closed: add the missing one, at this value or an earlier one")
	})
}

func TestSCRAMCredentialsOnDiskAreClosedToOtherUsers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		w := newWorld(t, "log.dirs="+dir)
		w.fs = vfs.OS{}
		folder := filepath.Join(dir, "__cluster_metadata-0")
		requirePrivate := func() {
			info, err := os.Stat(folder)
			require.NoError(t, err)
			require.Zero(t, info.Mode()&0o007)
		}
		require.NoError(t, node.FormatUsers(w.options(), []scram.User{scramUser(t, "erin")}))
		requirePrivate()
		require.NoError(t, os.Chmod(folder, 0o755), "as the first release left it")
		w.start()
		defer w.stop()
		requirePrivate()
	})
}
