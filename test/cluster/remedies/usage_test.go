package remedies

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/internal/harness"
)

// Each refused command line is followed by those that its message suggests.
func TestRemediesForCommandLines(t *testing.T) {
	harness.FollowInTurn(t, correctNamesAndFlags, correctAddressesAndProfiles, correctRecordsAndKeys, correctKafkasScripts, createTheFirstTopics,
		spreadKeysAnew, correctLargeInputs, giveCommandsMoreTime, repeatAnErasure)
}

func correctNamesAndFlags(s *harness.Story) {
	const allow, plan = "acl create --operation read --allow-principal ", `reassign start - <<< {"version":1,"partitions":[{"topic":"plain","partition":0,`

	s.Terminal().TypeIn([]harness.TypedLine{
		{Line: "topic describe event", Code: 1, Says: ""}, {Line: "kbroker topic list", Code: 0, Says: "events"},
		{Line: "topic delete --regex plai", Code: 1, Says: "whole name"}, {Line: "kbroker topic list", Code: 0, Says: "plain"},
		{Line: "consume --regex event --until end", Code: 1, Says: "whole name"}, {Line: "kbroker topic list", Code: 0, Says: "events"},
		{Line: "group describe h", Code: 1, Says: "does not exist"}, {Line: "kbroker group list", Code: 0, Says: " g "},
		{Line: "broker drain 9", Code: 1, Says: "there is no broker 9"}, {Line: "kbroker broker list", Code: 0, Says: harness.HostOf(3)},
		{Line: "logdir move plain --broker 1 --to /date", Code: 1, Says: "has the log directory"}, {Line: "kbroker logdir list", Code: 0, Says: "/data"},
		{Line: "transaction describe event", Code: 1, Says: "does not exist"}, {Line: "kbroker transaction list", Code: 0, Says: "events"},
		{Line: "transaction abort events", Code: 1, Says: "no ongoing"}, {Line: "kbroker transaction describe events", Code: 0, Says: "CompleteAbort"},
		{Line: "quorum remove 9", Code: 1, Says: "is not a voter"}, {Line: "kbroker quorum describe", Code: 0, Says: "leader"},
		{Line: "config describe topic plain retention", Code: 1, Says: "no key"}, {Line: "kbroker config describe topic plain --all", Code: 0, Says: "retention.ms"},
		{Line: "config describe broker 1 retention", Code: 1, Says: "no key"}, {Line: "kbroker config describe broker 1 --all", Code: 0, Says: "log.retention.ms"},
		{Line: "config describe group g", Code: 0, Says: "--all shows the defaults"}, {Line: "config describe group g --all", Code: 0, Says: "consumer.session.timeout.ms"},
		{Line: "audit events", Code: 2, Says: "--topic names topics"}, {Line: "audit --topic events", Code: 0, Says: "all replicas agree"},
		{Line: "group reset new --topic state --to-offset 3", Code: 0, Says: "--execute makes the change"},
		{Line: "group reset new --topic state --to-offset 3 --execute", Code: 0, Says: ""}, {Line: "consume state --group new --count 1 --format %o:%k", Code: 0, Says: "3:last"},
		{Line: "produce plain <<< old", Code: 0, Says: ""}, {Line: "topic delete-records plain --all", Code: 0, Says: "--execute deletes the records"}, {Line: "consume plain --until end", Code: 0, Says: "old"},
		{Line: "topic delete-records plain --all --execute", Code: 0, Says: ""}, {Line: "consume plain --offset 0 --partition 0 --count 1", Code: 1, Says: "no record at this --offset"},
		{Line: "tier check --read-throttle 1MB", Code: 2, Says: "needs --verify"}, {Line: "tier check --read-throttle 1MB --verify", Code: 0, Says: ""},
		{Line: "compaction describe", Code: 0, Says: "name the topic to see them"}, {Line: "compaction describe __consumer_offsets", Code: 0, Says: "__consumer_offsets"},
		{Line: "tier describe plain", Code: 1, Says: "remote.storage.enable=true turns that on"},
		{Line: "tier leave plain --cancel", Code: 1, Says: "set remote.storage.enable=true"},
		{Line: "topic alter plain --config remote.storage.enable=true", Code: 0, Says: ""}, {Line: "tier describe plain", Code: 0, Says: "plain"},

		{Line: allow + "ann --topic events", Code: 2, Says: "write User:ann"}, {Line: allow + "User:ann --topic events", Code: 0, Says: "User:ann"},
		{Line: allow + "User:ann --topic ev*", Code: 2, Says: "use a literal * for all, or a prefix without * and --resource-pattern-type prefixed"},
		{Line: allow + "User:all --topic *", Code: 0, Says: ""}, {Line: allow + "User:some --topic ev --resource-pattern-type prefixed", Code: 0, Says: ""},
		{Line: "acl list --topic events --principal User:all", Code: 0, Says: "User:all"}, {Line: "acl list --topic events --principal User:some", Code: 0, Says: "User:some"},
		{Line: allow + "User:ann --topic state --allow-host ::1", Code: 2, Says: "write 0:0:0:0:0:0:0:1"},
		{Line: allow + "User:ann --topic state --allow-host 0:0:0:0:0:0:0:1", Code: 0, Says: "0:0:0:0:0:0:0:1"},

		{Line: "user set ann", Code: 2, Says: "pipe it in, or give --password"},
		{Line: "user set ann --mechanism SCRAM-SHA-256 <<< secret", Code: 0, Says: "ann"}, {Line: "user set bob --password secret", Code: 0, Says: "bob"},
		{Line: "user delete anne", Code: 1, Says: "does not exist"}, {Line: "kbroker user list", Code: 0, Says: "ann"},
		{Line: "user delete ann --mechanism SCRAM-SHA-512", Code: 1, Says: "no SCRAM-SHA-512 password"}, {Line: "kbroker user list", Code: 0, Says: "ann SCRAM-SHA-256"},
		{Line: "user set ann --password secret --mechanism SCRAM-SHA-256 --mechanism SCRAM-SHA-512", Code: 2, Says: "leave the flag out for both"},
		{Line: "user set ann --password secret", Code: 0, Says: ""}, {Line: "user list ann", Code: 0, Says: "ann SCRAM-SHA-512"},

		{Line: "quota set request_percentage=900", Code: 2, Says: "name an entity with --user"},
		{Line: "quota set --user= request_percentage=900", Code: 2, Says: "--default-user selects the default"},
		{Line: "quota set --default-user request_percentage=900", Code: 0, Says: ""}, {Line: "quota list", Code: 0, Says: "900"}, {Line: "quota delete --default-user", Code: 0, Says: ""},
		{Line: "quota set --user ann request_percentage=1MiB", Code: 2, Says: "only for bytes"},
		{Line: "quota set --user ann request_percentage=1 producer_byte_rate=1MiB", Code: 0, Says: ""},
		{Line: "quota delete --user anne", Code: 1, Says: "no such quota"}, {Line: "kbroker quota list", Code: 0, Says: "ann"},
		{Line: "quota set --user ann producer_byte_rate=0", Code: 2, Says: "above 0"}, {Line: "kbroker quota delete… --user ann", Code: 0, Says: ""}, {Line: "quota list --json", Code: 0, Says: "[]"},

		{Line: "leader elect --unclean", Code: 2, Says: "name the topics or partitions"}, {Line: "leader elect events state:0 --unclean", Code: 0, Says: ""},
		{Line: "reassign plan plain", Code: 2, Says: "want --brokers, or a --replication-factor"}, {Line: "kbroker balance", Code: 0, Says: ""},
		{Line: "reassign plan plain --brokers 1,2,3", Code: 0, Says: ""},
		{Line: "reassign plan plain --replication-factor 4", Code: 1, Says: "or lower the replication factor"}, {Line: "reassign plan plain --replication-factor 2", Code: 0, Says: "plain"},
		{Line: plan + `"replicas":[3,2,1],"log_dirs":["/data","any","any"]}]}`, Code: 2, Says: "remove log_dirs"},
		{Line: plan + `"replicas":[3,2,1]}]}`, Code: 0, Says: ""}, {Line: "kbroker logdir move… plain --broker 3 --to /data", Code: 0, Says: ""},
		{Line: "compaction acknowledge state", Code: 2, Says: "with --group or --client, or give --all alone"},
		{Line: "compaction acknowledge state --group g --client c", Code: 0, Says: ""}, {Line: "compaction acknowledge state --all", Code: 0, Says: ""},
		{Line: `schema register t@2 - --type avro <<< "int"`, Code: 2, Says: "give only the subject"}, {Line: `schema register t - --type avro <<< "int"`, Code: 0, Says: ""},
		{Line: "topic delete plai.*", Code: 2, Says: "--regex takes a pattern"}, {Line: "topic delete --regex plai.*", Code: 0, Says: "--execute deletes"},
		{Line: "topic delete --regex plai.* --execute", Code: 0, Says: "plain"}, {Line: "topic create plain", Code: 0, Says: ""},
		{Line: "topic delete __transaction_state", Code: 2, Says: "--internal deletes it all the same"}, {Line: "topic delete __transaction_state --internal", Code: 0, Says: "deleted"},
	}...)
}

