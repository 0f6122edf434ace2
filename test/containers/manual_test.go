package containers

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/manual"
)

func TestManual(t *testing.T) {
	t.Parallel()
	page := manual.Open(t, "deploy/docker.md")
	one, three := page.Commands("Docker"), page.Commands("Three nodes")
	convert, move := page.Commands("A volume with Kafka's data"), page.Commands("Move the data to another volume")
	load := page.Commands("The image of a release")
	// The first two publish the same ports.
	t.Run("one node", func(t *testing.T) { oneNode(t, one) })
	t.Run("three nodes", func(t *testing.T) { threeNodes(t, three) })
	t.Run("earlier image", func(t *testing.T) { dataOfAnEarlierImage(t, move) })
	t.Run("Kafka's data", func(t *testing.T) { dataOfKafka(t, convert) })
	t.Run("release", func(t *testing.T) { imageOfARelease(t, load) })
}

// imageOfARelease uses another name, so that the user's own tags stay.
func imageOfARelease(t *testing.T, recipe []string) {
	s, name, inDir := &shell{t: t}, randomName(), "cd '"+t.TempDir()+"' && "
	tag := name + ":vNUMBER"
	s.run("docker tag kbroker "+tag, inDir+"docker save "+tag+" | gzip -1 >"+name+"-vNUMBER-image.tar.gz", "docker rmi "+tag)
	t.Cleanup(func() { s.run("docker rmi " + tag + " " + name) })
	s.run(inDir + strings.ReplaceAll(strings.Join(recipe, " && "), "kbroker", name))
	require.Contains(t, s.run("docker run --rm "+name+" kbroker version"), "linux/")
}

func awaitPage(t *testing.T, url string) {
	t.Helper()
	eventually(t, func(c *assert.CollectT) {
		resp, err := http.Get(url)
		require.NoError(c, err)
		defer resp.Body.Close()
		require.Equal(c, http.StatusOK, resp.StatusCode, url)
	})
}

func oneNode(t *testing.T, recipe []string) {
	s, name := &shell{t: t}, randomName()
	require.Equal(t, []string{"make image"}, recipe[:len(recipe)-1], "TestMain has run only that")
	start := strings.NewReplacer("--name kafka", "--name "+name, "kbroker-data:", name+":").Replace(recipe[1])
	require.Equal(t, 2, strings.Count(start, name), "the user's own container and volume must stay out of this")
	t.Cleanup(func() { s.run("docker rm --force "+name, "docker volume rm "+name) })
	s.run(start)
	awaitPage(t, "http://localhost:9644/api/topics")
	produceAt(t, "localhost:9092")
	require.Equal(t, "appuser\n", s.run("docker exec "+name+" kbroker profile set dev -b localhost:9092", "docker exec "+name+" whoami"))
	require.Equal(t, "0\n", s.run("docker stop -t 60 "+name, "docker wait "+name), "the signal reaches the node")
	s.run("docker rm "+name, start)
	awaitPage(t, "http://localhost:9644/readyz")
	requireRecordsAt(t, "localhost:9092")
}

func threeNodes(t *testing.T, recipe []string) {
	s := project(t, "docker-compose.yml", "SCHEMA_REGISTRY=on")
	require.Contains(t, s.run(recipe...), "3 of 3 brokers")
	awaitPage(t, "http://localhost:8081/subjects")
	produceAt(t, "localhost:9092")
	deleteKeyWhileReplicaIsAway(s)
	s.replace()
	requireRecordsAt(t, "localhost:9292")
}

// Earlier images kept the data on their own volume even if Bitnami's was mounted.
func dataOfAnEarlierImage(t *testing.T, recipe []string) {
	t.Parallel()
	s := vendorProject(t, "bitnami")
	s.run("KAFKA_LOG_DIRS=kbroker-data docker compose up --wait", "docker compose run --rm init")
	s.produce()
	require.Contains(t, s.run("docker compose up --wait", "docker compose logs"), "not on the volume for /bitnami/kafka/data")
	s.requireRecords()
	s.run(recipe...)
	s.replace()
	s.requireRecords()
}

func dataOfKafka(t *testing.T, recipe []string) {
	if testing.Short() {
		t.Skip("it runs Apache Kafka")
	}
	t.Parallel()
	workspace, err := kafka.NewWorkspace()
	require.NoError(t, err)
	t.Cleanup(func() { workspace.Close() })
	cluster, err := workspace.Start(t.Context(), kafka.Options{Software: kafka.ApacheKafka})
	require.NoError(t, err)
	produceAt(t, cluster.Bootstrap())
	node := cluster.Nodes()[0]
	require.NoError(t, node.Stop(t.Context()))

	for _, v := range []struct{ name, dir, user string }{{"confluent", "/var/lib/kafka/data", "1000"}, {"bitnami", "/bitnami/kafka/data", "1001"}} {
		s := vendorProject(t, v.name, "FROM="+node.LogDir(), "TO="+v.dir)
		const asRoot = "docker compose run --rm -T --user 0 kafka "
		s.run(`tar -C "$FROM" -c . | `+asRoot+"tar -C $TO -x", asRoot+"chown -R "+v.user+":0 $TO")
		const list = asRoot + `find $TO -printf '%p %s %T@\n' 2>/dev/null`
		before := s.run(list)
		refusal := s.refused("docker compose run --rm kafka")
		require.Contains(t, refusal, strings.Replace(recipe[0], " kafka ", " SERVICE ", 1))
		require.Equal(t, v.user == "1001", strings.Contains(refusal, `user: "1001"`), refusal)
		require.Equal(t, before, s.run(list))
		s.env = append(s.env, "RUN_AS="+v.user)
		s.run(recipe...)
		s.requireRecords()
		require.Contains(t, s.run("docker compose stop", "docker compose run --rm kafka kbroker takeover export"), "Kafka's now")
	}
}
