# The clients that kbroker is tried with, see doc.go. `cases` is what must pass on Apache Kafka; `later` names the cases that
# kbroker cannot serve yet and what they wait for; `skips` names those that are left out, with the reason.
# `secure` holds what differs with TLS, SCRAM and ACLs, see secure.go.

- name: kcat
  about: kcat 1.7.1 with librdkafka 2.0.2 (Debian)
  product: kcat 1.7.1
  runner: kcat
  secure:
    only: [producer without rights, consumer without rights]
  cases: 24

- name: kgo
  about: franz-go 1.22.4, its own test suite
  product: franz-go 1.22.4 (Go)
  runner: go tests
  with:
    module: github.com/twmb/franz-go@v1.22.4
    package: pkg/kgo
    run: ^(TestUnknownGroupOffsetFetchPinned|TestPing|TestIssue|TestShareGroup|TestConsume|TestDirectPartitionPurge|TestAddRemovePartitions|TestPause|TestPooling|TestGroup|TestHookPollStart|TestClient_Produce|TestTxnEtl|Test848)
    env: KGO_SEEDS=ADDR KGO_TEST_RF=3 KGO_TEST_RECORDS=20000 KGO_TEST_MAX_TOPIC_PARTS=7 KGO_LOG_LEVEL=none
  nodes: 3
  config:
    auto.create.topics.enable: "true"
    default.replication.factor: "3"
  secure:
    skips:
      TestIssue769: sets a dialer of its own, which the client refuses beside TLS
    with:
      env: KGO_TEST_TLS=ca:{ca} KGO_TEST_SCRAM={user}:{password}:512
      edit: append(opts, DialTLSConfig(testCert)) => append(opts, DialTLSConfig(testCert), SASL(saslScram))
  cases: 39
  skips:
    TestIssueProduceBrokerTooOldFailsRecords: needs a broker without message format 2

- name: kgo-cluster
  about: franz-go 1.22.4, its tests of groups and transactions on three nodes, over connections that break
  product: franz-go 1.22.4 (Go)
  runner: go tests
  with:
    module: github.com/twmb/franz-go@v1.22.4
    package: pkg/kgo
    run: ^(TestTxnEtl|TestGroupETL|TestGroupSimple)$
    env: KGO_SEEDS=ADDR KGO_TEST_RF=3 KGO_TEST_RECORDS=20000 KGO_TEST_MAX_TOPIC_PARTS=7 KGO_LOG_LEVEL=none KGO_TEST_CHAOS=1
  nodes: 3
  secure:
    never: breaks connections with a dialer of its own, which the client refuses beside TLS
  cases: 3

