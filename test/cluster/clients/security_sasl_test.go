package clients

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
	"github.com/kbroker/kbroker/test/internal/harness"
)

func passwordOf(user string) string { return harness.SecretMark + "-" + user }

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

func inSASLWorld(t *testing.T, settings []string, test func(w *harness.World)) {
	synctest.Test(t, func(t *testing.T) {
		w := harness.NewWorld(t, harness.SASLSettings(settings...)...)
		w.Start()
		defer w.Stop()
		test(w)
	})
}

// tryLogin returns the error of one request on a new connection.
func tryLogin(w *harness.World, login kgo.Opt) error {
	c := w.Client(login)
	defer c.Close()
	return c.Ping(w.Context())
}

// requestAs sends one request on a new connection.
func requestAs[R kmsg.Response](w *harness.World, login kgo.Opt, req kmsg.Request) R {
	w.Helper()
	c := w.Client(login)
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
	inSASLWorld(t, nil, func(w *harness.World) {
		const user = "böb, a=b"
		admin := w.Client(plainAs("admin"))
		defer admin.Close()
		setPassword(w, admin, user, "first ✓")
		open := w.Client(scramAs(user, "first ✓"))
		defer open.Close()
		_, err := open.SeedBrokers()[0].Request(w.Context(), kmsg.NewPtrMetadataRequest())
		require.NoError(w, err)

		setPassword(w, admin, user, "second")
		require.ErrorIs(w, tryLogin(w, scramAs(user, "first ✓")), kerr.SaslAuthenticationFailed)
		_, err = open.SeedBrokers()[0].Request(w.Context(), kmsg.NewPtrMetadataRequest())
		require.NoError(w, err, "a session outlives its password")
		w.Restart()
		require.NoError(w, tryLogin(w, scramAs(user, "second")))
		require.ErrorIs(w, tryLogin(w, kgo.SASL(kgoscram.Auth{User: user, Pass: "second"}.AsSha512Mechanism())), kerr.SaslAuthenticationFailed)

		described, err := kadm.NewClient(admin).DescribeUserSCRAMs(w.Context())
		require.NoError(w, err)
		require.Equal(w, []kadm.CredInfo{{Mechanism: kadm.ScramSha256, Iterations: 4096}}, described[user].CredInfos)
		_, err = kadm.NewClient(admin).AlterUserSCRAMs(w.Context(), []kadm.DeleteSCRAM{{User: user, Mechanism: kadm.ScramSha256}}, nil)
		require.NoError(w, err)
		require.ErrorIs(w, tryLogin(w, scramAs(user, "second")), kerr.SaslAuthenticationFailed)
	})
}

func TestDeletedUserReadsNoFurther(t *testing.T) {
	inSASLWorld(t, nil, func(w *harness.World) {
		admin := w.Client(plainAs("admin"))
		defer admin.Close()
		_, err := kadm.NewClient(admin).CreateTopic(w.Context(), 1, 1, nil, "t")
		require.NoError(w, err)
		setPassword(w, admin, "bob", "first")
		reader := w.Client(scramAs("bob", "first"), kgo.ConsumeTopics("t"), kgo.FetchMaxWait(time.Second))
		defer reader.Close()
		receives := func() bool {
			time.Sleep(2 * time.Second) // The fetch that was waiting has ended.
			require.NoError(w, admin.ProduceSync(w.Context(), &kgo.Record{Topic: "t"}).FirstErr())
			ctx, cancel := context.WithTimeout(w.Context(), 10*time.Second)
			defer cancel()
			return reader.PollFetches(ctx).NumRecords() > 0
		}
		require.True(w, receives())
		setPassword(w, admin, "bob", "second")
		require.True(w, receives(), "a rotation closes nothing")
		_, err = kadm.NewClient(admin).AlterUserSCRAMs(w.Context(), []kadm.DeleteSCRAM{{User: "bob", Mechanism: kadm.ScramSha256}}, nil)
		require.NoError(w, err)
		require.False(w, receives())
		require.Positive(w, saslSessions(w, w.Node, "expired"))
	})
}