func correctAddressesAndProfiles(s *harness.Story) {
	m := s.Terminal()
	m.TypeIn([]harness.TypedLine{
		{Line: "topic list --bootstrap kafka.invalid", Code: 1, Says: "name a broker with --bootstrap HOST:PORT"},
		{Line: "topic list --bootstrap " + harness.HostOf(1) + ":9093", Code: 1, Says: "serves only kbroker quorum, config and feature; give --bootstrap the address of a broker"},
		{Line: "kbroker quorum… describe --bootstrap " + harness.HostOf(1) + ":9093", Code: 0, Says: "leader"},
		{Line: "config describe broker 1 --bootstrap " + harness.HostOf(1) + ":9093", Code: 0, Says: "node.id"},
		{Line: "feature list --bootstrap " + harness.HostOf(1) + ":9093", Code: 0, Says: "kbroker.version"},
		{Line: "topic list --bootstrap " + harness.HostOf(1) + ":9099", Code: 1, Says: "name another with --bootstrap HOST:PORT"}, {Line: "topic list --bootstrap $BROKER", Code: 0, Says: "events"},
		{Line: "schema list --registry http://" + harness.HostOf(1) + ":8099", Code: 1, Says: "--registry names another address"},
		{Line: "schema show s --registry http://" + harness.HostOf(1) + ":8081", Code: 0, Says: "record"},
		{Line: "profile set p --bootstrap $BROKER", Code: 2, Says: "name one with KBROKER_PROFILES"},
	}...)
	m.Env.Bootstrap, m.Env.ProfileFile = "", filepath.Join(m.Dir, "profiles.yaml")
	save(m, "profiles.yaml", "profiles: [")
	m.TypeIn(harness.TypedLine{Line: "topic list", Code: 1, Says: "correct the file or delete it"})
	save(m, "profiles.yaml", "profiles: []")
	save(m, "client", "client.id=operator")
	m.TypeIn([]harness.TypedLine{
		{Line: "profile set p --bootstrap " + harness.HostOf(1) + ":9099", Code: 0, Says: ""}, {Line: "topic list", Code: 1, Says: "the address comes from profile p"},
		{Line: "profile set p --bootstrap $BROKER", Code: 0, Says: ""}, {Line: "topic list", Code: 0, Says: "events"},
		{Line: "topic list --profile q", Code: 2, Says: "there is no profile"}, {Line: "kbroker profile list", Code: 0, Says: "p true"},
		{Line: "profile set q --bootstrap $BROKER --user ann", Code: 2, Says: "--user reads it from the terminal or from standard input"},
		{Line: "profile set q --bootstrap $BROKER --user ann <<< secret", Code: 0, Says: ""}, {Line: "profile list", Code: 0, Says: "ann"},
		{Line: "profile set q --command-config $DIR/client", Code: 2, Says: "an empty value removes a setting"},
		{Line: "profile set q --command-config $DIR/client --user=", Code: 0, Says: ""}, {Line: "topic list --profile q", Code: 0, Says: "events"},
		{Line: "cluster init a.invalid,b.invalid --dir $DIR", Code: 2, Says: "one name or IP address for each node, separated by blanks"},
		{Line: "cluster init a.invalid b.invalid --dir $DIR", Code: 2, Says: "choose another directory with --dir"},
		{Line: "cluster init a.invalid b.invalid --dir $DIR/nodes", Code: 0, Says: "node-2 to b.invalid"},
	}...)
}

