package peer

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Kafka before 3.9 answers the ApiVersions of DoIfSupported in this way.
func TestRefusalOfApiVersionsIsReadInVersionZero(t *testing.T) {
	sent := &kmsg.ApiVersionsResponse{ErrorCode: kerr.UnsupportedVersion.Code, ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: 18, MaxVersion: 3}}}
	read := &kmsg.ApiVersionsResponse{Version: 4}
	require.NoError(t, decode(read, sent.AppendTo(nil), false))
	require.Equal(t, sent.ErrorCode, read.ErrorCode)
	require.Equal(t, sent.ApiKeys, read.ApiKeys)
}
