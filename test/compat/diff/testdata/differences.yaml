# How kbroker's answers differ from those of Apache Kafka 4.4.0, and why that is as it should be. A reason that no recorded
# answer shows any more fails `make test`: remove it.

# What kbroker answers instead. "request" is a part of the requests that this is about, "kafka" a regular expression over the
# answer, "kbroker" what its matches become; $answer in it is the first line of an answer that says no more.
# "restricted" limits an entry to requests that name a user, "script" to one file, and "before" to the versions below a number.
changes:
  - api: [Fetch, ListOffsets, CreateTopics, DeleteRecords, CreatePartitions, OffsetCommit, OffsetFetch, DescribeGroups, DescribeConfigs, IncrementalAlterConfigs]
    request: '# a null list'
    kafka: 'connection closed'
    kbroker: $answer
    reason: >
      The decoder reads a list that is null where it must not be as an empty one. There is nothing else that it could mean, and no
      client sends it.
  - api: [CreateTopics]
    request: '"__consumer_offsets"'
    kafka: 'Name="cleanup.policy" Value="delete" Source=5'
    kbroker: 'Name="cleanup.policy" Value="compact" Source=1'
    reason: A coordinator's topic is compacted even if it is created by hand. Retention would delete committed offsets.
  - api: [transactions]
    kafka: '^(  CompleteAbort     INVALID_TXN_STATE +)INVALID_TXN_STATE( [^\n]*\n  aborted by time   )INVALID_TXN_STATE'
    kbroker: '${1}PRODUCER_FENCED  ${2}PRODUCER_FENCED  '
    reason: >
      A commit that finds its transaction aborted gets the error that applications handle, as in transaction version 1.
      Apache Kafka has made the same change after 4.4 (KAFKA-20785).
  - api: [AlterClientQuotas]
    kafka: 'Ignoring duplicate entity [^"]*'
    kbroker: 'Duplicate quota key producer_byte_rate'
    reason: The request repeats a key, not an entity. The message names the key.
  - api: [AlterClientQuotas]
    kafka: 'shouldnot'
    kbroker: 'should not'
    reason: A typing error in Apache Kafka's message.

  - api: [ApiVersions]
    kafka: '(  SupportedFeatures Name="kraft.version".*?\n)(  FinalizedFeatures)'
    kbroker: "$1  SupportedFeatures Name=\"kbroker.version\" MaxVersion=9\n  FinalizedFeatures Name=\"kbroker.version\" MaxVersionLevel=9 MinVersionLevel=9\n$2"
    reason: kbroker has a feature for its own records and messages.
  - api: [ApiVersions]
    kafka: '  ApiKeys ApiKey=8 MinVersion=2 '
    kbroker: '  ApiKeys ApiKey=8 MinVersion=1 '
    reason: Versions that Apache Kafka 4 has dropped are served for old clients.
  - api: [ApiVersions]
    kafka: '  ApiKeys ApiKey=(19|20|29|30|31|32|35) MinVersion=[12] '
    kbroker: '  ApiKeys ApiKey=$1 '
    reason: Likewise.
  - api: [ApiVersions]
    request: clientsoftwarename
    kafka: '  ApiKeys ApiKey=2 MinVersion=1 '
    kbroker: '  ApiKeys ApiKey=2 '
    reason: librdkafka 1.4 to 1.7 needs ListOffsets 0.

  - api: [ConsumerGroupHeartbeat]
    kafka: 'ErrorCode=UNRELEASED_INSTANCE_ID ErrorMessage="Static member A with instance id A .*'
    kbroker: "MemberID=\"A\" MemberEpoch=3 HeartbeatIntervalMillis=5000\n  Assignment\n    Topics TopicID=id:a Partitions=[0 1]\n"
    reason: A static member that joins again under its own id has lost an answer or was fenced. The error would stop the client.
  - api: [DescribeGroups]
    script: groups
    kafka: '(State="PreparingRebalance"[^\n]*\n[^\n]* MemberAssignment=)"all of it"'
    kbroker: '$1""'
    reason: >
      A member may have given up its partitions before it joins again. Apache Kafka has made the same change after 4.4 (KAFKA-21648).
  - api: [DescribeGroups]
    script: groups
    kafka: 'InstanceID="i1" ClientID="static"'
    kbroker: 'InstanceID="i1" ClientID="again"'
    reason: A static member that has restarted is shown with the client id and the host of its new process.
  - api: [StreamsGroupHeartbeat]
    kafka: 'MemberEpoch is -3, but must be greater than or equal to -2'
    kbroker: MemberEpoch is invalid
    reason: All kinds of groups share one check and its text.
  - api: [ReadShareGroupStateSummary]
    kafka: 'StateEpoch=3 StartOffset'
    kbroker: 'StateEpoch=3 LeaderEpoch=-1 StartOffset'
    reason: A state that no leader has read has no leader epoch. That tells a leader that its copy is from before a reset.
  - api: [ShareGroupHeartbeat]
    request: '"memberepoch":2}'
    kafka: '(MemberEpoch=3 HeartbeatIntervalMillis=5000\n)\z'
    kbroker: "$1  Assignment\n    TopicPartitions TopicID=id:a Partitions=[0]\n"
    reason: A member that has missed an answer gets its assignment again.
  - api: [ShareAcknowledge]
    kafka: 'Partition=1 ErrorCode=UNKNOWN_TOPIC_OR_PARTITION'
    kbroker: 'Partition=1 ErrorCode=INVALID_RECORD_STATE'
    reason: The partition exists. The member has acquired nothing in it.
  - api: [DescribeShareGroupOffsets]
    kafka: 'StartOffset=2 Lag=1'
    kbroker: 'StartOffset=8 Lag=1'
    reason: The stored start offset includes the last acknowledgement.
  - api: [ShareGroupDescribe]
    request: '"includeauthorizedoperations":false'
    kafka: 'Epoch=8'
    kbroker: 'Epoch=9'
    reason: A change of offsets starts a group epoch, which fences an earlier change that arrives late.
  - api: [StreamsGroupDescribe]
    request: '"delayed"'
    kafka: 'Topic="log"'
    kbroker: 'Topic="log" NumPartitions=2'
    reason: Apache Kafka shows no partition counts yet right after a group's first heartbeat.

  # These are differences from Apache Kafka 3.9.1, in legacy.txt.
  - api: [Fetch]
    request: '"compacted"'
    before: 11
    kafka: '      RecordBatches ProducerID=producer:2 ProducerEpoch=0 BaseSequence=0\n(      RecordBatches )'
    kbroker: $1
    reason: Consumers get no batch without records in these versions, because kafka-go repeats records or panics at such batches.
  - api: [Fetch]
    request: '"format1"'
    kafka: '(Magic=1 Offset=1( Time=\d+ Codec=(?:snappy|lz4)[^\n]*\n)(?:        Inner[^\n]*\n){2})      RecordBatches Torn=true\n'
    kbroker: "${1}      RecordBatches Magic=1 Offset=3${2}        Inner Magic=1 Time=1700000000000 Value=\"1\"\n        Inner Magic=1 Offset=1 Time=1700000000001 Value=\"2\"\n"
    reason: Apache Kafka cuts converted records off at their stored size.
  - api: [Fetch]
    before: 4
    kafka: '      RecordBatches Torn=true\n|(RecordBatches=")\\xff[^"]*'
    kbroker: $1
    reason: Apache Kafka pads converted records to their stored size with an incomplete message.
  - api: [Fetch]
    before: 4
    request: '"partitionmaxbytes":80}'
    kafka: ' RecordBatches=""\n'
    kbroker: "\n      RecordBatches Magic=1 Offset=2 Time=1700000000000 Value=\"after\"\n"
    reason: A consumer of Apache Kafka never gets past a marker that is alone in a read.
  - api: [Fetch]
    before: 3
    request: '"large"'
    kafka: ' RecordBatches=""\n'
    kbroker: "\n      RecordBatches Torn=true\n"
    reason: A truncated message makes a client raise its limit or report the problem, as with the brokers of its time. An empty answer stalls it.
  - api: [Fetch]
    before: 4
    request: '"fetchoffset":1,'
    kafka: '        Inner Key="k" Value="v"\n'
    kbroker: ''
    reason: Records below the fetch offset are left out of wrappers too. That lets a consumer read a large batch in parts.
  - api: [Fetch]
    before: 4
    request: '"compacted"'
    kafka: '(      RecordBatches Offset=3 Codec=gzip\n(?:        Inner[^\n]*\n){2}){2}'
    kbroker: $1
    reason: Apache Kafka sends the batch after an empty one twice.
  - api: [Fetch]
    before: 4
    kafka: 'ErrorCode=UNSUPPORTED_COMPRESSION_TYPE HighWatermark=-1\n'
    kbroker: "HighWatermark=1\n      RecordBatches Magic=1 Time=1700000000000 Codec=gzip\n        Inner Magic=1 Time=1700000000000 Value=\"v\"\n"
    reason: zstd is sent as gzip. The error would stop the consumer for good.
  - api: [Produce]
    before: 3
    request: '{"records":["v"],"codec":"zstd"}'
    kafka: 'Partitions\n'
    kbroker: "Partitions ErrorCode=UNSUPPORTED_COMPRESSION_TYPE BaseOffset=-1\n"
    reason: zstd needs version 7. Apache Kafka checks that only from version 3 on.
  - api: [Produce]
    request: '["whole","torn"]'
    kafka: 'BaseOffset=1'
    kbroker: 'ErrorCode=CORRUPT_MESSAGE BaseOffset=-1'
    reason: Apache Kafka drops a truncated last message and acknowledges the request.
  - api: [OffsetCommit]
    before: 1
    kafka: ' ErrorCode=UNSUPPORTED_VERSION'
    kbroker: ''
    reason: Version 0 uses the offsets topic. Apache Kafka needs ZooKeeper for it.
  - api: [OffsetFetch]
    before: 1
    kafka: 'Offset=-1 Metadata="" ErrorCode=UNSUPPORTED_VERSION'
    kbroker: 'Offset=2 Metadata="m"'
    reason: Likewise.
  - api: [DescribeConfigs]
    before: 1
    kafka: 'Value="604800000"'
    kbroker: '$0 IsDefault=true'
    reason: The value is a default, which Apache Kafka 3.9 does not mark.

  - api: [Produce]
    request: '"old"'
    kafka: 'connection closed\n'
    kbroker: "kmsg.ProduceResponse v0\n  Topics Topic=\"old\"\n    Partitions ErrorCode=UNSUPPORTED_VERSION BaseOffset=-1\n"
    reason: Versions 0-2 are refused in their own format, so that old clients can say what is wrong.
  - api: [Produce]
    request: '"patch":{"8":"7fffffff"}'
    kafka: UNKNOWN_SERVER_ERROR
    kbroker: INVALID_RECORD
    reason: Apache Kafka counts beyond the largest number; it is a torn batch as any other.
  - api: [Produce]
    request: '"patch":{"21":"0005"}'
    kafka: UNKNOWN_SERVER_ERROR
    kbroker: UNSUPPORTED_COMPRESSION_TYPE
    reason: An unknown codec is an internal error there.
  - api: [Produce]
    request: '"patch":{"21":"0001"}'
    kafka: UNKNOWN_SERVER_ERROR
    kbroker: INVALID_RECORD
    reason: Bytes that are not of the codec that they claim to be of are an internal error there.
  - api: [Produce]
    request: '{"topic":"twice","partitions":[{"partition":0,"records":{"records":["1"]}},'
    kafka: '    Partitions LogStartOffset=0\n'
    kbroker: "    Partitions LogStartOffset=0\n    Partitions BaseOffset=1 LogStartOffset=0\n"
    reason: Apache Kafka appends only the last batch of a partition that is named twice and loses the others; kbroker appends them all.
  - api: [Produce]
    request: '{"records":["1"]}}]},{"topic":"twice"'
    kafka: '    Partitions BaseOffset=2 LogStartOffset=0\n'
    kbroker: "    Partitions BaseOffset=3 LogStartOffset=0\n  Topics Topic=\"twice\"\n    Partitions BaseOffset=4 LogStartOffset=0\n"
    reason: Likewise for a topic that is named twice.

  - api: [Fetch]
    request: '"partitionmaxbytes":-1'
    kafka: '    Partitions ErrorCode=UNKNOWN_SERVER_ERROR HighWatermark=-1 RecordBatches=""\n'
    kbroker: |2
          Partitions HighWatermark=4 LastStableOffset=4 LogStartOffset=0
            RecordBatches LastOffsetDelta=2
              Records Time=1700000000000 Key="k" Value="v"
              Records Offset=1 Time=1700000000001 Value="w"
              Records Offset=2 Time=1700000000002 Key="x" Value=""
    reason: A negative limit is an internal error there; it is as good as 0, the first batch comes whole.
  - api: [Fetch]
    request: '"isolationlevel":2'
    kafka: UNKNOWN_SERVER_ERROR\n.*
    kbroker: "INVALID_REQUEST\n"
    reason: An unknown isolation level is an internal error there.

  - api: [Metadata]
    request: '{"topics":[{"topic":null}]}'
    kafka: '\n  Topics ErrorCode=UNKNOWN_SERVER_ERROR Topic=""\n'
    kbroker: " ClusterID=\"AAAAAAAAQACAAAAAAAAAAA\" ControllerID=some\n  Brokers NodeID=1 Host=\"127.0.0.1\" Port=port:1\n  Topics ErrorCode=INVALID_REQUEST\n"
    reason: A topic with neither name nor id is an internal error there.
  - api: [Metadata]
    request: '"made"'
    kafka: '  Topics ErrorCode=UNKNOWN_TOPIC_OR_PARTITION Topic="made"\n'
    kbroker: "  Topics Topic=\"made\"\n    Partitions Leader=1 Replicas=[1] ISR=[1]\n"
    reason: A topic that is created on demand is there in the first answer; Apache Kafka lets the client ask again.

  - api: [ListOffsets]
    request: '"isolationlevel":2'
    kafka: UNKNOWN_SERVER_ERROR
    kbroker: INVALID_REQUEST
    reason: An unknown isolation level is an internal error there.
  - api: [ListOffsets]
    request: '{"topics":[{"topic":"a","partitions":[{"timestamp":-3},{"partition":1,"timestamp":-3}]}]}'
    kafka: Partition=1 Timestamp=1700000005000 Offset=0 LeaderEpoch=0
    kbroker: Partition=1
    reason: Apache Kafka finds the record with the largest time though it has been deleted.

  - api: [DescribeTopicPartitions]
    request: '{"topics":[{"topic":"a"},{"topic":""}]}'
    kafka: '  Topics ErrorCode=UNKNOWN_SERVER_ERROR.*'
    kbroker: |2
        Topics ErrorCode=INVALID_TOPIC_EXCEPTION Topic="" AuthorizedOperations=3576
        Topics Topic="a" TopicID=id:a AuthorizedOperations=3576
          Partitions LeaderID=1 LeaderEpoch=0 Replicas=[1] ISR=[1] EligibleLeaderReplicas=[] LastKnownELR=[]
          Partitions Partition=1 LeaderID=1 LeaderEpoch=0 Replicas=[1] ISR=[1] EligibleLeaderReplicas=[] LastKnownELR=[]
          Partitions Partition=2 LeaderID=1 LeaderEpoch=0 Replicas=[1] ISR=[1] EligibleLeaderReplicas=[] LastKnownELR=[]
    reason: An empty name is an internal error there.

  - api: [IncrementalAlterConfigs]
    request: '"op":7'
    kafka: ErrorCode=UNKNOWN_SERVER_ERROR
    kbroker: ErrorCode=INVALID_REQUEST ErrorMessage="Unknown config operation for key retention.ms"
    reason: An unknown operation is an internal error there.
  - api: [Metadata]
    request: '00000001 0002 ff fe'
    kafka: "\uFFFD\uFFFD"
    kbroker: '\xff\xfe'
    reason: Apache Kafka decodes names; kbroker keeps their bytes, and refuses them all the same.

  - api: [DescribeTransactions]
    request: '["offline"]'
    kafka: 'State="CompleteCommit"([^\n]*)'
    kbroker: "State=\"PrepareCommit\"$1\n    Topics Topic=\"held\" Partitions=[0]"
    reason: >
      A transaction is complete when every partition has its marker. Apache Kafka leaves out those without a leader: when they are back, the
      transaction is open in them for ever, and readers of committed data stop there.
  - api: [DescribeProducers]
    request: '"held"'
    kafka: ' LastSequence=0 [^\n]*'
    kbroker: ' ProducerEpoch=1 LastTimestamp=now'
    reason: Likewise.
  - api: [ListOffsets]
    request: '"held"'
    kafka: 'Offset=0'
    kbroker: 'Offset=2'
    reason: Likewise.
  - api: [transactions]
    kafka: 'PRODUCER_FENCED -> CompleteAbort, epoch \+1  epoch \+2 -> Empty          '
    kbroker: 'PRODUCER_FENCED              PRODUCER_FENCED            '
    reason: A producer whose epoch is not the newest is refused and changes nothing; in Apache Kafka its InitProducerId aborts the open transaction first.
  - api: [InitProducerID]
    request: '"w"'
    kafka: ' ProducerEpoch=1$'
    kbroker: ''
    reason: Who takes over from a producer that has used up its epochs begins the new id with epoch 0; in Apache Kafka the end of the open transaction takes that one.
  - api: [DescribeTransactions]
    script: transaction-epochs
    kafka: 'StartTimestamp=now$'
    kbroker: 'StartTimestamp=now ProducerID=producer:4'
    reason: After a restart or a change of the active controller, producer ids continue at the time in microseconds, so that no restore gives one out again; in Apache Kafka they continue with the next block, here that of id 0.

  - api: [DescribeConfigs]
    request: '"old"'
    kafka: 'connection closed'
    kbroker: "$answer\n  Resources ErrorCode=UNKNOWN_TOPIC_OR_PARTITION ErrorMessage=\"This server does not host this topic-partition.\" ResourceType=TOPIC ResourceName=\"old\""
    reason: Version 0 is served for old clients.
  - api: [DescribeLogDirs]
    request: '"old"'
    kafka: 'connection closed'
    kbroker: "$answer\n  Dirs Dir=\"dir:1\""
    reason: Version 0 is served for old clients.
  - api: [OffsetCommit]
    request: '"old"'
    kafka: 'connection closed'
    kbroker: $answer
    reason: Version 1 is served for old clients.
  - api: [CreateTopics]
    request: '"old"'
    kafka: 'connection closed\n'
    kbroker: "kmsg.CreateTopicsResponse v1\n  Topics Topic=\"old\"\n"
    reason: Versions 0 and 1 are served for old clients.
  - api: [DeleteTopics]
    request: '"topicnames":["old"]'
    kafka: 'connection closed\n'
    kbroker: "kmsg.DeleteTopicsResponse v0\n  Topics Topic=\"old\"\n"
    reason: Version 0 is served for old clients.

  - api: [CreateACLs]
    kafka: '(Invalid CIDR notation \S+) [^"]*'
    kbroker: '$1 expected an IPv4 address with /0 to /32, or an IPv6 address with /0 to /128'
    reason: The message says what a range looks like.
  - api: [CreateACLs]
    request: '"ANY"'
    kafka: 'UNKNOWN_SERVER_ERROR'
    kbroker: 'INVALID_REQUEST ErrorMessage="Invalid operation ANY"'
    reason: A value that only filters may have is an internal error there.
  - api: [CreateACLs]
    request: '"MATCH"'
    kafka: 'UNKNOWN_SERVER_ERROR'
    kbroker: 'INVALID_REQUEST ErrorMessage="Invalid patternType MATCH"'
    reason: Likewise.

  # Requests of users without the right.
  - api: [Produce]
    restricted: true
    request: '"patch"'
    kafka: '(CORRUPT_MESSAGE|INVALID_RECORD) [^\n]*'
    kbroker: 'TOPIC_AUTHORIZATION_FAILED BaseOffset=-1'
    reason: The request is both malformed and not allowed. Apache Kafka reports the one, and kbroker the other.
  - api: [AlterConfigs, IncrementalAlterConfigs]
    restricted: true
    kafka: 'ErrorCode=INVALID_REQUEST ErrorMessage="(Null value|Error due to duplicate)[^"]*"'
    kbroker: 'ErrorCode=TOPIC_AUTHORIZATION_FAILED ErrorMessage="Topic authorization failed."'
    reason: Likewise.
  - api: [CreateTopics]
    restricted: true
    kafka: 'ErrorCode=INVALID_REQUEST ErrorMessage="Creation of[^"]*"'
    kbroker: 'ErrorCode=TOPIC_AUTHORIZATION_FAILED ErrorMessage="Authorization failed."'
    reason: Likewise.
  - api: [CreateTopics]
    restricted: true
    kafka: '(  Topics \S+) ErrorCode=INVALID_REQUEST ErrorMessage="Duplicate topic name."'
    kbroker: "$1 ErrorCode=TOPIC_AUTHORIZATION_FAILED ErrorMessage=\"Authorization failed.\"\n    Configs: none\n$1 ErrorCode=TOPIC_AUTHORIZATION_FAILED ErrorMessage=\"Authorization failed.\""
    reason: Likewise.
  - api: [CreatePartitions, DeleteTopics]
    restricted: true
    kafka: '(  Topics \S+) ErrorCode=INVALID_REQUEST ErrorMessage="Duplicate topic name."'
    kbroker: "$1 ErrorCode=TOPIC_AUTHORIZATION_FAILED ErrorMessage=\"Topic authorization failed.\"\n$1 ErrorCode=TOPIC_AUTHORIZATION_FAILED ErrorMessage=\"Topic authorization failed.\""
    reason: Likewise.
  - api: [Fetch]
    restricted: true
    request: '"isolationlevel":2'
    kafka: '\n.*'
    kbroker: " ErrorCode=INVALID_REQUEST\n"
    reason: Likewise.
  - api: [Fetch]
    restricted: true
    request: '"topicid":[0,'
    kafka: ' ErrorCode=UNKNOWN_SERVER_ERROR\n'
    kbroker: "\n  Topics TopicID=id:a\n    Partitions ErrorCode=TOPIC_AUTHORIZATION_FAILED HighWatermark=-1 RecordBatches=\"\"\n      AbortedTransactions: none\n  Topics\n    Partitions ErrorCode=UNKNOWN_TOPIC_ID HighWatermark=-1 RecordBatches=\"\"\n      AbortedTransactions: none\n"
    reason: A zero topic id beside a refused topic is an internal error there.
  - api: [Produce]
    restricted: true
    request: '{"topic":"twice","partitions":[{"partition":0,"records":{"records":["1"]}},'
    kafka: '    Partitions.*'
    kbroker: '$0$0'
    reason: Each entry of a partition that is named twice gets a result.
  - api: [Produce]
    restricted: true
    request: '{"records":["1"]}}]},{"topic":"twice"'
    kafka: '  Topics.*'
    kbroker: '$0$0'
    reason: Likewise.
  - api: [AlterReplicaLogDirs]
    restricted: true
    kafka: '(FAILED\n)  Topics Topic="a"\n'
    kbroker: '$1'
    reason: A topic appears once, as it does when the request is allowed.
  - api: [ListOffsets]
    restricted: true
    kafka: '  Topics Topic="a"\n\z'
    kbroker: ''
    reason: An entry without partitions is left out, as it is when the request is allowed.
  - api: [WriteTxnMarkers]
    restricted: true
    kafka: '  Markers \S+\n\z'
    kbroker: ''
    reason: Likewise.
  - api: [ListPartitionReassignments, DescribeUserSCRAMCredentials]
    restricted: true
    kafka: '\n  .*'
    kbroker: "\n"
    reason: The refusal is at the top level. Apache Kafka adds an empty entry for each item of the request.
  - api: [CreatePartitions]
    restricted: true
    kafka: 'ErrorCode=TOPIC_AUTHORIZATION_FAILED$'
    kbroker: 'ErrorCode=TOPIC_AUTHORIZATION_FAILED ErrorMessage="Topic authorization failed."'
    reason: kbroker adds the message of the error code.
  - api: [DescribeUserSCRAMCredentials, IncrementalAlterConfigs, DescribeClientQuotas]
    restricted: true
    kafka: '(CLUSTER_AUTHORIZATION_FAILED)($| Resource)'
    kbroker: '$1 ErrorMessage="Cluster authorization failed."$2'
    reason: Likewise.

