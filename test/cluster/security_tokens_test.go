package cluster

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
)

const tokenSecret = "delegation.token.secret.key=" + secretMark + "-key"

type issuedToken = *kmsg.CreateDelegationTokenResponse

func tokenAs(t issuedToken) kgo.Opt {
	return kgo.SASL(kgoscram.Auth{User: t.TokenID, Pass: base64.StdEncoding.EncodeToString(t.HMAC), IsToken: true}.AsSha512Mechanism())
}

func (w *world) createToken(login kgo.Opt, lifetime int64, renewers ...string) issuedToken {
	req := &kmsg.CreateDelegationTokenRequest{MaxLifetimeMillis: lifetime}
	for _, name := range renewers {
		req.Renewers = append(req.Renewers, kmsg.CreateDelegationTokenRequestRenewer{PrincipalType: "User", PrincipalName: name})
	}
	return requestAs[issuedToken](w, login, req)
}

func (w *world) renewToken(login kgo.Opt, t issuedToken, period int64) *kmsg.RenewDelegationTokenResponse {
	return requestAs[*kmsg.RenewDelegationTokenResponse](w, login, &kmsg.RenewDelegationTokenRequest{HMAC: t.HMAC, RenewTimeMillis: period})
}

func (w *world) expireToken(login kgo.Opt, t issuedToken, period int64) *kmsg.ExpireDelegationTokenResponse {
	return requestAs[*kmsg.ExpireDelegationTokenResponse](w, login, &kmsg.ExpireDelegationTokenRequest{HMAC: t.HMAC, ExpiryPeriodMillis: period})
}

func (w *world) describeTokens(login kgo.Opt, owners []kmsg.DescribeDelegationTokenRequestOwner) *kmsg.DescribeDelegationTokenResponse {
	return requestAs[*kmsg.DescribeDelegationTokenResponse](w, login, &kmsg.DescribeDelegationTokenRequest{Owners: owners})
}

func TestDelegationTokenFromCreationToRemoval(t *testing.T) {
	const day = 86_400_000
	inSASLWorld(t, []string{tokenSecret}, func(w *world) {
		alice, bob := plainAs("alice"), plainAs("bob")
		token := w.createToken(alice, -1, "bob")
		require.Zero(w, token.ErrorCode)
		require.Len(w, token.TokenID, 22)
		require.Equal(w, token.IssueTimestamp+day, token.ExpiryTimestamp)
		require.Equal(w, token.IssueTimestamp+7*day, token.MaxTimestamp)
		w.restart()

		child := w.createToken(tokenAs(token), -1)
		require.Equal(w, "alice", child.PrincipalName, "the token logs in as its owner")
		require.Equal(w, kerr.DelegationTokenRequestNotAllowed.Code, child.ErrorCode)
		require.Equal(w, child.ErrorCode, w.renewToken(tokenAs(token), token, -1).ErrorCode)
		require.Equal(w, child.ErrorCode, w.expireToken(tokenAs(token), token, -1).ErrorCode)
		require.Equal(w, child.ErrorCode, w.describeTokens(tokenAs(token), nil).ErrorCode)
		require.ErrorIs(w, w.tryLogin(scramAs(token.TokenID, base64.StdEncoding.EncodeToString(token.HMAC))), kerr.SaslAuthenticationFailed, "without tokenauth")

		require.Equal(w, token.HMAC, w.describeTokens(bob, nil).TokenDetails[0].HMAC)
		require.Empty(w, w.describeTokens(bob, []kmsg.DescribeDelegationTokenRequestOwner{}).TokenDetails)
		for name, want := range map[string]int{"alice": 1, "bob": 1, "admin": 0} {
			require.Len(w, w.describeTokens(bob, []kmsg.DescribeDelegationTokenRequestOwner{{PrincipalType: "User", PrincipalName: name}}).TokenDetails, want)
		}
		require.Equal(w, kerr.DelegationTokenOwnerMismatch.Code, w.renewToken(plainAs("admin"), token, -1).ErrorCode)
		require.Equal(w, kerr.DelegationTokenOwnerMismatch.Code, w.expireToken(plainAs("admin"), token, -1).ErrorCode)
		require.InDelta(w, time.Now().UnixMilli()+60_000, w.renewToken(bob, token, 60_000).ExpiryTimestamp, 1000)
		require.InDelta(w, time.Now().UnixMilli()+day, w.renewToken(bob, token, math.MaxInt64).ExpiryTimestamp, 1000)
		require.Equal(w, token.MaxTimestamp, w.expireToken(alice, token, math.MaxInt64).ExpiryTimestamp)

		require.Zero(w, w.expireToken(bob, token, -1).ErrorCode)
		require.Equal(w, kerr.DelegationTokenNotFound.Code, w.renewToken(alice, token, -1).ErrorCode)
		require.ErrorIs(w, w.tryLogin(tokenAs(token)), kerr.SaslAuthenticationFailed)
	})
}

func TestExpiredDelegationTokenIsUselessAndSwept(t *testing.T) {
	inSASLWorld(t, []string{tokenSecret, "delegation.token.expiry.check.interval.ms=60000"}, func(w *world) {
		alice := plainAs("alice")
		short, long := w.createToken(alice, 5000), w.createToken(alice, 0)
		time.Sleep(6 * time.Second)
		require.Error(w, w.tryLogin(tokenAs(short)))
		require.Equal(w, kerr.DelegationTokenExpired.Code, w.renewToken(alice, short, -1).ErrorCode)
		require.Len(w, w.describeTokens(alice, nil).TokenDetails, 2)
		time.Sleep(time.Minute)
		require.Len(w, w.describeTokens(alice, nil).TokenDetails, 1)
		require.NoError(w, w.tryLogin(tokenAs(long)))
	})
}

func TestDelegationTokenRefusals(t *testing.T) {
	inSASLWorld(t, []string{tokenSecret}, func(w *world) {
		alice := plainAs("alice")
		group := &kmsg.CreateDelegationTokenRequest{Renewers: []kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: "Group", PrincipalName: "g"}}}
		require.Equal(w, kerr.InvalidPrincipalType.Code, requestAs[issuedToken](w, alice, group).ErrorCode)
		require.Equal(w, kerr.PolicyViolation.Code, w.createToken(alice, -1, make([]string, 101)...).ErrorCode)
		token := w.createToken(alice, -1)
		for _, secret := range []string{"another", ""} {
			w.settings = saslSettings("delegation.token.secret.key=" + secret)
			w.restart()
			require.ErrorIs(w, w.tryLogin(tokenAs(token)), kerr.SaslAuthenticationFailed)
		}
		token.HMAC = w.node.Parts().Metadata.Image().DelegationToken(token.TokenID).HMAC("")
		require.ErrorIs(w, w.tryLogin(tokenAs(token)), kerr.SaslAuthenticationFailed, "an unset secret is not an empty key")
		require.Equal(w, kerr.DelegationTokenAuthDisabled.Code, w.createToken(alice, -1).ErrorCode)
		w.settings = []string{tokenSecret}
		w.restart()
		require.Equal(w, kerr.DelegationTokenRequestNotAllowed.Code, w.createToken(kgo.SASL(), -1).ErrorCode)
	})
}
