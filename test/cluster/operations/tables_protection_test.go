package operations

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kbroker/kbroker/internal/admin/placement"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/protection"
	"github.com/kbroker/kbroker/internal/takeover/kraft/offline"
	"github.com/kbroker/kbroker/test/internal/harness"
)

// riskyConfigs has values for the topic configs, and for the brokers' defaults, that bear on what a table keeps.
var riskyConfigs = []struct {
	ofTopic, ofBroker string
	values            []string
}{
	{"cleanup.policy", "log.cleanup.policy", []string{"delete", "compact", "compact, delete", " delete ", ""}},
	{"retention.ms", "log.retention.ms", []string{"-1", "0", " 604800 ", "+1000", "9223372036854775807"}},
	{"retention.bytes", "log.retention.bytes", []string{"-1", "-5", "0", "1"}},
	{"min.compaction.lag.ms", "log.cleaner.min.compaction.lag.ms", []string{"0", "5000"}},
	{"max.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms", []string{"1000", "10000"}},
	{"delete.retention.ms", "log.cleaner.delete.retention.ms", []string{"0", "100000000"}},
	{"segment.ms", "log.roll.ms", []string{"1", "100000"}},
}

// randomAlteration changes the topic t, the brokers' defaults, or both. It never names the protection.
func randomAlteration(rng *rand.Rand) kmsg.Request {
	incremental := &kmsg.IncrementalAlterConfigsRequest{}
	replacing := &kmsg.AlterConfigsRequest{}
	for _, i := range rng.Perm(3)[:1+rng.IntN(3)] {
		res := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: []string{"t", "", "1"}[i]}
		if i == 0 {
			res.ResourceType = kmsg.ConfigResourceTypeTopic
		}
		whole := kmsg.AlterConfigsRequestResource{ResourceType: res.ResourceType, ResourceName: res.ResourceName}
		for range 1 + rng.IntN(2) {
			c := riskyConfigs[rng.IntN(1+rng.IntN(len(riskyConfigs)))]
			name := c.ofBroker
			if i == 0 {
				name = c.ofTopic
			}
			value := &c.values[rng.IntN(len(c.values))]
			op := kmsg.IncrementalAlterConfigOp(rng.IntN(1 + rng.IntN(4)))
			res.Configs = append(res.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: op, Value: value})
			whole.Configs = append(whole.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: name, Value: value})
		}
		incremental.Resources = append(incremental.Resources, res)
		replacing.Resources = append(replacing.Resources, whole)
	}
	if rng.IntN(3) == 0 {
		return replacing
	}
	return incremental
}

func randomAdminRequest(rng *rand.Rand, t *metadata.Topic) kmsg.Request {
	switch rng.IntN(16) {
	case 0:
		return &kmsg.DeleteTopicsRequest{TimeoutMillis: 1000, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &t.Name}}}
	case 1:
		return &kmsg.DeleteTopicsRequest{TimeoutMillis: 1000, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: t.ID}}}
	case 2:
		all := []kmsg.DeleteRecordsRequestTopicPartition{{Partition: rng.Int32N(3), Offset: -1}}
		return &kmsg.DeleteRecordsRequest{TimeoutMillis: 1000, Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: t.Name, Partitions: all}}}
	case 3:
		return &kmsg.CreatePartitionsRequest{TimeoutMillis: 1000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: t.Name, Count: 4}}}
	}
	return randomAlteration(rng)
}

// Dynamic keys: deletion.protection.enable
func TestProtectedTableKeepsEveryKeyUnderRandomRequests(t *testing.T) { // protection.D1
	starts := []string{asTable, "", " -c cleanup.policy=compact,delete -c retention.ms=-1"}
	for seed := range 6 {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withTables(t, func(s tableSite) {
				if seed%len(starts) == 1 {
					s.run(0, "config alter broker default --set log.cleanup.policy=compact")
				}
				s.run(0, "topic create t -p 3"+protect+starts[seed%len(starts)])
				s.write("t", placement.Java, tableKeys, "v", month)
				topic := s.Nodes[1].Node.Parts().Metadata.Image().Topic("t")
				rng := rand.New(rand.NewPCG(uint64(seed), 0))
				cl := s.Client()
				defer cl.Close()
				for range 120 {
					_, err := cl.Broker(1).Request(s.Context(), randomAdminRequest(rng, topic))
					require.NoError(s, err)
					time.Sleep(1100 * time.Millisecond) // Retention runs once.
				}
				s.requireValues("t", map[string]int{"v": tableKeys})

				// The same table is emptied as quickly once it is not protected.
				s.run(0, "topic alter t"+unprotect)
				s.run(0, "topic alter t -c cleanup.policy=delete -c retention.ms=7d -c min.compaction.lag.ms=0")
				time.Sleep(1100 * time.Millisecond)
				s.requireValues("t", map[string]int{})
			})
		})
	}
}

