package tier

import (
	"io"
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/storetest"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/tier/holder"
	_ "github.com/kbroker/kbroker/internal/tier/holder/clouds"
	_ "github.com/kbroker/kbroker/internal/tier/holder/s3"
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

const (
	urlSetting    = "remote.log.storage.url"
	keyIDSetting  = "remote.log.storage.s3.access.key.id"
	secretSetting = "remote.log.storage.s3.secret.access.key"
)

// settings are the lines of server.properties that name a store.
type settings map[string]string

func inBucket(endpoint, prefix string) settings {
	return settings{
		urlSetting: "s3://" + bucketName + "/" + prefix, "remote.log.storage.s3.endpoint": endpoint,
		"remote.log.storage.s3.region": "us-east-1", keyIDSetting: keyID, secretSetting: secretKey,
	}
}

func (s settings) with(key, value string) settings {
	changed := maps.Clone(s)
	changed[key] = value
	return changed
}

// open returns the store as a broker with these settings opens it.
func (s settings) open(t *testing.T) objectstore.Store {
	t.Helper()
	var lines []string
	for key, value := range s {
		lines = append(lines, key+"="+value)
	}
	cfg, _, err := config.Load(config.Options{Overrides: lines})
	require.NoError(t, err)
	store, err := holder.OpenConfigured(t.Context(), cfg, vfs.OS{})
	require.NoError(t, err)
	if closer, ok := store.(io.Closer); ok {
		t.Cleanup(func() { closer.Close() })
	}
	return store
}

func TestStores(t *testing.T) {
	if !*enabled {
		t.Skip("run make tier")
	}
	workspace := kit.Workspace(t)

	t.Run("directory", func(t *testing.T) {
		t.Parallel()
		contract := settings{urlSetting: "file://" + t.TempDir()}
		require.NoError(t, contract.open(t).(objectstore.Initializer).Initialize(t.Context()))
		t.Run("contract", func(t *testing.T) { storetest.Run(t, func() objectstore.Store { return contract.open(t) }) })
		t.Run("copies", func(t *testing.T) { runCopies(t, workspace, settings{urlSetting: "file://" + t.TempDir()}) })
		t.Run("cluster", func(t *testing.T) { runTopic(t, workspace, settings{urlSetting: "file://" + t.TempDir()}) })
		t.Run("lost objects", func(t *testing.T) { runLostObjects(t, workspace, settings{urlSetting: "file://" + t.TempDir()}) })
		t.Run("procedures", func(t *testing.T) { runProcedures(t, "-store.directory="+t.TempDir(), true) })
		t.Run("refusal", func(t *testing.T) {
			requireRefusal(t, workspace, settings{urlSetting: "file://" + t.TempDir() + "/not-mounted"}, "there is no directory")
		})
	})
	t.Run("minio", func(t *testing.T) {
		t.Parallel()
		endpoint := startMinIO(t)
		t.Run("features", func(t *testing.T) { testFeatures(t, endpoint) })
		testBucket(t, workspace, endpoint)
		t.Run("copies", func(t *testing.T) { runCopies(t, workspace, inBucket(endpoint, "copies")) })
		t.Run("cluster", func(t *testing.T) { runTopic(t, workspace, withManualsLifecycle(t, endpoint)) })
		t.Run("lost objects", func(t *testing.T) { runLostObjects(t, workspace, inBucket(endpoint, "lost")) })
		t.Run("procedures", func(t *testing.T) { runProceduresInBucket(t, endpoint) })
		t.Run("copied bucket", func(t *testing.T) { runCopy(t, workspace, endpoint) })
		t.Run("refusal", func(t *testing.T) {
			requireRefusal(t, workspace, inBucket(endpoint, "").with(urlSetting, "s3://misspelled"), "there is no bucket misspelled")
		})
	})
	t.Run("seaweedfs", func(t *testing.T) {
		t.Parallel() // it is idle for much of its first half minute
		endpoint := startSeaweedFS(t)
		testBucket(t, workspace, endpoint)
		t.Run("cluster", func(t *testing.T) { runTopic(t, workspace, underManualsPolicy(t, endpoint)) })
		t.Run("refusal", func(t *testing.T) {
			requireRefusal(t, workspace, inBucket(endpoint, "denied").with(keyIDSetting, readerID), "the credentials need s3:")
		})
	})
	testOtherVendors(t, workspace)
}

func testOtherVendors(t *testing.T, workspace *kafka.Workspace) {
	for name, start := range map[string]func(*testing.T) settings{"gcs": startFakeGCS, "azure": startAzurite} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testCloud(t, workspace, start(t))
		})
	}
	t.Run("ceph", func(t *testing.T) {
		t.Parallel()
		endpoint := startCeph(t)
		t.Run("command", func(t *testing.T) { runTestStore(t, workspace, inBucket(endpoint, "command")) })
		testBucket(t, workspace, endpoint)
		t.Run("cluster", func(t *testing.T) { runTopic(t, workspace, inBucket(endpoint, "cluster")) })
	})
}

func testBucket(t *testing.T, workspace *kafka.Workspace, endpoint string) {
	contract := inBucket(endpoint, "contract/with a space")
	t.Run("contract", func(t *testing.T) { storetest.Run(t, func() objectstore.Store { return contract.open(t) }) })
	t.Run("errors", func(t *testing.T) {
		_, err := contract.with(urlSetting, "s3://misspelled").open(t).Head(t.Context(), "a")
		require.ErrorIs(t, err, objectstore.ErrNoBucket)
		for _, key := range []string{keyIDSetting, secretSetting} {
			_, err = contract.with(key, "misspelled").open(t).Put(t.Context(), "a", strings.NewReader("a"), objectstore.IfAbsent())
			require.ErrorIs(t, err, objectstore.ErrDenied)
			require.ErrorContains(t, err, "the credentials are wrong")
		}
	})
	t.Run("restore", func(t *testing.T) { runRestore(t, workspace, inBucket(endpoint, "restore")) })
}
