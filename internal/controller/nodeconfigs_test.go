package controller

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/metadata"
)

func TestConfigsThatTheirBrokerHasNotChecked(t *testing.T) {
	w := newWorld(t, 2)
	set := func(via int32, key, value string) answer {
		w.v.who.Broker = via
		return w.alter(false, one(ofBroker, "2", change{opSet, key, value}))[0]
	}
	const direct = -1
	require.Zero(t, set(2, metadata.CordonKey, "/a,/b"))
	require.Equal(t, kerr.InvalidRequest.Code, set(2, "log.cleaner.threads", "x").code)

	require.Zero(t, set(direct, "log.retention.ms", "1000"), "the stored directories do not block other changes")
	require.Equal(t, kerr.InvalidRequest.Code, set(direct, "log.retention.ms", "0").code)
	require.Equal(t, kerr.InvalidConfig.Code, set(direct, metadata.CordonKey, "/c").code)
	require.Zero(t, set(direct, metadata.CordonKey, "/b"))
	require.Zero(t, set(direct, metadata.CordonKey, w.v.cfg.Node.LogDirs[0]), "a directory that the controller has too")
	require.Zero(t, set(direct, metadata.CordonKey, "*"))
}