// replaceConfigs sends AlterConfigs for the topic t, and returns the message of a POLICY_VIOLATION or "".
func (s tableSite) replaceConfigs(settings ...string) (refusal string) {
	var configs []kadm.AlterConfig
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		configs = append(configs, kadm.AlterConfig{Name: key, Value: &value})
	}
	s.Admin(func(ctx context.Context, a *kadm.Client) {
		results, err := a.AlterTopicConfigsState(ctx, configs, "t")
		require.NoError(s, err)
		if results[0].Err != nil {
			require.ErrorIs(s, results[0].Err, kerr.PolicyViolation)
			refusal = results[0].ErrMessage
		}
	})
	return refusal
}

func TestAlterConfigsDiscardsNothingByAnOmission(t *testing.T) { // protection.D3
	withTables(t, func(s tableSite) {
		s.run(0, "topic create t -p 3"+asTable)
		s.write("t", placement.Java, tableKeys, "v", month)
		require.Contains(s, s.replaceConfigs("max.message.bytes=5000"), "Add cleanup.policy to the request, with its present value compact")
		require.Empty(s, s.replaceConfigs("cleanup.policy=compact", "retention.ms=-1", "max.message.bytes=5000"))
		require.Contains(s, s.replaceConfigs("cleanup.policy=delete"), "leaves out retention.ms")
		require.Empty(s, s.replaceConfigs("cleanup.policy=compact"), "retention does not apply to a table")
		time.Sleep(3 * time.Second)
		s.requireValues("t", map[string]int{"v": tableKeys})

		require.Empty(s, s.replaceConfigs("cleanup.policy=delete", "retention.ms=1000"), "the request names the loss")
		require.Empty(s, s.replaceConfigs(), "the default keeps more")
	})
}

func TestAlterConfigsDiscardsNothingByOmittingADefault(t *testing.T) { // protection.D3
	withTables(t, func(s tableSite) {
		replace := func() (answer kadm.AlterConfigsResponse) {
			s.Admin(func(ctx context.Context, a *kadm.Client) {
				answers, err := a.AlterBrokerConfigsState(ctx, []kadm.AlterConfig{{Name: "message.max.bytes", Value: new("5000")}}, 1)
				require.NoError(s, err)
				answer = answers[0]
			})
			return answer
		}
		s.run(0, "config alter broker 1 --set log.retention.ms=-1")
		s.run(0, "topic create t -p 1")
		refused := replace()
		require.ErrorIs(s, refused.Err, kerr.PolicyViolation)
		require.Contains(s, refused.ErrMessage, "leaves out log.retention.ms, which topic t inherits")
		s.run(0, "topic alter t -c retention.ms=-1")
		require.NoError(s, replace().Err)
	})
}

func TestProtectedTableNamesTheWayOut(t *testing.T) { // protection.D2
	withTables(t, func(s tableSite) {
		s.run(0, "topic create t -p 3"+asTable)
		s.write("t", placement.Java, tableKeys, "v", month)
		require.Contains(s, s.replaceConfigs(protection.Key+"=true"), "drops cleanup.policy")
		s.runQuietly("topic alter t" + protect)
		require.Contains(s, s.replaceConfigs("max.message.bytes=5000"), "drops cleanup.policy")
		require.Contains(s, s.replaceConfigs(protection.Key+"=false"), "leave out other configs")
		require.Empty(s, s.replaceConfigs("max.message.bytes=5000", "cleanup.policy=compact"))
		s.run(0, "apply --reset-undeclared -f - <<< topics: [{name: t, configs: {cleanup.policy: compact}}]")
		s.run(0, "apply -f - <<< "+s.run(0, "export --only topics", protection.Key))

		cl := s.Client()
		defer cl.Close()
		off := []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: protection.Key, Value: new("false")}}
		resp, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t", Configs: off}, {ResourceType: kmsg.ConfigResourceTypeBroker},
		}}).RequestWith(s.Context(), cl.Broker(1))
		require.NoError(s, err)
		require.Equal(s, kerr.PolicyViolation.Code, resp.Resources[0].ErrorCode)
		s.run(0, "topic describe t", ", protected")

		var refusal string
		for _, line := range []string{
			"topic delete t", "topic delete-records t --all --execute", "topic alter t -p 4", "topic alter t -c cleanup.policy=delete",
			"topic alter t -c segment.ms=1h" + unprotect, "config alter broker default --set log.cleaner.delete.retention.ms=1",
			"topic alter t -p 4" + unprotect,
			"apply --accept-loss -f - <<< topics: [{name: t, configs: {cleanup.policy: delete}}]",
		} {
			refusal = s.run(1, line, "POLICY_VIOLATION", "kbroker topic alter t"+unprotect)
		}
		s.runQuietly("produce t" + rows(0, 10, "-"))
		s.run(0, "key erase t key10 --yes --wait")
		s.requireValues("t", map[string]int{"v": tableKeys - 11})
		s.run(0, "copy t scratch")
		s.Follow(refusal, "topic alter [^']+")
		s.run(0, "topic delete t scratch")
	})
}