// Copies to two leaders use --acks 1: the client waits for its producer id on a mutex, which would stop the virtual clock.
func correctRecordsAndKeys(s *harness.Story) {
	const erase, utf16 = "key erase keyed --yes --wait ", "\xff\xfea\x00\x00\x00"

	m, large := s.Terminal(), strings.Repeat("x", 2000)
	save(m, "lines", "a:1\nb:2\n")
	save(m, "binary", "\x00\x01\n")
	save(m, "hex", "0001\n")
	s.MustRun("topic create keyed --partitions 2 --config cleanup.policy=compact --config max.message.bytes=1000")
	m.TypeIn([]harness.TypedLine{
		{Line: "produce keyed <<< a:1", Code: 1, Says: "only records with a key: --key-separator"},
		{Line: "produce keyed --key-separator : --file $DIR/lines", Code: 2, Says: "give it as standard input: < FILE"},
		{Line: "produce keyed --key-separator : --partition 0 < $DIR/lines", Code: 0, Says: ""}, {Line: "key get keyed b --format value", Code: 0, Says: "2"},
		{Line: "produce keyed --key large --compression none <<< " + large, Code: 1, Says: "no record this large"},
		{Line: "kbroker topic alter keyed --config max.message.bytes=…3000", Code: 0, Says: ""},
		{Line: "produce keyed --key large --compression none <<< " + large, Code: 0, Says: ""}, {Line: "key get keyed large", Code: 0, Says: large},
		{Line: "produce keyed --format json <<< {\"key\":\"\x00\x01\",\"value\":\"\xff\"}", Code: 1, Says: "other bytes belong in keyBase64 and valueBase64"},
		{Line: `produce keyed --format json <<< {"keyBase64":"AAE=","valueBase64":"/w=="}`, Code: 0, Says: ""},
		{Line: "kbroker copy… keyed copied --acks 1", Code: 0, Says: ""}, {Line: "key get copied 0001 --key-format hex --json", Code: 0, Says: `"valueBase64": "/w=="`},
		{Line: "produce keyed --key wide <<< " + utf16, Code: 1, Says: `convert it to UTF-8, or keep its bytes with --delimiter '\n'`},
		{Line: `produce keyed --key wide --delimiter \n <<< ` + utf16, Code: 0, Says: ""}, {Line: "key get keyed wide --format value", Code: 0, Says: utf16},
		{Line: `produce keyed --format json <<< {"key":"far","value":"away","partition":7}`, Code: 1, Says: "--partition -1 chooses by key"},
		{Line: `produce keyed --format json --partition -1 --acks 1 <<< {"key":"far","value":"away","partition":7}`, Code: 0, Says: ""}, {Line: "key get keyed far", Code: 0, Says: "away"},
		{Line: `produce keyed --format json <<< {"key":"far"}`, Code: 1, Says: `a tombstone has "value":null`},
		{Line: `produce keyed --format json --acks 1 <<< {"key":"far","value":null}`, Code: 0, Says: ""}, {Line: "key get keyed far", Code: 3, Says: ""},
		{Line: "copy keyed copied", Code: 1, Says: "--append adds to it"}, {Line: "copy keyed copied --append --acks 1", Code: 0, Says: ""}, {Line: "key get copied wide --format value", Code: 0, Says: utf16},
		{Line: "copy keyed plain", Code: 1, Says: "--repartition chooses"}, {Line: "copy keyed plain --repartition", Code: 1, Says: "or give --allow-expiry"},
		{Line: "copy keyed plain --repartition --allow-expiry", Code: 0, Says: ""}, {Line: "key get plain large", Code: 0, Says: large},

		{Line: "produce keyed --key a --partition 1 <<< 3", Code: 0, Says: ""}, {Line: "consume keyed --table", Code: 0, Says: "in several partitions"},
		{Line: "kbroker key get… keyed a", Code: 0, Says: "the key is in several partitions"},
		{Line: "consume state --offset 999 --partition 0 --count 1", Code: 1, Says: "no record at this --offset"}, {Line: "kbroker topic describe state", Code: 0, Says: "START END"},
		{Line: "consume state --group h --offset 3 --count 1", Code: 2, Says: "takes no --offset"},
		{Line: "kbroker group reset… h --topic state --to-offset 3 --execute", Code: 0, Says: ""}, {Line: "consume state --group h --count 1 --format %o:%k", Code: 0, Says: "3:last"},

		{Line: erase + "--file $DIR/binary", Code: 2, Says: "write binary keys for --key-format hex"},
		{Line: erase + "b --file $DIR/hex", Code: 2, Says: "give either keys or --file"},
		{Line: "key erase keyed --file $DIR/hex", Code: 2, Says: "give their bytes with --key-format hex"},
		{Line: erase + "--file $DIR/hex --key-format hex", Code: 0, Says: "Receipt:"}, {Line: "key get keyed 0001 --key-format hex", Code: 3, Says: ""},
		{Line: erase + `"a"`, Code: 2, Says: "add --ignore near"}, {Line: erase + `"a" --ignore near`, Code: 0, Says: "Nothing was found"},
		{Line: erase + `"a" --exact`, Code: 0, Says: "Receipt:"}, {Line: "key get keyed a --format value", Code: 0, Says: "3"},
		{Line: "key erase keyed a --wait", Code: 2, Says: "add --yes to do it"}, {Line: erase + "a", Code: 0, Says: "Receipt:"}, {Line: "key get keyed a", Code: 3, Says: ""},
		{Line: "key get keyed b --format value", Code: 0, Says: "2"},
	}...)
}

