package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/test/long"
)

const withRegistry = "schema.registry.listener=:8081"

// registryClient sends requests to the schema registry of one node.
type registryClient struct {
	*testing.T
	url            string
	dial           peer.DialFunc
	user, password string
}

func (n *clusterNode) registry() registryClient {
	return registryClient{T: n.c.T, url: "http://" + hostOf(n.id) + ":8081", dial: n.c.net.Host("client").Dial}
}

func (r registryClient) do(method, path, body string) (status int, answer string) {
	ctx, cancel := context.WithTimeout(r.Context(), time.Minute) // a node that is killed does not close its connections
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, r.url+path, strings.NewReader(body))
	require.NoError(r, err)
	if r.user != "" {
		req.SetBasicAuth(r.user, r.password)
	}
	resp, err := (&http.Transport{DialContext: r.dial, DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	read, _ := io.ReadAll(resp.Body) // the callers compare it
	return resp.StatusCode, string(read)
}

// want sends a request such as "GET /subjects" and checks the status.
func (r registryClient) want(status int, request, body string) string {
	r.Helper()
	method, path, _ := strings.Cut(request, " ")
	got, answer := r.do(method, path, body)
	require.Equal(r, status, got, "%s at %s: %s", request, r.url, answer)
	return answer
}

// numberedSchema returns one of many schemas that are all compatible.
func numberedSchema(n int) string {
	return fmt.Sprintf(`{"type":"record","name":"R","doc":"%d","fields":[]}`, n)
}

func schemaRequest(n int) string { return fmt.Sprintf(`{"schema":%q}`, numberedSchema(n)) }

func idIn(answer string) int {
	var body struct{ ID int }
	_ = json.Unmarshal([]byte(answer), &body) // an error has no id
	return body.ID
}

func (r registryClient) register(subject string, n int) int {
	r.Helper()
	return idIn(r.want(http.StatusOK, "POST /subjects/"+subject+"/versions", schemaRequest(n)))
}

func (r registryClient) wantSchema(id, n int) {
	r.Helper()
	require.Equal(r, numberedSchema(n), r.want(http.StatusOK, fmt.Sprintf("GET /schemas/ids/%d/schema", id), ""))
}

func (r registryClient) deleteForGood(subject string) {
	r.Helper()
	r.want(http.StatusOK, "DELETE /subjects/"+subject, "")
	r.want(http.StatusOK, "DELETE /subjects/"+subject+"?permanent=true", "")
}

func (c *cluster) alterSchemasTopic(key, value string) (err error) {
	c.admin(func(ctx context.Context, a *kadm.Client) {
		resp, failed := a.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: key, Value: &value}}, model.SchemasTopic)
		require.NoError(c, failed)
		err = resp[0].Err
	})
	return err
}

// registry.R3, also on a broker without a replica, and with a leader that has no listener.
func TestSchemaIsFoundOnEveryBrokerAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined, combined, combined, brokerOnly}, withRegistry)
		defer c.close()
		require.Equal(t, "[]", c.nodes[4].registry().want(http.StatusOK, "GET /subjects", ""))
		c.nodes[4].registry().want(http.StatusNotFound, "DELETE /subjects/s", "")
		require.Nil(t, c.nodes[1].node.Parts().Metadata.Image().Topic(model.SchemasTopic), "only a change creates the topic")
		for n := 1; n <= 8; n++ {
			require.Equal(t, n, c.nodes[int32(n%4+1)].registry().register("s", n))
			var reads sync.WaitGroup
			for _, node := range c.running() {
				for _, path := range []string{fmt.Sprint("/schemas/ids/", n), "/subjects/s/versions/latest", "/schemas"} {
					reads.Go(func() {
						_, answer := node.registry().do(http.MethodGet, path, "")
						assert.Contains(t, answer, fmt.Sprintf(`\"doc\":\"%d\"`, n), "%s on broker %d", path, node.id)
					})
				}
			}
			reads.Wait()
		}

		leader := c.leader(model.SchemasTopic, 0)
		require.NoError(t, leader.stop())
		require.NoError(t, leader.start("schema.registry.listener="))
		c.await("the preferred leader", func() bool { return c.leader(model.SchemasTopic, 0) == leader })
		other := c.nodes[leader.id%4+1].registry()
		require.Equal(t, 9, other.register("s", 9))
		require.Equal(t, "9", other.want(http.StatusOK, "DELETE /subjects/s/versions/latest", ""))
	})
}

