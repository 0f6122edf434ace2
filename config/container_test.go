package config

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// container returns the options of a process in an image with these files and mount points.
func container(t *testing.T, files map[string]string, mounts string, env ...string) (o Options, root string) {
	for _, point := range strings.Fields("/ " + imageVolume + " " + mounts) {
		files["proc/self/mounts"] += "/dev/vda " + point + " ext4 rw 0 0\n"
	}
	root = mount(t, files)
	return Options{Env: append(env, ImageRootVariable+"="+root)}, root
}

func TestImageChoosesTheDataDirectory(t *testing.T) {
	t.Chdir("/") // the checkout may lie below one of the mount points
	const own, bitnami, cfg = "/var/lib/kafka/data/kbroker-data", "/bitnami/kafka/data", "KAFKA_CFG_NODE_ID=0"
	for name, c := range map[string]struct{ data, mounts, env, want, warning string }{
		"nothing mounted":          {want: own},
		"Bitnami without a volume": {env: cfg, mounts: "/bitnami/kafka/config /tmp", want: own},
		"Bitnami's single node":    {env: cfg, mounts: "/bitnami", want: bitnami},
		"Bitnami's cluster":        {mounts: "/bitnami/kafka", want: bitnami},
		"Apache's default":         {mounts: "/tmp/kraft-combined-logs", want: "/tmp/kraft-combined-logs"},
		"Confluent's data":         {data: imageVolume, want: imageVolume},
		"an earlier image's data":  {env: cfg, data: own, mounts: "/bitnami", want: own, warning: "not on the volume"},
		"inside Confluent's data":  {data: own + " " + imageVolume, want: own, warning: "holds data too"},
		"copied to Bitnami's":      {env: cfg, data: own + " " + bitnami, want: bitnami, warning: "holds data too"},
		"above the image's volume": {mounts: "/var/lib/kafka", want: "/var/lib/kafka/kbroker-data"},
		"an open console":          {env: "KAFKA_HTTP_CONSOLE_ACCESS=write", want: own, warning: "all the container's addresses"},
		"chosen and hidden":        {env: "KAFKA_LOG_DIRS=" + own, mounts: "/var/lib/kafka", want: own, warning: "not on the volume at"},
		"chosen":                   {env: "KAFKA_LOG_DIR=/data/a", mounts: "/data /bitnami", want: "/data/a"},
		"chosen without a volume":  {env: "KAFKA_LOG_DIRS=/data2", mounts: "/data", want: "/data2", warning: "on no volume"},
	} {
		files := map[string]string{}
		for _, dir := range strings.Fields(c.data) {
			files[dir+"/meta.properties"] = ""
		}
		o, root := container(t, files, c.mounts, c.env)
		loaded, report := load(t, o)
		require.Equal(t, c.want, strings.TrimPrefix(loaded.Node.LogDirs[0], root), name)
		require.Equal(t, c.warning == "", len(report.Warnings) == 0, "%s: %v", name, report.Warnings)
		require.Contains(t, strings.Join(report.Warnings, " "), c.warning, name)
	}
}

func TestRemediesForAnOpenConsole(t *testing.T) {
	for _, address := range []string{"localhost:9644", ":9644"} {
		o, _ := container(t, map[string]string{}, "", "KAFKA_HTTP_CONSOLE_ACCESS=write")
		_, report := load(t, o)
		require.Regexp(t, "set KAFKA_HTTP_LISTENER .*to "+address+" to", report.Warnings)
		o.Env = append(o.Env, "KAFKA_HTTP_LISTENER="+address)
		c, report := load(t, o)
		require.Empty(t, report.Warnings)
		require.Equal(t, address, c.HTTP.Listener)
	}
}

func TestImageKeepsTheDataInAMountedWorkingDirectory(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	o, _ := container(t, map[string]string{}, dir)
	c, _ := load(t, o)
	require.Equal(t, []string{dir + "/kbroker-data"}, c.Node.LogDirs)
}

func TestVariableChangesOnlyItsOwnPropertyInTheImage(t *testing.T) {
	for env, want := range map[string]string{
		"": "localhost:9092", "KAFKA_NUM_PARTITIONS=3": "localhost:9092", "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://a:1": "a:1",
		"KAFKA_LISTENERS=PLAINTEXT://:1": ownHostName() + ":1", "KAFKA_CFG_NUM_PARTITIONS=3": ownHostName() + ":9092",
		"KAFKA_NODE_ID=2 KAFKA_PROCESS_ROLES=broker KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:1": ownHostName() + ":9092",
	} {
		o, _ := container(t, map[string]string{}, "", strings.Fields(env)...)
		c, report := load(t, o)
		require.Equal(t, &Report{}, report, env)
		require.Equal(t, want, c.Node.Advertised[0].Address(), env)
		require.True(t, isWildcardHost(c.Node.Listeners[0].Host), env)
		require.Equal(t, ":9644", c.HTTP.Listener, env)
	}
}

func TestImageFindsThePropertiesFile(t *testing.T) {
	const confluent, bitnami = "/etc/kafka/kafka.properties", "/opt/bitnami/kafka/config/server.properties"
	o, root := container(t, map[string]string{confluent: placeholderHeader, "/opt/kafka/config/server.properties": "node.id=7"}, "")
	for _, o.File = range []string{"", root + confluent} {
		c, _ := load(t, o)
		require.EqualValues(t, 7, c.Node.ID)
	}

	o, _ = container(t, map[string]string{bitnami: placeholderHeader + "\nnode.id=7"}, "", "KAFKA_CFG_LISTENERS=SSL://:9092")
	_, _, err := Load(o)
	require.ErrorContains(t, err, "client certificates need a trust store", "an added line keeps Bitnami's defaults")

	o, _ = container(t, map[string]string{confluent: ""}, "", "KAFKA_PROCESS_ROLES=broker,controller")
	_, _, err = Load(o)
	require.ErrorContains(t, err, "holds no broker setting")
}
