package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestACLsApplyToALoginOverTLS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := harness.NewPKI(t)
		w := harness.NewWorld(t, p.Settings(harness.SASLSettings(harness.WithAuthorizer, "super.users=User:admin;User:ANONYMOUS",
			"listener.security.protocol.map=PLAINTEXT:SASL_SSL,CONTROLLER:PLAINTEXT")...)...)
		w.Start()
		defer w.Stop()
		login := func(user, password string) *kgo.Client {
			return w.Client(kgo.Dialer(p.Dialer(w.Net.Host("client").Dial)), kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism()))
		}
		produceAs := func(user string) error {
			cl := login(user, "hush-hush-"+user)
			defer cl.Close()
			return cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr()
		}
		admin := kadm.NewClient(login("admin", "hush-hush-admin"))
		defer admin.Close()
		_, err := admin.CreateTopic(t.Context(), 1, 1, nil, "t")
		require.NoError(t, err)
		_, err = admin.CreateACLs(t.Context(), kadm.NewACLs().Allow("User:alice").Topics("t").Operations(kadm.OpWrite).ResourcePatternType(kadm.ACLPatternLiteral))
		require.NoError(t, err)
		time.Sleep(time.Second)

		require.NoError(t, produceAs("alice"))
		require.ErrorIs(t, produceAs("bob"), kerr.TopicAuthorizationFailed)
		mistyped := login("alice", "wrong")
		defer mistyped.Close()
		require.ErrorIs(t, mistyped.Ping(t.Context()), kerr.SaslAuthenticationFailed)
	})
}