func createTheFirstTopics(original *harness.Story) {
	const noRegistry = "schema.registry.listener=" // The registry would create the first topic.

	c := harness.StartCluster(original.T, harness.NewBucket(), harness.ThreeCombined, append(slices.Clone(harness.StorySettings), noRegistry))
	defer c.Close()
	m := c.Terminal()
	m.TypeIn(harness.TypedLine{Line: "tier check", Code: 2, Says: "set remote.log.storage.system.enable=true and remote.log.storage.url on every broker"})
	c.Close()
	c.Settings = append(slices.Clone(original.Settings), noRegistry)
	c.Each(func(n *harness.Node) error { return n.Start() })
	time.Sleep(5 * time.Second)
	m.TypeIn([]harness.TypedLine{
		{Line: "topic list", Code: 0, Says: "no topics"}, {Line: "topic describe", Code: 0, Says: "no topics"}, {Line: "kbroker topic create… first", Code: 0, Says: ""}, {Line: "topic list", Code: 0, Says: "first"},
		{Line: "tier describe", Code: 0, Says: "no tiered topics; make one with: kbroker topic create NAME --config remote.storage.enable=true"},
		{Line: "topic create second --config remote.storage.enable=true", Code: 0, Says: ""}, {Line: "tier describe", Code: 0, Says: "second"}, {Line: "tier check", Code: 0, Says: ""},
	}...)
}