func TestSCRAMChangesAreJudgedUserByUser(t *testing.T) {
	inSASLWorld(t, nil, func(w *harness.World) {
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
			require.Equal(w, r.ErrorCode == 0, w.Node.Parts().Metadata.Image().SCRAMUser(r.User) != nil, r.User)
		}
	})
}

// nodeSCRAM makes a node log in with SCRAM at brokers and controllers.
func nodeSCRAM(user, password string) []string {
	jaas := fmt.Sprintf(".scram-sha-256.sasl.jaas.config=%susername=%q password=%q;", harness.ScramJAAS, user, password)
	return harness.SASLSettings(
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "listener.name.controller.sasl.enabled.mechanisms=SCRAM-SHA-256",
		"sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256", "sasl.mechanism.controller.protocol=SCRAM-SHA-256",
		"listener.name.plaintext"+jaas, "listener.name.controller"+jaas)
}

// formattedCluster returns nodes that have the users and are not started yet.
func formattedCluster(t *testing.T, roles []string, users ...scram.User) *harness.Cluster {
	c := harness.NewCluster(t, nil)
	for i, r := range roles {
		c.Nodes[int32(i+1)] = &harness.Node{Cluster: c, ID: int32(i + 1), Roles: r, Disk: memfs.New()}
	}
	c.Each(func(n *harness.Node) error {
		o, err := n.Options()
		if err != nil || n.Roles == harness.BrokerOnly {
			return err
		}
		return node.FormatUsers(o, users)
	})
	return c
}

func TestNodesLogInWithSCRAMFromTheFirstStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := formattedCluster(t, []string{harness.Combined, harness.ControllerOnly, harness.BrokerOnly}, scramUser(t, "n1"), scramUser(t, "n2"), scramUser(t, "n3"))
		defer c.Close()
		c.Each(func(n *harness.Node) error {
			user := fmt.Sprint("n", n.ID)
			return n.Start(append(nodeSCRAM(user, passwordOf(user)), "connections.max.reauth.ms=5000")...)
		})
		client := c.Client(plainAs("alice"), kgo.DefaultProduceTopic("t"))
		defer client.Close()
		_, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 2, map[string]*string{"min.insync.replicas": new("2")}, "t")
		require.NoError(t, err)
		for range 11 {
			require.NoError(t, client.ProduceSync(t.Context(), kgo.StringRecord("v")).FirstErr())
			time.Sleep(time.Second)
		}
		for _, n := range c.Nodes {
			require.Zero(t, saslSessions(t, n.Node, "expired")+saslSessions(t, n.Node, "failed"), "node %d", n.ID)
		}
		require.GreaterOrEqual(t, saslSessions(t, c.Nodes[2].Node, "reauthenticated"), 2.0, "only nodes connect to a controller")
	})
}

func TestNodesOutliveTheDeletionOfTheirUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := formattedCluster(t, []string{harness.ControllerOnly, harness.BrokerOnly}, scramUser(t, "node"))
		defer c.Close()
		c.Each(func(n *harness.Node) error { return n.Start(nodeSCRAM("node", passwordOf("node"))...) })
		client := c.Client(plainAs("admin"))
		defer client.Close()
		deleted, err := kadm.NewClient(client).AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: "node", Mechanism: kadm.ScramSha256}}, nil)
		require.NoError(t, err)
		require.NoError(t, deleted.Error())
		time.Sleep(10 * time.Second)
		setPassword(t, client, "node", passwordOf("node"))
		require.Zero(t, saslSessions(t, c.Nodes[1].Node, "expired"))
	})
}

func TestControllerThatMissedANewSCRAMPasswordRejoins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := formattedCluster(t, []string{harness.Combined, harness.ControllerOnly, harness.ControllerOnly}, scramUser(t, "node"))
		defer c.Close()
		c.Each(func(n *harness.Node) error { return n.Start(nodeSCRAM("node", passwordOf("node"))...) })
		require.NoError(t, c.Nodes[3].Stop())
		admin := c.Client(plainAs("admin"))
		setPassword(t, admin, "node", "new")
		admin.Close()
		changed := c.Nodes[1].Node.Parts().Metadata.Image().Offset()
		c.Close()
		c.Each(func(n *harness.Node) error { return n.Start(nodeSCRAM("node", "new")...) })
		late := c.Nodes[3].Node
		c.Await("the controller has caught up", func() bool { return late.Parts().Metadata.Image().Offset() > changed })
		c.Await("its own user has lapsed", func() bool { return len(late.Parts().SASL.ProvisionalUsers()) == 0 })
	})
}

func TestFormattedSCRAMUserStaysDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := harness.NewWorld(t, harness.SASLSettings("listeners=PLAINTEXT://"+harness.Address+",CONTROLLER://"+harness.HostOf(1)+":9093")...)
		_, err := node.Format(w.Options(), scramUser(t, "erin"))
		require.NoError(t, err)
		w.Start()
		defer w.Stop()
		erin := scramAs("erin", passwordOf("erin"))
		requestAs[kmsg.Response](w, erin, &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "erin", Mechanism: 1}}})
		w.Stop()
		require.ErrorContains(t, node.FormatUsers(w.Options(), []scram.User{scramUser(t, "erin")}), "holds the metadata log of a cluster already")
		w.Start()
		require.ErrorIs(t, tryLogin(w, erin), kerr.SaslAuthenticationFailed)
	})
}

func TestFormatWithSCRAMUsersSurvivesACrashAtEveryStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, erin := harness.NewWorld(t, "listeners=PLAINTEXT://"+harness.Address+",CONTROLLER://"+harness.HostOf(1)+":9093"), scramUser(t, "erin")
		var crashed []*memfs.FS
		watched := faultfs.New(w.Mem, 1)
		watched.SetSerialHook(func(faultfs.Call) error {
			crashed = append(crashed, w.Mem.CrashClone(uint64(len(crashed)), 50))
			return nil
		})
		w.FS = watched
		_, err := node.Format(w.Options(), erin)
		require.NoError(t, err)
		for step, disk := range append(crashed, w.Mem.CrashClone(0, 0)) {
			w.FS, w.Mem = disk, disk
			if _, err := node.Format(w.Options(), erin); err != nil {
				require.ErrorContains(t, err, "holds the metadata log of a cluster already", "step %d", step)
			}
			w.Start()
			users := w.Node.Parts().Metadata.Image().SCRAMUser("erin")
			w.Stop()
			require.Equal(t, []scram.User{erin}, users, "step %d", step)
		}
	})
}

func TestSASLLoginOfTheNodeIsCheckedAtStart(t *testing.T) {
	byUser := "listener.name.plaintext.scram-sha-256.sasl.jaas.config=" + harness.ScramJAAS + "username=node password=p;"
	inSASLWorld(t, []string{"sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256"}, func(w *harness.World) {
		require.Equal(w, 1, w.Logs().FilterMessageSnippet("cannot log in at other nodes").Len())
		w.Settings = append(w.Settings, byUser)
		w.Restart()
		admin := w.Client(plainAs("admin"))
		setPassword(w, admin, "node", "p")
		admin.Close()
		w.Restart()
		require.Equal(w, 1, w.Logs().FilterMessageSnippet("other nodes will refuse the login").Len(), "only before the user existed")

		broken := harness.NewWorld(w.T, harness.SASLSettings(strings.Replace(byUser, "=p;", `="p;`, 1))...)
		_, err := node.Start(context.Background(), broken.Options())
		require.EqualError(w, err, "listener PLAINTEXT: listener.name.plaintext.scram-sha-256.sasl.jaas.config: line 1, column 89:"+
			" a quote is not closed: add the missing one, at this value or an earlier one")
	})
}

func TestSCRAMCredentialsOnDiskAreClosedToOtherUsers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		w := harness.NewWorld(t, "log.dirs="+dir)
		w.FS = vfs.OS{}
		folder := filepath.Join(dir, "__cluster_metadata-0")
		requirePrivate := func() {
			info, err := os.Stat(folder)
			require.NoError(t, err)
			require.Zero(t, info.Mode()&0o007)
		}
		require.NoError(t, node.FormatUsers(w.Options(), []scram.User{scramUser(t, "erin")}))
		requirePrivate()
		require.NoError(t, os.Chmod(folder, 0o755), "as the first release left it")
		w.Start()
		defer w.Stop()
		requirePrivate()
	})
}