- name: kafka-go
  about: segmentio/kafka-go 0.4.51, its own test suite
  product: segmentio/kafka-go 0.4.51 (Go)
  caveat: Its tests of transaction requests skip themselves on Kafka 3.0 and later.
  runner: go tests
  with:
    module: &kafka-go github.com/segmentio/kafka-go@v0.4.51
    run: ^Test(Client|Conn|Reader|Writer|ConsumerGroup|Dialer|V1Batch|Batch|MessageSetReader|ReadPartitions|Issue|ErrorCannotConnect|CloseLeavesGroup|OffsetFetchRequest|AlterUserScram|DescribeUserScram|Rebalance|UnsupportedSASL)
    env: KAFKA_VERSION=4.0.0 KAFKA_SKIP_NETTEST=1
    edit: |
      localhost => HOST
      9092 => PORT
  config:
    auto.create.topics.enable: "true"
  secure:
    config: {allow.everyone.if.no.acl.found: "true"}
    with:
      env: SSL_CERT_FILE={ca}
      add: kafka-go.go.txt
      edit: |
        connCfg ConnConfig) (*Conn, error) { => connCfg ConnConfig) (*Conn, error) { d = compatDialer(*d)
        t.TLS, => compatTLS,
        t.SASL, => compatSASL,
    only: [TestClientCreateACLs, TestClientDeleteACLs, TestClientDescribeACLs]
    skips:
      TestDialerTLS: brings a TLS proxy of its own for a plaintext broker
      TestConn/writing_a_message_to_a_closed_kafka_connection_should_fail: expects the error type of a plain socket
  cases: 72
  skips:
    TestClientAddOffsetsToTxn: skips itself on Apache Kafka 3.0 and later
    TestClientAddPartitionsToTxn: skips itself on Apache Kafka 3.0 and later
    TestClientInitProducerId: skips itself on Apache Kafka 3.0 and later
    TestClientAlterConfigs: reads a change back before Apache Kafka shows it
    TestClientIncrementalAlterConfigs: reads a change back before Apache Kafka shows it
    TestDescribeUserScramCredentials: reads a change back before Apache Kafka shows it
    TestClientElectLeaders: gives the election no time, which Apache Kafka answers with a time-out
    TestConn/test_delete_topics: asks for deleted topics, which creates them
    TestConn/test_delete_topics_with_an_invalid_topic: asks for deleted topics, which creates them
    TestReaderConsumerGroup/consumer_group_commits_on_close: panics in the test itself
    TestReaderConsumerGroup/verify_offset_committed_when_using_interval_committer: panics in the test itself
    TestReaderConsumerGroup/verify_offset_committed: panics in the test itself
    TestReaderConsumerGroup/consumer_group_rebalance: expects two readers to take turns while their group rebalances
    TestReaderReadCompactedMessage: wants segments of 200 bytes, which Apache Kafka refuses since 4.0
    TestConsumerGroupWithMissingTopic: skips itself
    TestRebalanceTooManyConsumers: joins a group for a topic that Apache Kafka is still creating
    TestClientTxnOffsetCommit: skips itself on Apache Kafka 3.0 and later
    TestUnsupportedSASLMechanism: needs a SASL listener on port 9093
    TestWriter/writing_a_message_with_SASL_Plain_authentication: needs a SASL listener on port 9093

- name: librdkafka
  about: librdkafka 2.16.0, its own test suite in quick mode
  product: librdkafka 2.16.0 (C)
  runner: librdkafka
  with:
    omit: &share ^01[78]._share_consumer
    thorough: 0018 0019 0026 0045 0050 0061 0082 0089 0102 0122 0132
    parts: |
      0081_admin unclean_destroy CreateTopics DeleteTopics CreatePartitions AlterConfigs IncrementalAlterConfigs DescribeConfigs DescribeConfigs_groups DeleteRecords ListConsumerGroups DescribeConsumerGroups DescribeTopics DescribeCluster DeleteGroups DeleteConsumerGroupOffsets ListOffsets AlterConsumerGroupOffsets ListConsumerGroupOffsets UserScramCredentials CreateAcls DescribeAcls DeleteAcls
      0103_transactions misuse_txn basic_producer_txn consumer_producer_txn fenced_txn empty_txn wmark_isolation_level txn_abort_control_message_leader_epoch
  nodes: 3
  config: &rdkafka
    auto.create.topics.enable: "true"
    default.replication.factor: "3"
    broker.rack: RACK{id}
    replica.selector.class: org.apache.kafka.common.replica.RackAwareReplicaSelector
    num.partitions: "4"
    # Members that join one after the other are to find themselves in one generation.
    group.initial.rebalance.delay.ms: "1000"
  secure:
    config: {allow.everyone.if.no.acl.found: "true", connections.max.reauth.ms: "10000"}
    only: [0109_auto_create_topics, 0115_producer_auth, 0119_consumer_auth, 0135_sasl_credentials, 0142_reauthentication,
      0081_admin CreateAcls, 0081_admin DescribeAcls, 0081_admin DeleteAcls]
    skips:
      0016_client_swname: &itself skips itself with TLS or SASL
      0018_cgrp_term: *itself
      0049_consume_conn_close: *itself
      0052_msg_timestamps: *itself
      0068_produce_timeout: *itself
      0075_retry: *itself
      0077_compaction: *itself
      0093_holb_consumer: its re-authentication times out behind its own waiting JoinGroup, on Apache Kafka too
      0098_consumer_txn: *itself
      0115_producer_auth: *itself
      0119_consumer_auth: *itself
  cases: 114
  skips:
    0028_long_topicnames: known to fail, as librdkafka says
    0047_partial_buf_tmout: known to fail, as librdkafka says
    0092_mixed_msgver: needs a topic that is stored in message format 1
    0097_ssl_verify: needs the certificates of librdkafka's own test cluster
    0126_oauthbearer_oidc: needs an OIDC provider

- name: librdkafka-consumer
  about: librdkafka 2.16.0, its tests of groups with group.protocol=consumer
  product: librdkafka 2.16.0 (C)
  runner: librdkafka
  with:
    protocol: consumer
    run: ^(0018|0026|0029|0030|0033|0045_subscribe_update$|0045_resubscribe|0045_subscribe_many|0050|0056|0069|0081|0089|0091|0093|0102|0103|0113|0118|0122|0130|0140)
    thorough: 0018 0026 0045 0050 0089 0102 0122
    parts: |
      0045_subscribe_update regex
      0045_resubscribe_with_regex resubscribe_with_regex
      0081_admin ListConsumerGroups DescribeConsumerGroups DeleteGroups DeleteConsumerGroupOffsets AlterConsumerGroupOffsets
      0103_transactions consumer_producer_txn
  nodes: 3
  config: *rdkafka
  secure:
    skips:
      0018_cgrp_term: *itself
  cases: 25
  skips:
    0045_subscribe_many_updates: the client stops its heartbeats if it unsubscribes during a revocation, on Apache Kafka too

- name: librdkafka-share
  about: librdkafka 2.16.0, its tests of share groups
  product: librdkafka 2.16.0 (C)
  caveat: One concurrency test of share groups is left out. On a busy machine it misses its own deadlines, with Kafka too.
  runner: librdkafka
  with: {run: *share, thorough: all}
  nodes: 3
  config:
    <<: *rdkafka
    group.share.min.record.lock.duration.ms: "1000"
    # Every subtest waits a heartbeat for its assignment.
    group.share.heartbeat.interval.ms: "1000"
    group.share.min.heartbeat.interval.ms: "1000"
  cases: 13
  skips:
    0174_share_consumer_concurrency: its producers flush every few records, and on a busy machine miss its deadlines, on Apache Kafka too

- name: sarama
  about: IBM/sarama 1.62.0, its own functional tests
  product: IBM/sarama 1.62.0 (Go)
  runner: go tests behind toxiproxy
  with:
    toxiproxy: 2.11.0
    module: github.com/IBM/sarama@v1.62.0
    tags: functional
    run: ^Test(Func|VersionMatrix|ConsumerHighWaterMarkOffset|ConsumerPartialBatchRecovery|ReadOnlyAndAllCommittedMessages|ConsumerGroupDeadlock|ConsumerFetchFollowerFailover|Java|Interceptors|AsyncProducerRemoteBrokerClosed)
    env: KAFKA_VERSION=4.4.0
    edit: |
      fmt.Sprintf("127.0.0.1:%d", 29090+i) => proxy.ListenAddr
      if FunctionalTestEnv.UsingExisting { => if false {
      require.NoError(t, <-stderrErrCh) => <-stderrErrCh
  nodes: 5
  config:
    auto.create.topics.enable: "false"
    default.replication.factor: "2"
    broker.rack: "{id}"
    replica.selector.class: org.apache.kafka.common.replica.RackAwareReplicaSelector
  secure:
    with:
      env: SSL_CERT_FILE={ca}
      add: sarama.go.txt
      require: github.com/xdg-go/scram@v1.1.2
      edit: // config.Consumer.Retry.Backoff = 0 => compatLogin(config)
    skips:
      TestFuncProducingNoResponse: counts responses, and does not expect those of authentication
  cases: 70
  skips:
    TestReadOnlyAndAllCommittedMessages: skips itself

- name: dump-log
  about: DumpLogSegments of Apache Kafka 4.4.0, and its broker, on the files that a broker leaves
  runner: dump-log
  config:
    # Transactions are written by hand here, without their coordinator.
    transaction.partition.verification.enable: "false"
  secure:
    never: reads files, and makes no connection
  cases: 17

# Clients of other languages, all with the cases of ../clients/cases.txt.

- name: confluent-kafka
  about: confluent-kafka 2.16.2 (Python, librdkafka 2.16)
  product: confluent-kafka 2.16.2 (Python)
  runner: python
  with: {client: confluent}
  cases: 35

- name: kafka-python
  about: kafka-python 3.0.12
  product: kafka-python 3.0.12
  caveat: The client has no KIP-848 groups.
  runner: python
  with: {client: kafka_python}
  cases: 34
  skips:
    consumer protocol: &lacks the client does not have it

- name: aiokafka
  about: aiokafka 0.14.0 (Python)
  product: aiokafka 0.14.0 (Python)
  caveat: The client has no KIP-848 groups or cooperative rebalancing.
  runner: python
  with: {client: aiokafka}
  cases: 32
  skips:
    cooperative rebalance: *lacks
    group deletion: *lacks
    consumer protocol: *lacks

- name: kafkajs
  about: kafkajs 2.2.4 (Node.js)
  product: KafkaJS 2.2.4 (Node.js)
  caveat: The client has no KIP-848 groups, cooperative rebalancing or static members.
  runner: node
  with: {client: kafkajs}
  cases: 32
  skips:
    cooperative rebalance: *lacks
    static member: *lacks
    consumer protocol: *lacks

- name: kafka-javascript
  about: confluent-kafka-javascript 1.11.1 (Node.js, librdkafka 2.16)
  product: confluent-kafka-javascript 1.11.1 (Node.js)
  caveat: The client returns null for empty keys and values.
  runner: node
  with: {client: confluent}
  cases: 30
  skips:
    null keys and values: the client gives null for what is empty
    more partitions: *lacks
    topic configuration: *lacks
    broker configuration: *lacks
    cluster: *lacks

- name: java
  about: Apache Kafka's Java clients 4.4.0
  product: Kafka's Java clients 4.4.0
  runner: java
  cases: 35

- name: java-3.9
  about: Apache Kafka's Java clients 3.9.1
  product: Kafka's Java clients 3.9.1
  runner: java
  with: &java3 {version: 3.9.1}
  cases: 35

- name: kafka-tools
  about: 25 of Apache Kafka's own tools, 4.4.0
  product: Kafka's command-line tools 4.4.0
  runner: tools
  with: {script: tools.txt, abandon: abandoned}
  config:
    # The compaction tester wants something to clean, soon.
    log.segment.bytes: "1048576"
    log.cleaner.backoff.ms: "200"
    log.cleaner.min.cleanable.ratio: "0.01"
    # Apache Kafka allocates this anew when its configuration changes, and the test's heap is small.
    log.cleaner.dedupe.buffer.size: "10485760"
    # So that a transaction can be left hanging.
    transaction.partition.verification.enable: "false"
  secure:
    only: [acls]
    skips:
      log compaction: &plaintext the tool takes no client properties
  cases: 17

- name: streams-tool
  about: kafka-streams-groups of Apache Kafka 4.4.0
  product: Kafka's command-line tools 4.4.0
  runner: streams tools
  with: {script: tools-streams.txt}
  config:
    # The member sends no heartbeats while the tool runs.
    group.streams.session.timeout.ms: "600000"
    group.streams.max.session.timeout.ms: "600000"
  cases: 4

- name: streams-state
  about: Kafka Streams 4.4.0 with a state directory that has missed a tombstone
  runner: streams state
  config:
    compaction.coordination.reset.clients: named-*-global-consumer
    log.cleaner.backoff.ms: "200"
    log.cleaner.max.compaction.lag.ms: "500"
    log.cleaner.delete.retention.ms: "1000"
  cases: 3

- name: kafka-scripts
  about: kbroker's stand-ins for Kafka's scripts, compared with the tools of 4.4.0
  runner: scripts
  cases: 8

- name: connect
  about: Kafka Connect 4.2.0, its connectors for files, and MirrorMaker 2
  product: Kafka Connect and MirrorMaker 2, 4.2.0
  caveat: Only the file and MirrorMaker connectors are tested.
  runner: connect
  with: {version: 4.2.0}
  config:
    auto.create.topics.enable: "true"
  cases: 3

- name: cluster-tools
  about: Apache Kafka's tools for clusters, 4.4.0
  product: Kafka's command-line tools 4.4.0
  runner: tools
  with: {script: tools-cluster.txt}
  nodes: 3
  config:
    # Leaders are where the script has put them.
    auto.leader.rebalance.enable: "false"
  secure:
    skips:
      replica verification: *plaintext
  cases: 8

# Old clients. All but Burrow have the cases of oldclients.go.

- name: telegraf
  about: Telegraf 1.35.2, its consumer with default settings and its producer
  product: Telegraf 1.35.2
  runner: telegraf
  with: &telegraf
    module: github.com/influxdata/telegraf@v1.35.2
    package: cmd/telegraf
    tags: custom,inputs.kafka_consumer,inputs.file,outputs.kafka,outputs.file,parsers.influx,serializers.influx
  legacy: true
  secure: &plain
    config:
      sasl.enabled.mechanisms: PLAIN
      listener.name.secure.plain.sasl.jaas.config: org.apache.kafka.common.security.plain.PlainLoginModule required user_client="compat-secret";
  cases: 8

- name: burrow
  about: Burrow 1.2.1 (Debian)
  product: Burrow 1.2.1
  caveat: Set `offsets.topic.format.version=2.0`.
  runner: burrow
  legacy: true
  secure: *plain
  cases: 4

- name: kafka-node
  about: kafka-node 5.0.0 (Node.js)
  product: kafka-node 5.0.0 (Node.js)
  caveat: Snappy is not tested.
  runner: old node
  with: {client: kafka-node}
  legacy: true
  secure: *plain
  cases: 6
  skips:
    codec snappy: needs an optional native module
    codec lz4: *lacks

- name: kafkajs-1.0
  about: kafkajs 1.0.0 (Node.js)
  product: KafkaJS 1.0.0 (Node.js)
  runner: old node
  with: {client: kafkajs}
  legacy: true
  secure: *plain
  cases: 6
  skips:
    codec snappy: *lacks
    codec lz4: *lacks

- name: kafka-python-0.9
  about: kafka-python 1.4.7 with api_version 0.9
  product: kafka-python 1.4.7
  runner: old python
  with: {protocol: "0.9"}
  legacy: true
  secure: &kerberos
    never: the protocol of Kafka 0.9 has only Kerberos
  cases: 8

- name: kafka-python-0.10
  about: kafka-python 1.4.7 with api_version 0.10.1
  product: kafka-python 1.4.7
  runner: old python
  with: {protocol: 0.10.1}
  legacy: true
  secure: *plain
  cases: 8

- name: librdkafka-1.7
  about: librdkafka 1.7.0, from the wheel of confluent-kafka
  product: librdkafka 1.7.0 (C)
  runner: old librdkafka
  legacy: true
  secure: *plain
  cases: 8

- name: sarama-0.9
  about: IBM/sarama 1.62.0 at V0_9_0_1
  product: IBM/sarama 1.62.0 set to Kafka 0.9 or 0.10
  runner: old go
  with: &sarama {protocol: 0.9.0.1, module: github.com/IBM/sarama@v1.62.0, package: driver, add: old-sarama.go.txt}
  legacy: true
  secure: *kerberos
  cases: 6
  skips:
    codec lz4: *lacks
    rebalance: *lacks

- name: sarama-0.10
  about: IBM/sarama 1.62.0 at V0_10_2_0
  product: IBM/sarama 1.62.0 set to Kafka 0.9 or 0.10
  runner: old go
  with: {<<: *sarama, protocol: 0.10.2.0}
  legacy: true
  secure: *plain
  cases: 8

- name: sarama-0.11
  about: IBM/sarama 1.62.0 at V0_11_0_0
  product: IBM/sarama 1.62.0 (Go)
  runner: old go
  with: {<<: *sarama, protocol: 0.11.0.0}
  secure: *plain
  cases: 8

# The logs of shapes.go. Each reader is a case.

- name: shapes
  about: The current clients and Faust 0.15.3, on logs that only kbroker produces
  runner: log shapes
  readers:
    kgo: {driver: kgo}
    kcat: {driver: kcat}
    confluent-kafka: {driver: python, with: {client: confluent}}
    kafka-python: {driver: python, with: {client: kafka_python}}
    aiokafka: {driver: python, with: {client: aiokafka}}
    faust: {driver: faust, prints: table}
    kafkajs: {driver: node, with: {client: kafkajs}}
    kafka-javascript: {driver: node, with: {client: confluent}}
    java: {driver: java}
    java-3.9: {driver: java, with: *java3}
    kafka-go:
      driver: go
      with: {module: *kafka-go, package: driver, add: kafka-go-consumer.go.txt}
      one isolation: true
    sarama: {driver: go, with: {<<: *sarama, protocol: 4.0.0}}
    sarama-0.11: {driver: go, with: {<<: *sarama, protocol: 0.11.0.0}}
  config: &shapes
    log.cleaner.backoff.ms: "200"
    log.initial.task.delay.ms: "0"
    log.retention.check.interval.ms: "500"
    remote.log.storage.system.enable: "true"
    remote.log.manager.task.interval.ms: "200"
    remote.log.backup.interval.ms: "1000"
    remote.log.delete.grace.ms: "2000"
    remote.log.delete.delay.ms: "3600000"
  secure: &stored
    never: its cases concern what is stored, not the connection
  cases: 13

- name: shapes-old
  about: The old clients, on logs that only kbroker produces
  runner: log shapes
  readers:
    telegraf: {driver: telegraf, with: *telegraf, one isolation: true, prints: values}
    kafka-node: {driver: old node, with: {client: kafka-node}, one isolation: true}
    kafkajs-1.0: {driver: old node, with: {client: kafkajs}, one isolation: true}
    kafka-python-0.9: {driver: old python, with: {protocol: "0.9"}, one isolation: true}
    kafka-python-0.10: {driver: old python, with: {protocol: 0.10.1}, one isolation: true}
    librdkafka-1.7: {driver: old librdkafka, one isolation: true}
    sarama-0.9: {driver: go, with: *sarama, one isolation: true}
    sarama-0.10: {driver: go, with: {<<: *sarama, protocol: 0.10.2.0}, one isolation: true}
  config: *shapes
  legacy: true
  secure: *stored
  cases: 8

- name: erased
  about: The current clients, on logs with erased records
  runner: log shapes
  readers:
    kgo: {driver: kgo}
    confluent-kafka: {driver: python, with: {client: confluent}}
    kafka-python: {driver: python, with: {client: kafka_python}}
    aiokafka: {driver: python, with: {client: aiokafka}}
    kafkajs: {driver: node, with: {client: kafkajs}}
    java: {driver: java}
    kafka-go:
      driver: go
      with: {module: *kafka-go, package: driver, add: kafka-go-consumer.go.txt}
      one isolation: true
    sarama: {driver: go, with: {<<: *sarama, protocol: 4.0.0}}
    sarama-0.11: {driver: go, with: {<<: *sarama, protocol: 0.11.0.0}}
  config:
    <<: *shapes
    log.segment.delete.delay.ms: "500"
    record.erasure.enable: "true"
  secure: *stored
  cases: 9

- name: erased-poison
  about: Kafka Streams 4.4.0 and Kafka Connect 4.2.0, stopped by records that are then erased
  runner: poison
  with: {version: 4.2.0}
  config:
    log.cleaner.backoff.ms: "200"
    log.segment.delete.delay.ms: "500"
    record.erasure.enable: "true"
  secure: *stored
  cases: 2

- name: schemas-python
  about: confluent-kafka 2.16.2, its serializers for Avro, Protobuf and JSON Schema, with references
  product: The schema registry's serializers in confluent-kafka 2.16.2 (Python)
  runner: python serializers
  nodes: 3
  config: &registry {schema.registry.listener: "127.0.0.1:0"}
  secure: &https
    config: {schema.registry.ssl.enable: "true"}
  cases: 18

- name: erasure
  about: kbroker key erase on keys from Kafka Streams 4.4.0, Connect's JsonConverter and the serializers of confluent-kafka 2.16.2
  runner: erasure
  config: *registry
  secure:
    never: its case concerns the form of keys
  cases: 1

- name: schemas-node
  about: "@confluentinc/schemaregistry 1.10.1, its serializers for Avro, Protobuf and JSON Schema, with references"
  product: "@confluentinc/schemaregistry 1.10.1 (Node.js)"
  runner: node serializers
  nodes: 3
  config: *registry
  secure: *https
  cases: 18

- name: schemas-java
  about: Confluent's registry client for Java as Flink 2.3.0 bundles it, and Protobuf schemas as Wire 7.2.2 prints them
  product: Confluent's registry client in Flink 2.3.0 (Java)
  runner: java registry
  with: {flink: 2.3.0, wire: 7.2.2}
  config: *registry
  secure:
    never: its cases concern the spelling of schemas, not the connection
  cases: 3

- name: avro-java
  about: Apache Avro 1.12.2 for Java, as the judge of 5,000 generated pairs of schemas
  runner: avro judge
  with: {version: 1.12.2}
  config: *registry
  secure:
    never: uses no connection
  cases: 5

- name: schemas-go
  about: franz-go's sr 1.9.0, its own tests with kbroker in the place of their mock; the words of errors and further fields may differ
  product: franz-go's sr 1.9.0 (Go)
  runner: go registry tests
  with:
    module: github.com/twmb/franz-go/pkg/sr@v1.9.0
    package: srfake
    run: ^Test
    add: sr.go.txt
    # The mock has a hash of its own for GUIDs. Their replacements are the MD5 sums of the same schemas.
    edit: |
      srfake.New( => srfake.NewLive(
      srfake.Registry => srfake.Live
      reflect.DeepEqual(j1, j2) => srfake.Covers(j1, j2)
      5e7f40ce-ba13-8394-ab4a-c4e82c0ededd => 84c95d9a-5544-6138-b40b-7b56d41e44c1
      2d51477a-8eaa-8a8d-b0a6-a102a0e75476 => 776c2c88-fa16-d926-844b-ebf51a7de39f
      3e3328fa-a65f-8325-b14d-93ec4ea81772 => 0aa47f5e-08aa-d733-a446-81f7fd6a8c7b
      325f2d0d-a439-8003-ba82-5f0b32f0751d => a4ae7588-cc3e-b262-e2b0-0d06f21afc29
  config: *registry
  secure:
    never: starts brokers of its own
  cases: 17
  skips:
    TestAuthMiddleware: tests an option of the mock
    TestGetAllSchemas: expects lists to end after 1,000 entries
    "TestSubjectHandlers/POST_/subjects/{s}/versions_-_reuses_the_ID_last_seeded_for_the_schema": a schema that was imported with several ids gets another of them
    "TestSubjectHandlers/POST_/subjects/{s}_-_schema_not_found": &invalid uses an invalid schema, which the mock does not notice
    "TestSubjectHandlers/GET_/subjects/{s}/versions/{v}_-_reference_to_version_-1_stores_the_latest_version": *invalid
    "TestSubjectHandlers/POST_/subjects/{s}_-_answer_has_the_metadata_and_rule_set": &guid expects the mock's GUID, which ignores rules
    "TestSubjectHandlers/GET_/schemas?ruleType={t}_-_only_schemas_with_a_rule_of_the_type": *guid
    "TestSubjectHandlers/GET_/subjects/:.:/versions_-_the_empty_subject_exists_when_the_default_context_has_a_subject": &unnamed kbroker refuses a subject without a name
    "TestSubjectHandlers/GET_/subjects_-_POST_/subjects/:.:/versions_registers_the_empty_subject": *unnamed
    "TestSubjectHandlers/GET_/schemas/guids/{guid}/ids_-_hard-deleted_version_keeps_its_ID": kbroker forgets a GUID with its last version
    "TestSubjectHandlers/PUT_/config/{s}_-_body_without_a_level_keeps_the_level": &unset kbroker refuses a PUT that sets nothing; DELETE removes a setting
    "TestSubjectHandlers/GET_/config/{s}_-_level_set_to_null_answers_the_default": *unset
    "TestSubjectHandlers/PUT_/mode/{s}_-_null_mode": *unset
    "TestSubjectHandlers/GET_/mode/{s}_-_body_without_a_mode_removes_the_mode": *unset
    "TestSubjectHandlers/POST_/subjects/{s}/versions_-_data_after_the_body_is_ignored": kbroker refuses a body that is not JSON
    "TestSchemaHandlers/GET_/schemas/ids/{id}/schema_-_found": &quoted the mock returns the text in quotes
    "TestContextHandlers/GET_/contexts/.myctx/schemas/ids/{id}/schema_-_get_raw_schema_by_ID_in_context": *quoted
    "TestConfigHandlers/Reset_restores_the_default_level": tests an option of the mock
    "TestClientIntegration/CreateSchema_-_reference_to_a_schema_that_references_an_older_version_of_the_subject": &unchecked registers an incompatible schema, which the mock does not notice
    "TestClientIntegration/Version_numbering_-_reuse_after_hard_deletion_of_the_latest_version": *unchecked
    "TestClientIntegration/Version_numbering_-_no_reuse_after_non-latest_version_deletion": *unchecked
    "TestClientIntegration/Version_numbering_-_no_reuse_after_soft_delete": *unchecked
    "TestContextHandlers/POST_/subjects/:.myctx:{s}/versions_-_reference_to_a_schema_that_references_an_older_version_in_.myctx": *unchecked
