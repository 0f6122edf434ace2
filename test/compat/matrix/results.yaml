# What the last run of each client saw, by broker. Runs of the matrix write this file; docs/reference/compatibility.md is made of it.

aiokafka:
  Apache Kafka 4.4.0:
    passed: 32
  kbroker:
    passed: 32
  kbroker, secure:
    passed: 32
avro-java:
  kbroker:
    passed: 5
burrow:
  kbroker:
    passed: 4
  kbroker, secure:
    passed: 4
cluster-tools:
  Apache Kafka 4.4.0:
    passed: 8
  kbroker:
    passed: 8
  kbroker, secure:
    passed: 7
confluent-kafka:
  Apache Kafka 4.4.0:
    passed: 35
  kbroker:
    passed: 35
  kbroker, secure:
    passed: 35
connect:
  Apache Kafka 4.4.0:
    passed: 3
  kbroker:
    passed: 3
  kbroker, secure:
    passed: 3
dump-log:
  Apache Kafka 4.4.0:
    passed: 17
  kbroker:
    passed: 17
erased:
  kbroker:
    passed: 9
erased-poison:
  kbroker:
    passed: 2
erasure:
  kbroker:
    passed: 1
java:
  Apache Kafka 4.4.0:
    passed: 35
  kbroker:
    passed: 35
  kbroker, secure:
    passed: 35
java-3.9:
  Apache Kafka 4.4.0:
    passed: 35
  kbroker:
    passed: 35
  kbroker, secure:
    passed: 35
kafka-go:
  Apache Kafka 4.4.0:
    passed: 72
  kbroker:
    passed: 72
  kbroker, secure:
    passed: 74
kafka-javascript:
  Apache Kafka 4.4.0:
    passed: 30
  kbroker:
    passed: 30
  kbroker, secure:
    passed: 30
kafka-node:
  kbroker:
    passed: 6
  kbroker, secure:
    passed: 6
kafka-python:
  Apache Kafka 4.4.0:
    passed: 34
  kbroker:
    passed: 34
  kbroker, secure:
    passed: 34
kafka-python-0.9:
  kbroker:
    passed: 8
kafka-python-0.10:
  kbroker:
    passed: 8
  kbroker, secure:
    passed: 8
kafka-scripts:
  kbroker:
    passed: 8
  kbroker, secure:
    passed: 8
kafka-tools:
  Apache Kafka 4.4.0:
    passed: 15
  kbroker:
    passed: 17
  kbroker, secure:
    passed: 17
kafkajs:
  Apache Kafka 4.4.0:
    passed: 32
  kbroker:
    passed: 32
  kbroker, secure:
    passed: 32
kafkajs-1.0:
  kbroker:
    passed: 6
  kbroker, secure:
    passed: 6
kcat:
  Apache Kafka 4.4.0:
    passed: 24
  kbroker:
    passed: 24
  kbroker, secure:
    passed: 26
kgo:
  Apache Kafka 4.4.0:
    passed: 39
  kbroker:
    passed: 39
  kbroker, secure:
    passed: 38
kgo-cluster:
  Apache Kafka 4.4.0:
    passed: 3
  kbroker:
    passed: 3
librdkafka:
  Apache Kafka 4.4.0:
    passed: 114
  kbroker:
    passed: 114
  kbroker, secure:
    passed: 111
librdkafka-1.7:
  kbroker:
    passed: 8
  kbroker, secure:
    passed: 8
librdkafka-consumer:
  kbroker:
    passed: 25
  kbroker, secure:
    passed: 24
librdkafka-share:
  kbroker:
    passed: 13
  kbroker, secure:
    passed: 13
sarama:
  Apache Kafka 4.4.0:
    passed: 61
    failed:
      - TestConsumerFetchFollowerFailover
      - TestFuncAdminAlterPartitionReassignments
      - TestFuncAdminListConsumerGroupOffsets
      - TestFuncIdempotentBufferedSequence
      - TestFuncTxnProduceWithBrokerFailure
    skipped:
      - TestFuncJavaInteropCooperativeRebalance
      - TestJavaConsumerCompressionRoundTrip
      - TestJavaMurmur2PartitionerInterop
      - TestJavaProducerCompressionRoundTrip
      - TestReadOnlyAndAllCommittedMessages
  kbroker:
    passed: 70
  kbroker, secure:
    passed: 69
sarama-0.9:
  kbroker:
    passed: 6
sarama-0.10:
  kbroker:
    passed: 8
  kbroker, secure:
    passed: 8
sarama-0.11:
  kbroker:
    passed: 8
  kbroker, secure:
    passed: 8
schemas-go:
  kbroker:
    passed: 17
schemas-java:
  kbroker:
    passed: 3
schemas-node:
  kbroker:
    passed: 18
  kbroker, secure:
    passed: 18
schemas-python:
  kbroker:
    passed: 18
  kbroker, secure:
    passed: 18
shapes:
  kbroker:
    passed: 13
shapes-old:
  kbroker:
    passed: 8
streams-state:
  kbroker:
    passed: 3
  kbroker, secure:
    passed: 3
streams-tool:
  kbroker:
    passed: 4
  kbroker, secure:
    passed: 4
telegraf:
  kbroker:
    passed: 8
  kbroker, secure:
    passed: 8