func correctKafkasScripts(s *harness.Story) {
	const server, scram = " --bootstrap-server $BROKER", " --alter --add-config SCRAM-SHA-256=[password=secret]"

	s.Terminal().TypeIn([]harness.TypedLine{
		{Line: "kafka-configs --describe --entity-type topics --bootstrap-controller " + harness.HostOf(1) + ":9093", Code: 1, Says: "name one, or use --bootstrap-server"},
		{Line: "kafka-configs --describe --entity-type topics --entity-name state --bootstrap-controller " + harness.HostOf(1) + ":9093", Code: 0, Says: "cleanup.policy=compact"},
		{Line: "kafka-configs --describe --entity-type topics" + server, Code: 0, Says: "cleanup.policy=compact"},
		{Line: "kafka-configs --entity-type users --entity-default" + scram + server, Code: 1, Says: "use --entity-type users --entity-name NAME"},
		{Line: "kafka-configs --entity-type users --entity-name carol" + scram + server, Code: 0, Says: ""}, {Line: "user list", Code: 0, Says: "carol"},
		{Line: "kafka-consumer-perf-test --topic state --messages 1" + server, Code: 0, Says: "Use --num-records instead"},
		{Line: "kafka-consumer-perf-test --topic state --num-records 1" + server, Code: 0, Says: "nMsg"},
		{Line: "kafka-producer-perf-test --topic plain --num-records 1 --record-size 1 --throughput -1 --producer-props acks=all" + server, Code: 0, Says: "Use --command-property"},
		{Line: "kafka-producer-perf-test --topic plain --num-records 1 --record-size 1 --throughput -1 --command-property acks=all" + server, Code: 0, Says: "1 records sent"},
		{Line: "kafka-console-consumer --topic state --max-messages 1 --from-beginning --command-property auto.offset.reset=latest" + server, Code: 1, Says: "remove one option"},
		{Line: "kafka-console-consumer --topic state --max-messages 1 --from-beginning" + server, Code: 0, Says: "total of 1 messages"},
		{Line: "kafka-consumer-groups --reset-offsets --group h --topic state --to-latest" + server, Code: 0, Says: "You should add the --dry-run option"},
		{Line: "kafka-consumer-groups --reset-offsets --group h --topic state --to-latest --dry-run" + server, Code: 0, Says: "NEW-OFFSET"},
		{Line: "kafka-acls --remove --topic state" + server, Code: 1, Says: "--force removes without asking"}, {Line: "acl list --topic state --principal User:ann", Code: 0, Says: "User:ann"},
		{Line: "kafka-acls --remove --topic state --force" + server, Code: 0, Says: ""}, {Line: "acl list --topic state --principal User:ann --json", Code: 0, Says: "[]"},
		{Line: "kafka-features" + server, Code: 1, Says: "Type --help for help"}, {Line: "kafka-features --help", Code: 0, Says: "describe"},
		{Line: "zookeeper-shell", Code: 1, Says: "needs no ZooKeeper"}, {Line: "kbroker --help", Code: 0, Says: "topic"},
		{Line: "kafka-streams-groups", Code: 1, Says: ""}, {Line: "kbroker group… list", Code: 0, Says: " g "},
		{Line: "kafka-replica-verification", Code: 1, Says: "does not replace"}, {Line: "kbroker audit --topic …events", Code: 0, Says: "of 1 partition compared: all replicas agree"},
		{Line: "kafka-mirror-maker", Code: 1, Says: ""}, {Line: "kbroker copy… state mirrored", Code: 0, Says: ""}, {Line: "key get mirrored k0 --format value", Code: 0, Says: "0"},
		{Line: "kafka-streams-application-reset", Code: 1, Says: ""},
		{Line: "kbroker group reset… h --topic state --to-earliest --execute", Code: 0, Says: ""}, {Line: "kbroker topic delete… mirrored", Code: 0, Says: ""},
		{Line: "kafka-client-metrics", Code: 1, Says: "Use kafka-configs --entity-type client-metrics"},
		{Line: "kafka-configs --entity-type client-metrics --entity-name m --alter --add-config interval.ms=5000" + server, Code: 0, Says: ""},
		{Line: "kbroker config… describe client-metrics m", Code: 0, Says: "5000"},
		{Line: "kafka-metadata-shell", Code: 1, Says: "Use kafka-dump-log --cluster-metadata-decoder on the files in __cluster_metadata-0"},
		{Line: "kafka-dump-log --cluster-metadata-decoder --files " + strings.Join(s.Nodes[1].PathsIn("/data/__cluster_metadata-0", ".raftlog"), ","), Code: 0, Says: "events"},
	}...)
}