# Lists whose order means nothing.
unordered:
  - reason: kbroker answers in the order of the request, or of names, Apache Kafka in that of a hash table.
    of:
      Produce: [Topics, Partitions]
      ListOffsets: [Topics, Partitions]
      DeleteRecords: [Topics, Partitions]
      Metadata: [Topics]
      CreatePartitions: [Topics]
      ElectLeaders: [Topics]
      ListPartitionReassignments: [Topics]
      DeleteTopics: [Topics]
      DescribeConfigs: [Configs]
      ListConfigResources: [ConfigResources]
      DescribeUserSCRAMCredentials: [CredentialInfos, Results]
      DescribeLogDirs: [Partitions]
      WriteTxnMarkers: [Topics, Partitions]
      AlterClientQuotas: [Entity]
      DescribeClientQuotas: [Entity, Values, Entries]
      ListTransactions: [TransactionStates]
      ApiVersions: [SupportedFeatures, FinalizedFeatures]
      JoinGroup: [Members]
      OffsetCommit: [Topics, Partitions]
      OffsetDelete: [Partitions]
      DescribeGroups: [Groups, Members]
      DeleteGroups: [Groups]
      ListGroups: [Groups]
      AddPartitionsToTxn: [Topics, Partitions]
      AlterReplicaLogDirs: [Topics, Partitions]
      TxnOffsetCommit: [Topics, Partitions]
      DescribeTransactions: [TransactionStates, Topics]
      DescribeProducers: [ActiveProducers]
      DescribeACLs: [ACLs, Resources]
      DeleteACLs: [MatchingACLs]
      AlterUserSCRAMCredentials: [Results]
      DescribeDelegationToken: [TokenDetails]
  - reason: Apache Kafka moves refused items to the end, partly in the order of a hash table. Clients look results up by name.
    when: _AUTHORIZATION_FAILED
    of:
      Fetch: [Topics]
      OffsetForLeaderEpoch: [Topics]
      CreateTopics: [Topics]
      DescribeConfigs: [Resources]
      DescribeTopicPartitions: [Topics]

# Messages for people: kbroker has its own words, also where Apache Kafka has none.
texts:
  - reason: Apache Kafka explains few refusals of share groups; kbroker explains all, in its own words.
    of:
      ShareGroupHeartbeat: [ErrorMessage]
      ShareFetch: [ErrorMessage]
      ShareAcknowledge: [ErrorMessage]
      ReadShareGroupState: [ErrorMessage]
      WriteShareGroupState: [ErrorMessage]
      DescribeShareGroupOffsets: [ErrorMessage]
      AlterShareGroupOffsets: [ErrorMessage]
      DeleteShareGroupOffsets: [ErrorMessage]
  - reason: Apache Kafka explains only what is wrong with single records; kbroker says what it found wrong with a batch, too.
    of: {Produce: [ErrorMessage]}
  - reason: kbroker names the partition.
    of: {DescribeProducers: [ErrorMessage]}
  - reason: The same in other words.
    of:
      FindCoordinator: [ErrorMessage]
      DescribeConfigs: [ErrorMessage]
  - reason: Documentation is kbroker's own.
    of: {DescribeConfigs: [Documentation]}

# Scripts that kbroker does not play yet.
later: []
