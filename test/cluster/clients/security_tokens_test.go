package clients

import (
	"encoding/base64"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	kgoscram "github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kbroker/kbroker/test/internal/harness"
)

const tokenSecret = "delegation.token.secret.key=" + harness.SecretMark + "-key"

type issuedToken = *kmsg.CreateDelegationTokenResponse

func tokenAs(t issuedToken) kgo.Opt {
	return kgo.SASL(kgoscram.Auth{User: t.TokenID, Pass: base64.StdEncoding.EncodeToString(t.HMAC), IsToken: true}.AsSha512Mechanism())
}

func createToken(w *harness.World, login kgo.Opt, lifetime int64, renewers ...string) issuedToken {
	req := &kmsg.CreateDelegationTokenRequest{MaxLifetimeMillis: lifetime}
	for _, name := range renewers {
		req.Renewers = append(req.Renewers, kmsg.CreateDelegationTokenRequestRenewer{PrincipalType: "User", PrincipalName: name})
	}
	return requestAs[issuedToken](w, login, req)
}

func renewToken(w *harness.World, login kgo.Opt, t issuedToken, period int64) *kmsg.RenewDelegationTokenResponse {
	return requestAs[*kmsg.RenewDelegationTokenResponse](w, login, &kmsg.RenewDelegationTokenRequest{HMAC: t.HMAC, RenewTimeMillis: period})
}

func expireToken(w *harness.World, login kgo.Opt, t issuedToken, period int64) *kmsg.ExpireDelegationTokenResponse {
	return requestAs[*kmsg.ExpireDelegationTokenResponse](w, login, &kmsg.ExpireDelegationTokenRequest{HMAC: t.HMAC, ExpiryPeriodMillis: period})
}

func describeTokens(w *harness.World, login kgo.Opt, owners []kmsg.DescribeDelegationTokenRequestOwner) *kmsg.DescribeDelegationTokenResponse {
	return requestAs[*kmsg.DescribeDelegationTokenResponse](w, login, &kmsg.DescribeDelegationTokenRequest{Owners: owners})
}

func TestDelegationTokenFromCreationToRemoval(t *testing.T) {
	const day = 86_400_000
	inSASLWorld(t, []string{tokenSecret}, func(w *harness.World) {
		alice, bob := plainAs("alice"), plainAs("bob")
		token := createToken(w, alice, -1, "bob")
		require.Zero(w, token.ErrorCode)
		require.Len(w, token.TokenID, 22)
		require.Equal(w, token.IssueTimestamp+day, token.ExpiryTimestamp)
		require.Equal(w, token.IssueTimestamp+7*day, token.MaxTimestamp)
		w.Restart()

		child := createToken(w, tokenAs(token), -1)
		require.Equal(w, "alice", child.PrincipalName, "the token logs in as its owner")
		require.Equal(w, kerr.DelegationTokenRequestNotAllowed.Code, child.ErrorCode)
		require.Equal(w, child.ErrorCode, renewToken(w, tokenAs(token), token, -1).ErrorCode)
		require.Equal(w, child.ErrorCode, expireToken(w, tokenAs(token), token, -1).ErrorCode)
		require.Equal(w, child.ErrorCode, describeTokens(w, tokenAs(token), nil).ErrorCode)
		require.ErrorIs(w, tryLogin(w, scramAs(token.TokenID, base64.StdEncoding.EncodeToString(token.HMAC))), kerr.SaslAuthenticationFailed, "without tokenauth")

		require.Equal(w, token.HMAC, describeTokens(w, bob, nil).TokenDetails[0].HMAC)
		require.Empty(w, describeTokens(w, bob, []kmsg.DescribeDelegationTokenRequestOwner{}).TokenDetails)
		for name, want := range map[string]int{"alice": 1, "bob": 1, "admin": 0} {
			require.Len(w, describeTokens(w, bob, []kmsg.DescribeDelegationTokenRequestOwner{{PrincipalType: "User", PrincipalName: name}}).TokenDetails, want)
		}
		require.Equal(w, kerr.DelegationTokenOwnerMismatch.Code, renewToken(w, plainAs("admin"), token, -1).ErrorCode)
		require.Equal(w, kerr.DelegationTokenOwnerMismatch.Code, expireToken(w, plainAs("admin"), token, -1).ErrorCode)
		require.InDelta(w, time.Now().UnixMilli()+60_000, renewToken(w, bob, token, 60_000).ExpiryTimestamp, 1000)
		require.InDelta(w, time.Now().UnixMilli()+day, renewToken(w, bob, token, math.MaxInt64).ExpiryTimestamp, 1000)
		require.Equal(w, token.MaxTimestamp, expireToken(w, alice, token, math.MaxInt64).ExpiryTimestamp)

		open := w.Client(tokenAs(token))
		defer open.Close()
		require.NoError(w, open.Ping(w.Context()))
		require.Zero(w, expireToken(w, bob, token, -1).ErrorCode)
		require.Error(w, open.Ping(w.Context()), "an open connection ends too")
		require.Equal(w, kerr.DelegationTokenNotFound.Code, renewToken(w, alice, token, -1).ErrorCode)
		require.ErrorIs(w, tryLogin(w, tokenAs(token)), kerr.SaslAuthenticationFailed)
	})
}

func TestExpiredDelegationTokenIsUselessAndSwept(t *testing.T) {
	inSASLWorld(t, []string{tokenSecret, "delegation.token.expiry.check.interval.ms=60000"}, func(w *harness.World) {
		alice := plainAs("alice")
		short, long := createToken(w, alice, 5000), createToken(w, alice, 0)
		time.Sleep(6 * time.Second)
		require.Error(w, tryLogin(w, tokenAs(short)))
		require.Equal(w, kerr.DelegationTokenExpired.Code, renewToken(w, alice, short, -1).ErrorCode)
		require.Len(w, describeTokens(w, alice, nil).TokenDetails, 2)
		time.Sleep(time.Minute)
		require.Len(w, describeTokens(w, alice, nil).TokenDetails, 1)
		require.NoError(w, tryLogin(w, tokenAs(long)))
	})
}

func TestDelegationTokenRefusals(t *testing.T) {
	inSASLWorld(t, []string{tokenSecret}, func(w *harness.World) {
		alice := plainAs("alice")
		group := &kmsg.CreateDelegationTokenRequest{Renewers: []kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: "Group", PrincipalName: "g"}}}
		require.Equal(w, kerr.InvalidPrincipalType.Code, requestAs[issuedToken](w, alice, group).ErrorCode)
		require.Equal(w, kerr.PolicyViolation.Code, createToken(w, alice, -1, make([]string, 101)...).ErrorCode)
		token := createToken(w, alice, -1)
		for _, secret := range []string{"another", ""} {
			w.Settings = harness.SASLSettings("delegation.token.secret.key=" + secret)
			w.Restart()
			require.ErrorIs(w, tryLogin(w, tokenAs(token)), kerr.SaslAuthenticationFailed)
		}
		token.HMAC = w.Node.Parts().Metadata.Image().DelegationToken(token.TokenID).HMAC("")
		require.ErrorIs(w, tryLogin(w, tokenAs(token)), kerr.SaslAuthenticationFailed, "an unset secret is not an empty key")
		require.Equal(w, kerr.DelegationTokenAuthDisabled.Code, createToken(w, alice, -1).ErrorCode)
		w.Settings = []string{tokenSecret}
		w.Restart()
		require.Equal(w, kerr.DelegationTokenRequestNotAllowed.Code, createToken(w, kgo.SASL(), -1).ErrorCode)
	})
}