// The second warning comes to an operator who has ignored the first. correctRecordsAndKeys explains --acks 1.
func spreadKeysAnew(s *harness.Story) {
	m := s.Terminal()
	m.TypeIn([]harness.TypedLine{
		{Line: "topic create narrow --partitions 1 --config cleanup.policy=compact", Code: 0, Says: ""}, {Line: "produce narrow --key d <<< old", Code: 0, Says: ""},
		{Line: "topic alter narrow --partitions 2", Code: 0, Says: "produce the records again to a new topic instead"},
		{Line: "topic create wider --partitions 2 --config cleanup.policy=compact", Code: 0, Says: ""}, {Line: "copy narrow wider --repartition --acks 1", Code: 0, Says: ""},
		{Line: "key get wider d", Code: 0, Says: "old"}, {Line: `produce wider --format json --acks 1 <<< {"key":"d","value":null}`, Code: 0, Says: ""}, {Line: "key get wider d", Code: 3, Says: ""},

		{Line: `produce narrow --format json --acks 1 --partitioner java <<< {"key":"d","value":null}`, Code: 0, Says: ""},
		{Line: "audit --topic narrow", Code: 0, Says: "an old value needs a tombstone in its own partition"},
		{Line: `produce narrow --format json --acks 1 --partition 0 <<< {"key":"d","value":null}`, Code: 0, Says: ""}, {Line: "key get narrow d", Code: 3, Says: ""},
		{Line: "compaction run narrow", Code: 0, Says: "--wait shows its progress"}, {Line: "compaction run narrow --wait", Code: 0, Says: "compacted narrow"},
	}...)
}