func TestProtectedStreamKeepsItsRetentionAndMayGrow(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create t -p 1"+protect)
		s.write("t", placement.Java, 5, "expired", month)
		time.Sleep(2 * time.Second)
		s.write("t", placement.Java, 2, "young", 0)
		s.run(1, "topic delete-records t --all --execute", "is protected")
		s.requireValues("t", map[string]int{"young": 2})
		s.run(1, "config alter broker 1 --set log.retention.ms=1d", "its own retention.ms")
		s.runQuietly("topic alter t -p 2 -c retention.ms=8d")
		s.run(0, "config alter broker 1 --set log.retention.ms=1d")
	})
}

func TestProtectedTableMayInheritFromAFileThatTheControllerLacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, []string{harness.BrokerOnly, harness.ControllerOnly})
		defer c.Close()
		c.Nodes[1].Restart("log.cleanup.policy=compact")
		s := tableSite{c.Terminal()}
		s.run(0, "topic create t -p 1 -r 1"+protect)
		s.run(1, "topic alter t -c cleanup.policy=delete", "is protected")
		s.run(1, "topic alter t -p 2", "is protected")
		s.run(1, "config alter broker default --set log.cleanup.policy=delete", "is protected")
	})
}

func TestProtectedTableKeepsItsDefaultWhenOtherDefaultsConflict(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "config alter broker default --set log.cleanup.policy=compact")
		s.run(0, "topic create t -p 1"+protect)
		s.write("t", placement.Java, tableKeys, "v", month)
		lag := func(broker, bound, value string) kmsg.IncrementalAlterConfigsRequestResource {
			change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: "log.cleaner." + bound + ".compaction.lag.ms", Value: &value}
			return kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: broker,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change}}
		}
		cl := s.Client()
		defer cl.Close()
		both := []kmsg.IncrementalAlterConfigsRequestResource{lag("1", "max", "1000"), lag("", "min", "5000")}
		resp, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: both}).RequestWith(s.Context(), cl.Broker(1))
		require.NoError(s, err)
		time.Sleep(3 * time.Second)
		s.requireValues("t", map[string]int{"v": tableKeys})
		require.Zero(s, resp.Resources[0].ErrorCode)
		require.Zero(s, resp.Resources[1].ErrorCode)
	})
}

func TestProtectedTopicIsRestoredWithItsProtection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := harness.NewBucket()
		lost := harness.NewClusterOnBucket(t, bucket, 1)
		defer lost.Close()
		lost.CreateTiered("t", 1, protection.Key+"=true", "remote.upload.interval.ms=1000")
		lost.AppendRecords("t", "a=1")
		lost.AwaitUploaded("t", 1)
		from := lost.LoseAfterBackup()
		c := harness.NewClusterOnBucket(t, bucket, 1)
		defer c.Close()
		c.Restore("--all" + from)
		c.ExpectCommand(1, "topic delete t", "is protected")
		c.ExpectCommand(1, "topic alter t -c remote.log.leave=discard", "is protected")
		c.ExpectCommand(0, "tier leave t")
		require.Equal(t, []string{"0 a=1"}, c.CommittedRecords("t"))
	})
}

