package controller

import (
	"math"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/metadata"
)

func TestLastCredentialOfAUserTakesItsTokensAlong(t *testing.T) {
	cfg, _, err := config.Load(config.Options{})
	require.NoError(t, err)
	token := func(id, owner, requester string) metadata.Record {
		return &metadata.DelegationTokenRecord{Token: metadata.DelegationToken{ID: id, Owner: identity.User(owner), Requester: identity.User(requester)}}
	}
	v, err := (&view{img: metadata.Empty(), cfg: cfg, log: zap.NewNop()}).with(
		token("own", "a", "a"), token("given", "a", "b"), token("requested", "b", "a"), token("other", "b", "b"))
	require.NoError(t, err)
	alter := func(req *kmsg.AlterUserSCRAMCredentialsRequest) int {
		v, err = v.with(v.alterUserSCRAMCredentials(req).records...)
		require.NoError(t, err)
		return v.img.DelegationTokenCount()
	}
	deletion := func(mechanism int8) *kmsg.AlterUserSCRAMCredentialsRequest {
		return &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "a", Mechanism: mechanism}}}
	}
	for _, mechanism := range []int8{1, 1, 2} {
		require.Equal(t, 4, alter(&kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{upsertion("a", mechanism)}}))
	}
	require.Equal(t, 4, alter(deletion(1)))
	require.Equal(t, 1, alter(deletion(2)))
	require.NotNil(t, v.img.DelegationToken("other"))
}

func TestTokenIndexAgreesWithTheImage(t *testing.T) {
	const tokens = 100
	random := rand.New(rand.NewPCG(3, 4))
	var index tokenIndex
	img := metadata.Empty()
	ascending, descending := func(i int) int { return i }, func(i int) int { return tokens - 1 - i }
	shuffled := func(int) int { return random.IntN(tokens) }
	for _, order := range []func(int) int{ascending, descending, descending, ascending, shuffled, shuffled, shuffled} {
		for i := range tokens {
			id := strconv.Itoa(order(i))
			var toggle metadata.Record = &metadata.RemoveDelegationTokenRecord{ID: id}
			if img.DelegationToken(id) == nil {
				toggle = &metadata.DelegationTokenRecord{Token: metadata.DelegationToken{ID: id}}
			}
			var err error
			img, _, err = img.Apply([]metadata.Record{toggle})
			require.NoError(t, err)
			for _, probe := range []metadata.DelegationToken{{ID: id}, {ID: strconv.Itoa(shuffled(i))}, {ID: "never"}} {
				require.Equal(t, img.DelegationToken(probe.ID), index.find(img, "k", probe.HMAC("k")))
			}
			require.LessOrEqual(t, len(index.ids), 2*img.DelegationTokenCount()+1)
		}
	}
}

func upsertion(name string, mechanism int8) kmsg.AlterUserSCRAMCredentialsRequestUpsertion {
	return kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		Name: name, Mechanism: mechanism, Iterations: 4096, Salt: []byte("s"), SaltedPassword: []byte("p"),
	}
}

func (w *world) upsert(us ...kmsg.AlterUserSCRAMCredentialsRequestUpsertion) error {
	d := w.v.alterUserSCRAMCredentials(&kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: us})
	w.apply(d.records...)
	return kerr.ErrorForCode(d.response.(*kmsg.AlterUserSCRAMCredentialsResponse).Results[0].ErrorCode)
}

func TestAnInvalidCredentialIsReportedBeforeItsRepetition(t *testing.T) {
	w := newWorld(t, 1)
	require.Equal(t, kerr.UnacceptableCredential, w.upsert(upsertion("", 1), upsertion("", 1)))
	require.Equal(t, kerr.UnsupportedSaslMechanism, w.upsert(upsertion("a", 0), upsertion("a", 1)))
	require.Equal(t, kerr.DuplicateResource, w.upsert(upsertion("a", 1), upsertion("a", 0)))
	require.Empty(t, w.v.img.SCRAMUser("a"))
}

func TestCredentialsAndTokensWaitForTheirMetadataVersion(t *testing.T) {
	w := newWorld(t, 1)
	w.v.cfg, w.v.who.Principal = withBroker(t, "delegation.token.secret.key", "k"), identity.User("a")
	setVersion := func(level int16) {
		w.apply(&metadata.FeatureRecord{Name: metadata.FeatureMetadataVersion, Level: level})
	}
	createToken := func() error {
		d := w.v.createDelegationToken(&kmsg.CreateDelegationTokenRequest{})
		return kerr.ErrorForCode(d.response.(*kmsg.CreateDelegationTokenResponse).ErrorCode)
	}
	setVersion(10)
	require.Equal(t, kerr.UnsupportedVersion, w.upsert(upsertion("a", 1)))
	setVersion(11)
	require.NoError(t, w.upsert(upsertion("a", 1)))
	setVersion(10)
	require.NoError(t, w.upsert(upsertion("a", 2)), "a cluster that already uses SCRAM goes on")
	setVersion(13)
	require.Equal(t, kerr.UnsupportedVersion, createToken())
	setVersion(14)
	require.NoError(t, createToken())

	refused := w.update(2, update{metadata.FeatureMetadataVersion, 21, downgradeIfSafe})
	require.Contains(t, deref(refused.ErrorMessage), "Can't downgrade to a newer version.")
}

func TestTokensMayLastForever(t *testing.T) {
	w := newWorld(t, 1)
	cfg, _, err := config.Load(config.Options{Overrides: []string{
		"delegation.token.secret.key=k", "delegation.token.max.lifetime.ms=9223372036854775807",
		"delegation.token.expiry.time.ms=9223372036854775807",
	}})
	require.NoError(t, err)
	w.v.cfg, w.v.tokens, w.v.who.Principal = cfg, &tokenIndex{}, identity.User("a")
	d := w.v.createDelegationToken(&kmsg.CreateDelegationTokenRequest{})
	w.apply(d.records...)
	token := d.response.(*kmsg.CreateDelegationTokenResponse)
	require.EqualValues(t, math.MaxInt64, token.MaxTimestamp)
	require.EqualValues(t, math.MaxInt64, token.ExpiryTimestamp)
	d = w.v.renewDelegationToken(&kmsg.RenewDelegationTokenRequest{HMAC: token.HMAC})
	require.EqualValues(t, math.MaxInt64, d.response.(*kmsg.RenewDelegationTokenResponse).ExpiryTimestamp)
}
