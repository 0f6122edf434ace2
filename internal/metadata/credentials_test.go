package metadata

import (
	"encoding/hex"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/metadata/scram"
)

func credentialOf(name string, m scram.Mechanism, iterations int32) *SCRAMCredentialRecord {
	c := scram.Credential{Salt: []byte("salt"), StoredKey: []byte("stored"), ServerKey: []byte("server"), Iterations: iterations}
	return &SCRAMCredentialRecord{User: scram.User{Name: name, Mechanism: m, Credential: c}}
}

func tokenOf(id string) *DelegationTokenRecord {
	return &DelegationTokenRecord{Token: DelegationToken{
		ID: id, Owner: identity.User("alice"), Requester: identity.User("admin"), Renewers: []identity.Principal{identity.User("bob")},
		IssueTime: 1, ExpiryTime: 2, MaxTime: 3,
	}}
}

func TestCredentialRecordsChangeOnlyTheNewImage(t *testing.T) {
	first := []Record{credentialOf("a", scram.SHA256, 1), credentialOf("a", scram.SHA512, 2), credentialOf("b", scram.SHA256, 3), tokenOf("x"), tokenOf("y")}
	old, _, err := Empty().Apply(first)
	require.NoError(t, err)
	img, _, err := old.Apply([]Record{
		credentialOf("a", scram.SHA256, 4), &RemoveSCRAMCredentialRecord{"b", scram.SHA256}, &RemoveDelegationTokenRecord{"x"},
	})
	require.NoError(t, err)
	require.Equal(t, first, slices.Collect(old.Records()))
	require.Equal(t, []Record{credentialOf("a", scram.SHA256, 4), first[1], tokenOf("y")}, slices.Collect(img.Records()))
	require.Len(t, maps.Collect(img.SCRAMUsers()), 1)

	for _, r := range []Record{
		credentialOf("", scram.SHA256, 1), credentialOf("a", 3, 1), &RemoveSCRAMCredentialRecord{"b", scram.SHA256}, &RemoveDelegationTokenRecord{"x"},
	} {
		_, _, err := img.Apply([]Record{r})
		require.ErrorIs(t, err, ErrMismatch)
	}
}

func TestTokenHMACIsSHA512OfTheID(t *testing.T) {
	token := DelegationToken{ID: "what do ya want for nothing?"} // RFC 4231, test case 2
	require.Equal(t, "164b7a7bfcf819e2e395fbe73b56e0a3", hex.EncodeToString(token.HMAC("Jefe")[:16]))
}