func TestProtectedTopicIsNamedByAnExport(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create t -p 1"+protect)
		s.Close()
		s.GatherCopies(offline.Kbroker)
		result, err := offline.Export(s.Nodes[1].OfflineOptions())
		require.NoError(s, err)
		require.Contains(s, strings.Join(result.Notes, "\n"), protection.Key+` of topic "t" is left out`)
	})
}

func TestProtectedTopicsEndOfProtectionIsAudited(t *testing.T) {
	harness.InWorld(t, func(w *harness.World, a *kadm.Client) {
		w.Create("guarded", 1, map[string]*string{protection.Key: new("true")})
		_, err := a.AlterTopicConfigs(w.Context(), []kadm.AlterConfig{{Name: protection.Key, Value: new("false")}}, "guarded")
		require.NoError(w, err)
		require.Contains(w, w.AuditLines(), "User:ANONYMOUS IncrementalAlterConfigs(guarded) success")
		lines := w.Logs().FilterMessage("audit").All()
		require.Contains(w, fmt.Sprintf("%s", lines[len(lines)-1].ContextMap()["audit"]), `"deletion.protection.enable":"false"`)
	})
}

// reconcile acts as Strimzi's topic operator does: it sets the values of its file that differ, and deletes all other overrides by name.
func reconcile(w *harness.World, a *kadm.Client, topic string, file map[string]string) {
	described, err := a.DescribeTopicConfigs(w.Context(), topic)
	require.NoError(w, err)
	toSet := maps.Clone(file)
	var changes []kadm.AlterConfig
	for _, c := range described[0].Configs {
		value, declared := file[c.Key]
		switch {
		case declared && value == c.MaybeValue():
			delete(toSet, c.Key)
		case !declared && c.Source == kmsg.ConfigSourceDynamicTopicConfig:
			changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: c.Key})
		}
	}
	for key, value := range toSet {
		changes = append(changes, kadm.AlterConfig{Name: key, Value: &value})
	}
	results, err := a.AlterTopicConfigs(w.Context(), changes, topic)
	require.NoError(w, err)
	require.NoError(w, results[0].Err)
}

func TestProtectedTopicStaysSoOnlyIfItsToolDeclaresThat(t *testing.T) {
	harness.InWorld(t, func(w *harness.World, _ *kadm.Client) {
		tool := kadm.NewClient(w.Client(kgo.ClientID("topic-operator")))
		defer tool.Close()
		warnings := func() []observer.LoggedEntry { return w.Logs().FilterMessageSnippet("no longer protected").All() }
		w.Create("t", 1, map[string]*string{"cleanup.policy": new("compact")})
		file := map[string]string{"cleanup.policy": "compact", protection.Key: "true"}
		for range 2 {
			reconcile(w, tool, "t", file)
			_, err := tool.DeleteTopic(w.Context(), "t")
			require.ErrorIs(w, err, kerr.PolicyViolation)
		}

		drop := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: protection.Key}}
		_, err := tool.ValidateAlterTopicConfigs(w.Context(), drop, "t")
		require.NoError(w, err)
		refused, err := tool.AlterTopicConfigs(w.Context(), append(drop, kadm.AlterConfig{Name: "segment.ms", Value: new("5000")}), "t")
		require.NoError(w, err)
		require.ErrorIs(w, refused[0].Err, kerr.PolicyViolation)
		require.Empty(w, warnings())

		delete(file, protection.Key)
		reconcile(w, tool, "t", file)
		_, err = tool.AlterTopicConfigs(w.Context(), drop, "t")
		require.NoError(w, err)
		require.Len(w, warnings(), 1)
		require.Equal(w, zap.WarnLevel, warnings()[0].Level)
		require.Subset(w, warnings()[0].ContextMap(), map[string]any{"topic": "t", "client_id": "topic-operator", "principal": "User:ANONYMOUS"})
		_, err = tool.DeleteTopic(w.Context(), "t")
		require.NoError(w, err)
	})
}

func TestProtectedTopicIsNotNamedToAUserWhoMayNotSeeIt(t *testing.T) {
	withTables(t, func(s tableSite) {
		const shorten = "config alter broker default --set log.retention.ms=1d"
		s.run(0, "topic create layoffs -p 1"+protect)
		s.run(1, shorten, "Topic layoffs is protected")
		s.run(0, "acl create --allow-principal User:hr --operation all --topic layoffs")
		require.NotContains(s, s.run(1, shorten, "POLICY_VIOLATION", "retention.ms"), "layoffs")
	}, harness.WithAuthorizer, harness.OpenWithoutACLs)
}