func TestSchemasTopicIsProtectedWhileTheRegistryIsOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{controllerOnly, brokerOnly}, "schema.registry.topic.replication.factor=1")
		defer c.close()
		broker := c.nodes[2]
		restart := func(settings ...string) {
			require.NoError(t, broker.stop())
			require.NoError(t, broker.start(settings...))
		}
		deleteTopic := func() (err error) {
			c.admin(func(ctx context.Context, a *kadm.Client) { _, err = a.DeleteTopic(ctx, model.SchemasTopic) })
			return err
		}
		restart(withRegistry)
		require.Equal(t, 1, broker.registry().register("s", 1))
		require.ErrorIs(t, deleteTopic(), kerr.PolicyViolation)
		require.ErrorIs(t, c.alterSchemasTopic("cleanup.policy", "compact,delete"), kerr.InvalidConfig)
		c.admin(func(ctx context.Context, a *kadm.Client) {
			resp, err := a.CreatePartitions(ctx, 1, model.SchemasTopic)
			require.NoError(t, err)
			require.ErrorIs(t, resp.Error(), kerr.InvalidPartitions)
		})

		restart()
		require.NoError(t, c.alterSchemasTopic("cleanup.policy", "delete"))
		restart(withRegistry)
		broker.registry().wantSchema(1, 1)
		require.Contains(t, broker.registry().want(http.StatusUnprocessableEntity, "POST /subjects/s/versions", schemaRequest(2)), "retention")
		require.Contains(t, fmt.Sprint(broker.node.Parts().Problems.Problems()), "cleanup.policy=compact")

		restart()
		require.NoError(t, deleteTopic())
		restart(withRegistry)
		require.Contains(t, broker.registry().want(http.StatusServiceUnavailable, "GET /schemas/ids/1", ""), "Restore it")
		broker.registry().want(http.StatusServiceUnavailable, "POST /subjects/s/versions", schemaRequest(2))
		c.createCompactedSchemasTopic(1)
		require.Equal(t, 2, broker.registry().register("s", 2))
		require.Contains(t, fmt.Sprint(broker.node.Parts().Problems.Problems()), "no default compatibility level", "it was lost with the topic")
		broker.registry().want(http.StatusOK, "PUT /config", `{"compatibility":"BACKWARD"}`)
		require.NotContains(t, fmt.Sprint(broker.node.Parts().Problems.Problems()), "_schemas")
	})
}

func (c *cluster) createCompactedSchemasTopic(replicas int16) {
	c.admin(func(ctx context.Context, a *kadm.Client) {
		_, err := a.CreateTopic(ctx, 1, replicas, map[string]*string{"cleanup.policy": new("compact")}, model.SchemasTopic)
		require.NoError(c, err)
	})
}

// schemaRecords returns the keys in the leader's log.
func (c *cluster) schemaRecords() (keys string) {
	cl := c.client(kgo.ConsumeTopics(model.SchemasTopic))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	for ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { keys += string(r.Key) })
	}
	return keys
}

// registry.R1 and registry.R4: the broker that is cut off has no replica, so compaction does not wait for it.
func TestDeletedSchemaStaysDeletedAndKeepsItsID(t *testing.T) {
	long.Test(t)
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined, brokerOnly}, withRegistry, "schema.registry.topic.replication.factor=1")
		defer c.close()
		c.admin(func(ctx context.Context, _ *kadm.Client) {
			req, topic := kmsg.NewPtrCreateTopicsRequest(), kmsg.NewCreateTopicsRequestTopic()
			topic.Topic, topic.NumPartitions, topic.ReplicationFactor = model.SchemasTopic, -1, -1
			topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1}}}
			for key, value := range map[string]string{
				"cleanup.policy": "compact", "segment.ms": "1000", "delete.retention.ms": "1000", "min.cleanable.dirty.ratio": "0",
			} {
				topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
			}
			req.Topics = append(req.Topics, topic)
			_, err := c.nodes[1].node.Parts().Links.Router.Send(ctx, req)
			require.NoError(t, err)
		})
		first, second := c.nodes[1].registry(), c.nodes[2].registry()
		require.Equal(t, 1, first.register("kept", 1))
		require.Equal(t, 2, first.register("gone", 2))
		second.wantSchema(2, 2)

		c.net.Cut(hostOf(1), hostOf(2))
		c.net.Cut(hostOf(2), hostOf(1))
		second.wantSchema(1, 1)
		require.Equal(t, 1, second.register("kept", 1), "a running producer outlasts the leader's absence")
		second.want(http.StatusServiceUnavailable, "GET /schemas/ids/3", "")
		second.want(http.StatusServiceUnavailable, "GET /subjects", "")
		first.deleteForGood("gone")
		c.compactSchemas(first, "gone", 0)
		time.Sleep(time.Minute)
		require.Contains(t, fmt.Sprint(c.nodes[2].node.Parts().Problems.Problems()), "cannot read _schemas")
		c.net.HealAll()
		c.await("the second broker", func() bool {
			status, _ := second.do(http.MethodGet, "/subjects", "")
			return status == http.StatusOK
		})
		second.want(http.StatusNotFound, "GET /schemas/ids/2", "")

		c.each(func(n *clusterNode) error { return n.stop() })
		c.each(func(n *clusterNode) error { return n.start() })
		require.Equal(t, 3, second.register("new", 3))
	})
}