func correctLargeInputs(s *harness.Story) {
	const plan, table = "reassign plan many --replication-factor 2", "consume large --table --format %k,"

	m := s.Terminal()
	s.CreateTopic("many", 51, 1)
	s.MustRun("topic alter many --config min.insync.replicas=1") // Otherwise a warning would precede the JSON.
	m.TypeIn(harness.TypedLine{Line: plan, Code: 0, Says: "and 1 more; --json lists all"})
	require.Contains(s, m.Screen, "--json writes the plan for kbroker reassign start")
	m.TypeIn(harness.TypedLine{Line: "reassign start - <<< " + s.MustRun(plan+" --json"), Code: 0, Says: "moved 51 partitions"})
	s.MustRun("topic delete many")

	s.CreateTopic("large", 1, 3)
	for i := range 40 {
		s.AppendRecords("large", fmt.Sprint(i, "=", strings.Repeat("x", 900_000)))
	}
	s.Setenv("TMPDIR", filepath.Join(m.Dir, "missing"))
	m.TypeIn(harness.TypedLine{Line: table, Code: 1, Says: "TMPDIR names another directory"})
	s.Setenv("TMPDIR", m.Dir)
	require.Equal(s, 40, strings.Count(s.MustRun(table), ","))
}

// A join must end before the client's first commit is due, which would wait for it on a mutex and stop the virtual clock.
func giveCommandsMoreTime(s *harness.Story) {
	const perfTest = "kafka-consumer-perf-test --topic events --num-records 1 --bootstrap-server $BROKER --timeout "

	s.RestartAllWith("group.initial.rebalance.delay.ms=2000")
	s.Terminal().TypeIn([]harness.TypedLine{
		{Line: "consume events --group slow --from-beginning --count 1 --timeout 500ms", Code: 1, Says: "has not let us in within 500ms; --timeout gives more"},
		{Line: "consume events --group slow --from-beginning --count 1 --timeout 2m --format %k", Code: 0, Says: "k0"},
		{Line: "schema show s --timeout 1ms --registry http://" + harness.HostOf(1) + ":8081", Code: 1, Says: "--timeout gives more time"},
		{Line: "schema show s --timeout 1s --registry http://" + harness.HostOf(1) + ":8081", Code: 0, Says: "record"},
		{Line: "group describe g --timeout 1ms", Code: 1, Says: "--timeout gives more"}, {Line: "group describe g --timeout 10s", Code: 0, Says: "events"},
		{Line: perfTest + "500", Code: 0, Says: "use the --timeout option"},
	}...)
	require.NotContains(s, s.Terminal().TypeIn(harness.TypedLine{Line: perfTest + "60000", Code: 0, Says: "nMsg"}), "WARNING")
}

// The tombstones are refused while the topic lacks a replica in sync.
func repeatAnErasure(s *harness.Story) {
	s.RestartAllWith("remote.log.storage.timeout.ms=2000")
	s.AppendRecords("state", "alice="+harness.MarkedValue)
	s.SetTopicConfigs("state", "min.insync.replicas=3")
	follower := s.Nodes[s.Leader("state", 0).ID%3+1]
	require.NoError(s, follower.Stop())
	s.ExpectCommand(1, eraseFromState+"5s", "not all tombstones were acknowledged, so erase the keys again")
	require.NoError(s, follower.Start())
	s.AwaitInSync()
	requireErasure(s)
}
