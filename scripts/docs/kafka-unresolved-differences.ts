/** The differences from Kafka's responses that are neither intended nor fixed. See `kafka-known-differences.ts`. */

export interface DifferenceEntry {
  /** What Kafka and Sluice each do. */
  readonly difference: string
  readonly consequence: string
  /** Each matches `API input field: Kafka's value -> Sluice's value`. */
  readonly signatures: readonly RegExp[]
}

export const unresolvedDifferences: readonly DifferenceEntry[] = [
  {
    difference:
      'ApiVersions lists fewer APIs and versions, other feature ranges, and `transaction.version` 1 instead of 2.',
    consequence:
      'See [APIs](#apis). Clients that follow `transaction.version` use the transaction protocol from before KIP-890.',
    signatures: [
      /^ApiVersions \S+ apiKeys\[\d+\]: present -> absent$/,
      /^ApiVersions \S+ apiKeys\[(1|2|3|22|24|35)\]\.maxVersion: /,
      /^ApiVersions \S+ (supported|finalized)Features\[/,
    ],
  },
  {
    difference:
      'The epochs of consumer, streams and share groups start at 1. Kafka’s start at 2, and a share group’s rises again when its partitions are initialized.',
    consequence: 'None for clients, which only compare and return epochs.',
    signatures: [
      /^(Consumer|Streams)Group(Heartbeat|Describe) \S+ \S*(member|group|assignment)Epoch: (N -> N[-+]1|1 -> 0)$/,
      /^ShareGroup(Heartbeat|Describe) \S+ \S*(member|group|assignment)Epoch: /,
    ],
  },
  {
    difference:
      'OffsetCommit below version 9 is accepted from a member of a consumer or streams group. Kafka returns `UNSUPPORTED_VERSION`.',
    consequence: 'None for clients of these protocols, which use version 9 or later.',
    signatures: [/^OffsetCommit \S+ \S+errorCode: 35 -> /],
  },
  {
    difference:
      'The member ID of a static member of a classic group starts with its client ID instead of its instance ID.',
    consequence: 'Tools show another prefix.',
    signatures: [
      /^JoinGroup \S+ (leader|memberId): "[xy]-member\d+" -> "test-member\d+"$/,
      /^JoinGroup \S+ members: (absent -> present|present -> absent)$/,
    ],
  },
  {
    difference:
      'A group whose only member has not completed its first join is not listed. Kafka lists it as empty.',
    consequence: 'None.',
    signatures: [/^ListGroups \S+ groups: present -> absent$/],
  },
  {
    difference:
      'DescribeGroups returns the protocol and the subscriptions of a rebalancing group. Kafka returns them only for a stable group.',
    consequence: 'Tools show more during a rebalance.',
    signatures: [
      /^DescribeGroups \S+ groups\.(protocolData|members\.member(Metadata|Assignment)): "" -> /,
    ],
  },
  {
    difference: 'ConsumerGroupDescribe omits partitions that a member has yet to revoke.',
    consequence: 'They appear unassigned until the next heartbeat.',
    signatures: [
      /^ConsumerGroupDescribe \S+ groups\.members\.assignment\.topicPartitions: present -> absent$/,
    ],
  },
  {
    difference: 'The empty group ID is invalid. Kafka stores offsets for it.',
    consequence: 'A program that commits without a group ID fails.',
    signatures: [
      /^Offset(Fetch|Commit) \S*groupId=empty /,
      /^DescribeGroups \S+ groups\.(groupState: "Empty" -> "Dead"|errorCode: 0 -> 69)$/,
    ],
  },
  {
    difference:
      'OffsetDelete on an active streams group fails with `NON_EMPTY_GROUP`, and can disagree with Kafka on whether an empty group exists.',
    consequence: 'Stop a Streams application before you delete any of its offsets.',
    signatures: [/^OffsetDelete \S+ errorCode: (0 -> 6[89]|69 -> 0)$/],
  },
  {
    difference:
      'ShareFetch returns only batches with acquired records, and can acquire several separate ranges. Kafka may return further batches, and stops at the first gap.',
    consequence: 'Records can arrive in fewer fetches.',
    signatures: [/^ShareFetch \S+ responses\.partitions\.(records|acquiredRecords)\S*: /],
  },
  {
    difference:
      'DeleteShareGroupOffsets succeeds for a topic in which the group has no offsets. Kafka returns `UNKNOWN_TOPIC_OR_PARTITION`.',
    consequence: 'None.',
    signatures: [/^DeleteShareGroupOffsets \S+ responses\.errorCode: 3 -> 0$/],
  },
  {
    difference:
      'InitProducerId with the current epoch, during a transaction, raises the epoch by one more than in Kafka.',
    consequence: 'None: producers use the epoch that they get.',
    signatures: [/^InitProducerId \S+ producerEpoch: N -> N\+1$/],
  },
  {
    difference:
      'An abort without an open transaction succeeds after InitProducerId, and a repeated EndTxn with the opposite result gets `PRODUCER_FENCED`. Kafka returns `INVALID_TXN_STATE` for both.',
    consequence: 'A faulty producer sees another error, or none.',
    signatures: [/^EndTxn \S+ errorCode: 48 -> (0|90)$/],
  },
  {
    difference:
      'A write to a partition that is not in the transaction gets `INVALID_TXN_STATE` in Produce 11 and TxnOffsetCommit 4. Kafka returns `TRANSACTION_ABORTABLE`.',
    consequence: 'The producer treats the error as fatal instead of aborting.',
    signatures: [/^(Produce|TxnOffsetCommit) \S+ \S+errorCode: 120 -> 48$/],
  },
  {
    difference:
      'DescribeProducers returns the time of the last append instead of the record’s timestamp, and no coordinator epoch. DescribeTransactions has no start time for a completed transaction.',
    consequence: '`kafka-transactions.sh` shows other values in these columns.',
    signatures: [
      /^DescribeProducers \S+ \S+lastTimestamp: "base\+\d+" -> "now"$/,
      /^DescribeProducers \S+ \S+coordinatorEpoch: \d+ -> -1$/,
      /^DescribeTransactions \S+ \S+transactionStartTimeMs: "now" -> -1$/,
    ],
  },
  {
    difference:
      'Fields beside an error differ: Produce has no log start offset, Fetch has watermarks, a missing topic has no authorized operations, and UpdateFeatures has results. An empty list of aborted transactions can be null.',
    consequence: 'None for clients that check the error code first.',
    signatures: [
      /^Produce \S+ \S+logStartOffset: \d+ -> -1$/,
      /^Fetch \S+ \S+(highWatermark|lastStableOffset|logStartOffset): -1 -> \d+$/,
      /^Fetch \S+ \S+abortedTransactions: \[\] -> null$/,
      /^(Metadata|DescribeTopicPartitions) \S+ \S+topicAuthorizedOperations: \d+ -> -2147483648$/,
      /^UpdateFeatures \S+ results: absent -> /,
    ],
  },
  {
    difference:
      'An incremental Fetch omits a partition that is new to the session or has a new log start offset, if it has no records.',
    consequence: 'A consumer learns the watermarks of an idle partition later.',
    signatures: [/^Fetch session-\w+ responses(\.partitions)?: present -> absent$/],
  },
  {
    difference:
      'DescribeConfigs and CreateTopics omit some of Kafka’s configs, and return other sources, types, synonyms and defaults for some.',
    consequence:
      'A tool that compares whole descriptions sees differences. See [Settings](#settings).',
    signatures: [
      /^(DescribeConfigs|CreateTopics) \S+ \S+configs\[[^\]]+\]: (present -> absent|absent -> present)$/,
      /^(DescribeConfigs|CreateTopics) \S+ \S+configs\[[^\]]+\]\.(configSource|configType|readOnly|synonyms\S+): /,
      /^DescribeConfigs \S+ \S+configs\[(log\.retention\.ms|segment\.bytes|retention\.\w+|min\.\S+|cleanup\.policy|unclean\S+|(share|streams|consumer)\.\S+)\]\.value: /,
      /^ListConfigResources \S+ configResources: present -> absent$/,
    ],
  },
  {
    difference:
      'Some config values at the limits, or in unusual notation, are accepted by only one of the two, or rejected with another code.',
    consequence: 'Use plain decimal values within Kafka’s documented range.',
    signatures: [/^(Incremental)?AlterConfigs (?!resources)[a-z.]+=\S+ responses\.errorCode: /],
  },
  {
    difference: 'AddRaftVoter without listeners times out, where Kafka returns `INVALID_REQUEST`.',
    consequence: 'Only a client that sends an invalid request sees it.',
    signatures: [/^AddRaftVoter no-listeners errorCode: 42 -> \d+$/],
  },
  {
    difference: 'DescribeQuorum ignores the requested topic and partition.',
    consequence: 'Only a client that sends an invalid request sees it.',
    signatures: [/^DescribeQuorum topics\S*=\w+ /],
  },
  {
    difference:
      'A commit of a negative offset deletes the committed offset. Kafka stores it, with its metadata and epoch.',
    consequence: 'The metadata of such a commit is lost.',
    signatures: [/^OffsetFetch \S+ \S+(metadata: "note" -> ""|committedLeaderEpoch: \d+ -> -1)$/],
  },
  {
    difference:
      'OffsetCommit fails with `STALE_MEMBER_EPOCH` for some member epochs that Kafka accepts.',
    consequence: 'The consumer retries with its current epoch.',
    signatures: [/^OffsetCommit \S+ \S+errorCode: 0 -> 113$/],
  },
  {
    difference:
      'A repeated abort can fail with `INVALID_TXN_STATE` where Kafka reports success, and TxnOffsetCommit 5 without topics opens a transaction.',
    consequence: 'A producer that aborts without having written sees an error.',
    signatures: [
      /^EndTxn valid errorCode: 0 -> 48$/,
      /^DescribeTransactions \S+ transactionStates\.(transactionState: "\w+" -> "Ongoing"|topics: absent -> present)$/,
    ],
  },
  {
    difference: 'CreatePartitions is denied under some ACLs that permit it in Kafka.',
    consequence: 'Grant the user `ALTER` and `DESCRIBE` on the topic explicitly.',
    signatures: [/^CreatePartitions under-acls results\.errorCode: 0 -> 29$/],
  },
  {
    difference: 'A subscription keeps a topic that it names twice.',
    consequence: 'The group’s description lists the topic twice.',
    signatures: [
      /^\w+GroupDescribe \S+ groups\.members\.subscribedTopicNames: \[("\S+")\] -> \[\1,\1\]$/,
    ],
  },
  {
    difference:
      'A classic heartbeat with a wrong generation during a rebalance gets `REBALANCE_IN_PROGRESS`. Kafka returns `ILLEGAL_GENERATION`.',
    consequence: 'The member rejoins in both cases.',
    signatures: [/^Heartbeat generationId=\w+ errorCode: 22 -> 27$/],
  },
  {
    difference:
      'A list with a duplicate entry, or a topic without partitions, is merged, repeated or rejected differently in: AlterClientQuotas, AlterPartitionReassignments, AlterShareGroupOffsets, AlterUserScramCredentials, DescribeShareGroupOffsets, DescribeUserScramCredentials, ElectLeaders, IncrementalAlterConfigs, ListOffsets, OffsetCommit, Produce, ShareFetch.',
    consequence: 'Only a client that sends such a list sees it.',
    signatures: [
      /^AlterClientQuotas (\S+\.)?(entries=duplicate) /,
      /^AlterPartitionReassignments (\S+\.)?(topics=duplicate) /,
      /^AlterShareGroupOffsets (\S+\.)?(topics=duplicate) /,
      /^AlterUserScramCredentials (\S+\.)?(deletions=duplicate) /,
      /^DescribeShareGroupOffsets (\S+\.)?(topics=duplicate) /,
      /^DescribeUserScramCredentials (\S+\.)?(users=duplicate) /,
      /^ElectLeaders (\S+\.)?(partitions=empty|topicPartitions=duplicate) /,
      /^IncrementalAlterConfigs (\S+\.)?(resources=duplicate) /,
      /^ListOffsets (\S+\.)?(partitions=duplicate|partitions=empty|topics=duplicate) /,
      /^OffsetCommit (\S+\.)?(partitions=empty) /,
      /^Produce (\S+\.)?(partitionData=empty) /,
      /^ShareFetch (\S+\.)?(acknowledgementBatches=duplicate) /,
    ],
  },
  {
    difference:
      'An empty, unknown or out-of-range field gets another error code, or is rejected by only one of the two, in: AlterClientQuotas, AlterConfigs, AlterReplicaLogDirs, ApiVersions, ConsumerGroupHeartbeat, CreateAcls, CreateTopics, DeleteShareGroupOffsets, DescribeClientQuotas, DescribeCluster, DescribeConfigs, DescribeProducers, DescribeTopicPartitions, Fetch, IncrementalAlterConfigs, Metadata, OffsetCommit, OffsetDelete, OffsetFetch, Produce, ShareFetch, ShareGroupHeartbeat, StreamsGroupHeartbeat, TxnOffsetCommit, WriteTxnMarkers.',
    consequence: 'Only a client that sends an invalid request sees it.',
    signatures: [
      /^AlterClientQuotas (\S+\.)?(key=empty) /,
      /^AlterConfigs (\S+\.)?(resourceName=empty) /,
      /^AlterReplicaLogDirs (\S+\.)?(path=empty|path=unknown) /,
      /^ApiVersions (\S+\.)?(clientSoftwareName=empty|clientSoftwareVersion=empty) /,
      /^ConsumerGroupHeartbeat (\S+\.)?(groupId=empty|groupId=unknown|memberEpoch=negative|memberId=empty|rackId=empty|serverAssignor=empty|subscribedTopicNames=empty) /,
      /^CreateAcls (\S+\.)?(host=empty|host=unknown) /,
      /^CreateTopics (\S+\.)?(numPartitions=zero|replicationFactor=zero) /,
      /^DeleteShareGroupOffsets (\S+\.)?(topicName=unknown) /,
      /^DescribeClientQuotas (\S+\.)?(entityType=empty) /,
      /^DescribeCluster (\S+\.)?(endpointType=max|endpointType=negative|endpointType=next|endpointType=zero) /,
      /^DescribeConfigs (\S+\.)?(resourceName=empty) /,
      /^DescribeProducers (\S+\.)?(name=empty) /,
      /^DescribeTopicPartitions (\S+\.)?(topicName=unknown) /,
      /^Fetch (\S+\.)?(lastFetchedEpoch=max|maxBytes=negative|partition=negative|partitionMaxBytes=zero|topicId=zero) /,
      /^IncrementalAlterConfigs (\S+\.)?(resourceName=empty) /,
      /^Metadata (\S+\.)?(topicId=unknown) /,
      /^OffsetCommit (\S+\.)?(generationIdOrMemberEpoch=negative|groupId=unknown) /,
      /^OffsetDelete (\S+\.)?(groupId=empty|partitionIndex=max|partitionIndex=next) /,
      /^OffsetFetch (\S+\.)?(memberEpoch=negative|memberId=empty|memberId=unknown|topicId=zero) /,
      /^Produce (\S+\.)?(acks=max|index=next|transactionalId=empty|transactionalId=null) /,
      /^ShareFetch (\S+\.)?(memberId=null) /,
      /^ShareGroupHeartbeat (\S+\.)?(groupId=empty|groupId=unknown|memberEpoch=negative|memberId=empty|rackId=empty) /,
      /^StreamsGroupHeartbeat (\S+\.)?(activeTasks=null|endpointInformationEpoch=max|endpointInformationEpoch=negative|groupId=empty|memberEpoch=max|memberEpoch=negative|memberEpoch=next|rackId=empty|subtopologyId=empty|warmupTasks=null) /,
      /^TxnOffsetCommit (\S+\.)?(committedOffset=negative|groupInstanceId=unknown|partitionIndex=max|transactionalId=empty) /,
      /^WriteTxnMarkers (\S+\.)?(coordinatorEpoch=negative) /,
    ],
  },
]