func TestSchemaIDsSurviveFailovers(t *testing.T) {
	long.Test(t)
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined, combined, combined}, withRegistry)
		defer c.close()
		require.Equal(t, 1, c.nodes[1].registry().register("s", 0))
		var mu sync.Mutex
		schemaOf := map[int]int{1: 0}
		for round := range 3 {
			var clients sync.WaitGroup
			for _, node := range c.running() {
				r := node.registry()
				clients.Go(func() {
					for i := range 5 {
						n := 1000*round + 100*int(node.id) + i
						if _, answer := r.do(http.MethodPost, "/subjects/s/versions", schemaRequest(n)); idIn(answer) > 0 {
							mu.Lock()
							assert.NotContains(t, schemaOf, idIn(answer))
							schemaOf[idIn(answer)] = n
							mu.Unlock()
						}
					}
				})
			}
			time.Sleep(time.Duration(40+7*round) * time.Millisecond)
			leader := c.leader(model.SchemasTopic, 0)
			leader.kill(uint64(round), 0)
			clients.Wait()
			require.NoError(t, leader.start())
			c.awaitInSync()
		}
		require.GreaterOrEqual(t, len(schemaOf), 1+3*2*5, "the brokers that stay up hide the failover")
		for id, n := range schemaOf {
			for _, node := range c.running() {
				node.registry().wantSchema(id, n)
			}
		}
	})
}

func TestUncleanElectionGivesNoSchemaIDTwice(t *testing.T) {
	long.Test(t)
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{controllerOnly, brokerOnly, brokerOnly, brokerOnly}, withRegistry,
			"schema.registry.topic.replication.factor=2")
		defer c.close()
		require.Equal(t, 1, c.nodes[2].registry().register("s", 1))
		require.NoError(t, c.alterSchemasTopic("unclean.leader.election.enable", "true"))
		replicas := c.nodes[2].node.Parts().Metadata.Image().Partition(model.TopicPartition{Topic: model.SchemasTopic}).Replicas
		leader, follower, outsider := c.nodes[replicas[0]], c.nodes[replicas[1]], c.nodes[2+3+4-replicas[0]-replicas[1]].registry()
		require.NoError(t, follower.stop())
		require.Equal(t, 2, outsider.register("s", 2))
		leader.kill(1, 100)
		require.NoError(t, follower.start())
		c.await("the unclean election", func() bool { return c.leader(model.SchemasTopic, 0) == follower })

		require.Equal(t, 3, follower.registry().register("t", 3))
		require.Equal(t, "[1]", outsider.want(http.StatusOK, "GET /subjects/s/versions", ""))
		outsider.wantSchema(3, 3)
		outsider.want(http.StatusNotFound, "GET /schemas/ids/2", "")
	})
}

// registry.R5
func TestRegistryIsAdoptedInPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined, combined, combined}, withRegistry)
		defer c.close()
		c.createCompactedSchemasTopic(3)
		c.createTopic("any", 1, 1)
		old := c.client(kgo.ConsumerGroup("schema-registry"), kgo.ConsumeTopics("any"), kgo.DefaultProduceTopic(model.SchemasTopic))
		defer old.Close()
		c.await("the old registry's group", func() bool {
			_, generation := old.GroupMetadata()
			return generation > 0
		})
		write := func(key, value string) {
			require.NoError(t, old.ProduceSync(t.Context(), kgo.KeyStringRecord(key, value)).FirstErr())
		}
		const oddKey = `{"subject":"gone","version":1,"keytype":"SCHEMA"}`
		write(`{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}`, fmt.Sprintf(`{"id":41,"schema":%q}`, numberedSchema(1)))
		write(oddKey, `{"id":42,"schema":"\"int\""}`)
		write(`{"keytype":"SCHEMA","subject":"gone","version":1,"magic":1}`, "")
		r := c.nodes[1].registry()
		r.wantSchema(41, 1)
		require.Equal(t, 41, r.register("s", 1))
		require.Contains(t, r.want(http.StatusUnprocessableEntity, "POST /subjects/s/versions", schemaRequest(2)), "group schema-registry")

		old.Close()
		time.Sleep(time.Minute)
		require.EqualValues(t, 42, c.nodes[1].node.Parts().Metadata.Image().HighestSchemaID("."), "compaction can no longer take the id away")
		require.Equal(t, 2, strings.Count(c.schemaRecords(), oddKey), "the other spelling has got its tombstone")
		require.Equal(t, 43, r.register("s", 2))
	})
}
