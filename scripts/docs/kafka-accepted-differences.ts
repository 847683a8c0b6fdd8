/**
 * The differences between Kafka's responses and Sluice's. The compatibility page shows these entries, and the
 * differential test fails on any other difference: see `kafka-known-differences.ts`.
 */

interface AcceptedDifference {
  /** What Kafka and Sluice each do. */
  readonly difference: string
  /** Why Sluice is safer or more capable on purpose, or why Kafka's response is a bug. No other reason counts. */
  readonly reason: string
  readonly consequence: string
  /** Each matches `API input field: Kafka's value -> Sluice's value`. */
  readonly signatures: readonly RegExp[]
}

export const acceptedDifferences: readonly AcceptedDifference[] = [
  {
    difference:
      'For some invalid fields, such as an unknown isolation level or config operation, Kafka returns `UNKNOWN_SERVER_ERROR`. Sluice returns a specific error or serves the request.',
    reason: 'Kafka’s response is an uncaught exception.',
    consequence: 'None for valid requests.',
    signatures: [
      /^(AlterShareGroupOffsets (\S+\.)?(partitionIndex)|AlterUserScramCredentials (\S+\.)?(saltedPassword)|CreateAcls (\S+\.)?(operation|resourcePatternType)|DescribeShareGroupOffsets (\S+\.)?(groupId|partitions|partitions\[\])|DescribeTopicPartitions (\S+\.)?(name)|Fetch (\S+\.)?(isolationLevel|maxBytes|partitionMaxBytes|sessionId|topicId)|IncrementalAlterConfigs (\S+\.)?(configOperation)|ListOffsets (\S+\.)?(isolationLevel)|OffsetFetch (\S+\.)?(memberEpoch)|StreamsGroupHeartbeat (\S+\.)?(epoch))=\w+ \S*rrorCode: -1 -> \d+$/,
      /^Fetch maxBytes=negative responses\.partitions\.records: present -> absent$/,
    ],
  },
  {
    difference:
      'For an ACL or ACL filter with an `UNKNOWN` (0) enum, Kafka closes the connection. Sluice responds.',
    reason: 'Kafka’s parser throws, so the client gets no error code.',
    consequence: 'None for valid requests.',
    signatures: [/^\w+Acls \S+=zero outcome: closed -> error (0|42)$/],
  },
  {
    difference:
      'A partition that is named twice in Produce or DeleteRecords gets two results, and both entries are applied. Kafka applies only the last.',
    reason: 'Kafka drops the first batch, and reports success.',
    consequence: 'No acknowledged batch is lost.',
    signatures: [
      /^(Produce|DeleteRecords) \S+=duplicate (responses|topics)(\.partition(s|Responses))?: absent -> (present|error \d+)$/,
      /^Produce \S+=duplicate responses\.partitionResponses\.baseOffset: \d+ -> \d+$/,
    ],
  },
  {
    difference:
      'A producer’s first batch in a partition must have sequence 0, unless the partition may have forgotten the producer. Kafka accepts any sequence.',
    reason: 'A gap means that an earlier batch was lost or reordered.',
    consequence: 'The producer gets `OUT_OF_ORDER_SEQUENCE_NUMBER` and resends in order.',
    signatures: [/^Produce (sequence-gap|\S+index=next) \S+errorCode: 0 -> 45$/],
  },
  {
    difference:
      'A resent batch is recognized as a duplicate whenever its sequence numbers were written. Kafka requires the exact bounds of one of the last five batches.',
    reason: 'Sluice tracks ranges of sequence numbers, so more batches can be in flight.',
    consequence: 'A late retry gets its offset instead of `OUT_OF_ORDER_SEQUENCE_NUMBER`.',
    signatures: [/^Produce (sequence-repeated|epoch-stale) \S+errorCode: 45 -> 0$/],
  },
  {
    difference:
      'For a duplicate batch in a `CreateTime` topic, `logAppendTimeMs` is -1. Kafka returns the batch’s max timestamp.',
    reason: 'The protocol defines -1 for such topics.',
    consequence: 'A retried record keeps its own timestamp in the producer’s result.',
    signatures: [/^Produce \S+ \S+logAppendTimeMs: "base\+\d+" -> -1$/],
  },
  {
    difference:
      'Without a leader hint, `currentLeader` in ShareFetch and ShareAcknowledge is -1. Kafka leaves it at 0.',
    reason: '0 is a valid broker ID, and Kafka’s schema defines -1 as unknown.',
    consequence: 'None: clients read the hint only with a leader error.',
    signatures: [/^Share(Fetch|Acknowledge) \S+ \S+currentLeader\.leader(Id|Epoch): 0 -> -1$/],
  },
  {
    difference:
      'Topics whose names differ only in `.` and `_` can both exist. Kafka rejects the second.',
    reason: 'Kafka’s metric names would collide. Sluice’s metrics have the topic as a label.',
    consequence: 'Such a pair cannot be copied to a Kafka cluster.',
    signatures: [/^CreateTopics colliding-name topics\.errorCode: 17 -> (0|3[789]|4[02])$/],
  },
  {
    difference:
      'Streams groups have static members, task offsets, a recovery lag and a task offset interval. Kafka 4.3 rejects the first two, and returns 0 for the others.',
    reason: 'Sluice implements these parts of KIP-1071.',
    consequence: 'None for Kafka Streams 4.3, which does not use them.',
    signatures: [
      /^StreamsGroupHeartbeat \S+ (acceptableRecoveryLag|taskOffsetIntervalMs): 0 -> \d+$/,
      /^StreamsGroupHeartbeat (instanceId|task(End)?Offsets)=\w+ errorCode: 42 -> (0|25|110)$/,
    ],
  },
  {
    difference: '`flush.messages` is 1 by default.',
    reason: 'Sluice syncs records to disk before it acknowledges them.',
    consequence: 'See [Defaults that differ](#defaults-that-differ).',
    signatures: [/^\w+ \S+ \S+configs\[flush\.messages\]\S*value: "9223372036854775807" -> "1"$/],
  },
  {
    difference:
      'The metadata quorum is always dynamic (`kraft.version` 1), and its voters have directory IDs. Kafka’s is static when `controller.quorum.voters` is set.',
    reason: 'Voters can be changed in every cluster.',
    consequence: 'AddRaftVoter and RemoveRaftVoter work where Kafka returns `UNSUPPORTED_VERSION`.',
    signatures: [
      /^ApiVersions \S+ finalizedFeatures\[kraft\.version\]: absent -> present$/,
      /^DescribeQuorum \S+ \S+replicaDirectoryId: "zero" -> "id\(\)"$/,
      /^RemoveRaftVoter absent-node errorCode: 35 -> 127$/,
    ],
  },
  {
    difference:
      'WriteTxnMarkers aborts an open transaction in all of its partitions, through its coordinator, and fails if the partition has no such transaction. Kafka appends a marker to the named partitions unconditionally.',
    reason: 'A marker in only one partition breaks atomicity if the producer then commits.',
    consequence: '`kafka-transactions.sh abort` fences a producer that is still running.',
    signatures: [
      /^WriteTxnMarkers \S+ \S+errorCode: 0 -> 48$/,
      /^WriteTxnMarkers markers=duplicate markers: absent -> error 48$/,
      /^WriteTxnMarkers markers\.\w+Epoch=\w+ \S+errorCode: (47|52) -> 48$/,
    ],
  },
  {
    difference:
      'Kafka never responds to some invalid requests, such as DescribeShareGroupOffsets for a partition that does not exist or WriteTxnMarkers with a duplicate. Sluice responds.',
    reason: 'Kafka leaves the connection blocked.',
    consequence: 'None for valid requests.',
    signatures: [
      /^(DescribeShareGroupOffsets \S+partitions\[\]=(max|next)|(WriteTxnMarkers|AlterConfigs) \S+=duplicate) outcome: no response -> response$/,
    ],
  },
  {
    difference:
      'Metadata with a null name or a zero topic ID returns the brokers and an error for that topic. Kafka fails the whole request with `UNKNOWN_SERVER_ERROR`.',
    reason: 'Kafka’s response is an uncaught exception.',
    consequence: 'None for valid requests.',
    signatures: [
      /^Metadata topics\.(name=null|topicId=zero) (brokers: absent -> present|clusterId: null -> "present"|controllerId: -1 -> "set"|topics: (absent -> error 100|error -1 -> absent)|topics\.errorCode: 42 -> 100)$/,
    ],
  },
  {
    difference:
      'A share group member gets its partitions in its first heartbeat, and all members have the group’s epoch. Kafka initializes the partitions first, which takes another epoch, and keeps a target assignment.',
    reason:
      'Every member gets all partitions, and a partition is initialized by its first fetch, so no member waits for an assignment.',
    consequence:
      'Epochs are lower, and `share.assignment.interval.ms` has no effect. DeleteShareGroupOffsets succeeds for a topic without offsets, which Kafka reports as unknown.',
    signatures: [
      /^ShareGroup(Heartbeat|Describe) \S+ \S*(member|group|assignment)Epoch: N -> N[-+]\d+$/,
      /^DescribeConfigs \S+ results\.configs\[share\.assignment\.interval\.ms\]\.(value|configSource|synonyms\S+): /,
      /^ShareGroupHeartbeat rackId=unknown assignment: null -> present$/,
      /^DeleteShareGroupOffsets \S+ responses\.errorCode: 3 -> 0$/,
    ],
  },
  {
    difference:
      'DeleteShareGroupOffsets has a result for each topic. Kafka returns none if the group has never had offsets.',
    reason:
      'Kafka leaves the request’s topics unanswered, and so reports success for a topic that does not exist.',
    consequence: 'A misspelled topic gets `UNKNOWN_TOPIC_OR_PARTITION`.',
    signatures: [/^DeleteShareGroupOffsets \S+ responses: absent -> (error 3|present)$/],
  },
  {
    difference:
      'ShareFetch omits the batches in which it acquired no record, and merges adjacent ranges that have the same delivery count. Kafka sends the batches in between too.',
    reason: 'Redelivering a few records does not resend those that were acknowledged.',
    consequence: 'The same records are acquired, in a smaller response.',
    signatures: [
      /^ShareFetch same-records responses\.partitions\.(records|acquiredRecords): present -> absent$/,
      /^ShareFetch same-records responses\.partitions\.acquiredRecords\.lastOffset: \d+ -> \d+$/,
    ],
  },
  {
    difference:
      'If a member acknowledges records that it holds together with others, the former take effect, and the error is `INVALID_RECORD_STATE`. Kafka applies none, and returns `INVALID_REQUEST` for offsets that it has not delivered.',
    reason: 'One expired lock does not cause finished records to be delivered again.',
    consequence: 'After this error, only the records that the member did not hold are redelivered.',
    signatures: [/^Share(Acknowledge|Fetch) \S+Offset=\w+ \S+rrorCode: 42 -> 121$/],
  },
  {
    difference:
      'A member of a group that does not exist gets `UNKNOWN_MEMBER_ID` for a heartbeat, or for OffsetCommit 9 or later. Kafka returns `GROUP_ID_NOT_FOUND`.',
    reason: 'Kafka’s consumer treats that error as fatal, although it only has to rejoin.',
    consequence:
      'A consumer whose group was deleted while it was disconnected rejoins instead of failing.',
    signatures: [
      /^(Consumer|Share|Streams)GroupHeartbeat \S+ errorCode: 69 -> 25$/,
      /^OffsetCommit \S+ topics\.partitions\.errorCode: 69 -> 25$/,
    ],
  },
  {
    difference:
      'A static member of a consumer group can join again with the member ID that it already has. Kafka returns `UNRELEASED_INSTANCE_ID`.',
    reason:
      'The member is retrying after a lost response, or was fenced. No other process is using its instance ID.',
    consequence: 'The member rejoins instead of failing.',
    signatures: [/^ConsumerGroupHeartbeat same-member-id errorCode: 111 -> 0$/],
  },
  {
    difference:
      'A streams group member that sends its rebalance timeout and its tasks gets its assignment even if that is unchanged. Kafka sends only changes.',
    reason:
      'A member sends these fields after it has missed a response, which may have had its assignment. Kafka does the same for consumer groups.',
    consequence: 'None for Kafka Streams.',
    signatures: [
      /^StreamsGroupHeartbeat rebalanceTimeoutMs=\w+ (active|standby|warmup)Tasks: null -> (entries|\[\])$/,
    ],
  },
  {
    difference:
      'A joining member can update a streams group’s topology, if the group has no other member or the tasks stay the same. Kafka 4.3 returns `INVALID_REQUEST`.',
    reason: 'Sluice implements this part of KIP-1071.',
    consequence: 'An application can add a state store and keep its group.',
    signatures: [/^StreamsGroupHeartbeat topology\.\S+ errorCode: 42 -> 0$/],
  },
  {
    difference:
      'A member cannot commit an offset for a partition that another member of its consumer group owns. Kafka accepts any partition from a member with the current epoch.',
    reason:
      'The commit would overwrite the owner’s progress, so that records are skipped or repeated.',
    consequence:
      'That partition gets `STALE_MEMBER_EPOCH`, or `ILLEGAL_GENERATION` below version 9.',
    signatures: [/^OffsetCommit partition-not-assigned topics\.partitions\.errorCode: 0 -> 113$/],
  },
  {
    difference: 'The empty group ID is invalid. Kafka stores offsets for it.',
    reason:
      'All programs that omit their group ID would overwrite each other’s offsets. Kafka deprecated it in KIP-289.',
    consequence: 'A program that commits without a group ID gets `INVALID_GROUP_ID`.',
    signatures: [
      /^Offset(Fetch|Commit) \S*groupId=empty \S*errorCode: \d+ -> 24$/,
      /^DescribeGroups groups\[\]=empty groups\.(groupState: "Empty" -> "Dead"|errorCode: 0 -> 69)$/,
    ],
  },
  {
    difference:
      'A transactional write with an empty transactional ID is rejected. Kafka accepts it if the partition is already in the producer’s transaction.',
    reason:
      'Otherwise a client could write into a transaction without being authorized for its transactional ID.',
    consequence: 'None for valid requests.',
    signatures: [/^(Produce|TxnOffsetCommit) transactionalId=empty \S+errorCode: 0 -> 42$/],
  },
  {
    difference:
      'EndTxn below version 5 accepts an abort from a producer that has sent nothing since InitProducerId. Kafka returns `INVALID_TXN_STATE`.',
    reason:
      'Some clients, such as @platformatic/kafka, send that abort, and earlier releases accepted it.',
    consequence: 'The abort succeeds and changes nothing.',
    signatures: [/^EndTxn nothing-to-abort errorCode: 48 -> 0$/],
  },
  {
    difference:
      'TxnOffsetCommit rejects a negative offset with `OFFSET_OUT_OF_RANGE`. Kafka stores it.',
    reason:
      'The transaction would commit its output and erase the position of its input, which breaks exactly-once processing.',
    consequence: 'Reset a group with OffsetCommit, outside of a transaction.',
    signatures: [/^TxnOffsetCommit \S+committedOffset=negative \S+errorCode: \d+ -> 1$/],
  },
  {
    difference:
      'DescribeProducers returns the broker’s time of the producer’s last append. Kafka returns the timestamp that the producer put in its records.',
    reason:
      'Sluice expires producers by the broker’s clock, so a producer of records with old timestamps keeps its protection from duplicates.',
    consequence: '`kafka-transactions.sh` shows how long the producer has really been idle.',
    signatures: [/^DescribeProducers \S+ \S+lastTimestamp: "base\+\d+" -> "now"$/],
  },
  {
    difference:
      'ListTransactions with a duration filter lists only transactions that are still running. Kafka also lists completed ones, and IDs that never began one.',
    reason:
      'The filter is defined to find transactions that have been running for longer than the duration (KIP-994).',
    consequence: 'Omit the filter to list idle transactional IDs.',
    signatures: [/^ListTransactions durationFilter=\w+ transactionStates: present -> absent$/],
  },
  {
    difference:
      'Every partition of a Fetch returns its first batch even if that exceeds the partition’s size limit, as long as the response has room. Kafka does so only for the first partition with records.',
    reason: 'Partitions with large batches are read in parallel instead of one per fetch.',
    consequence:
      'A response can be larger than the sum of the partitions’ limits. The response’s limit holds as in Kafka.',
    signatures: [
      /^Fetch \S+partitionMaxBytes=\w+ responses\.partitions\.records: absent -> present$/,
    ],
  },
  {
    difference:
      'CreateAcls rejects an ACL that no request could match: a host name instead of an address, a `Group:` principal, or a user or delegation token resource. Kafka stores it.',
    reason: 'An operator would rely on a DENY that has no effect.',
    consequence: 'Use IP addresses and `User:` principals.',
    signatures: [/^CreateAcls creations\.host=(empty|unknown) results\.errorCode: 0 -> 42$/],
  },
  {
    difference:
      'AlterClientQuotas rejects the removal of an unknown quota, and changes nothing for an entity that is listed twice. Kafka reports success for the first, and applies a change while it reports an error for the second.',
    reason:
      'Kafka’s response does not say what happened: a misspelled quota stays in force, and a rejected one takes effect.',
    consequence: 'None for valid requests.',
    signatures: [
      /^AlterClientQuotas entries\.ops\.key=(empty|unknown) entries\.errorCode: 0 -> 42$/,
    ],
  },
  {
    difference: '`retention.bytes` below -1 is rejected. Kafka treats it as unlimited.',
    reason: 'A stray minus sign would turn off the limit, and let the topic fill the disk.',
    consequence: 'Use -1 for no limit.',
    signatures: [/^(Incremental)?AlterConfigs retention\.bytes=-5 responses\.errorCode: 0 -> 40$/],
  },
  {
    difference:
      'Config values are matched without regard to case, `compression.type=none` means `uncompressed`, and segments can be smaller than 1 MiB. Kafka rejects these.',
    reason:
      'The meaning is unambiguous, and small segments let retention and compaction act on small topics.',
    consequence: 'Such a config may have to be changed before it is copied to Kafka.',
    signatures: [
      /^(Incremental)?AlterConfigs (segment\.bytes=1048575|compression\.type=none|cleanup\.policy=Compact|message\.timestamp\.type=createtime) responses\.errorCode: 40 -> 0$/,
    ],
  },
  {
    difference:
      'DescribeConfigs returns a broker’s effective `log.retention.ms`. Kafka returns null unless it was set in milliseconds.',
    reason:
      'Sluice keeps one value, whether it was set in hours, minutes or milliseconds, so a tool need not combine the three.',
    consequence: 'None.',
    signatures: [
      /^DescribeConfigs \S+ results\.configs\[log\.retention\.ms\]\.value: null -> "604800000"$/,
    ],
  },
  {
    difference:
      'A node’s own `min.insync.replicas` is not among a topic’s synonyms. The first controller copies it to the cluster’s config.',
    reason:
      'The controller and every leader must agree on the value, or an election could lose committed records.',
    consequence: 'Change it for the cluster, not in a node’s file.',
    signatures: [
      /^DescribeConfigs \S+ results\.configs\[min\.insync\.replicas\]\.synonyms\[min\.insync\.replicas#\d\](\.source: 4 -> 5|: present -> absent)$/,
    ],
  },
  {
    difference:
      'The assignment intervals of consumer and streams groups, and the initial rebalance delay of streams groups, are 0 by default.',
    reason: 'A new member gets its partitions at once.',
    consequence: 'See [Defaults that differ](#defaults-that-differ).',
    signatures: [
      /^DescribeConfigs \S+ \S+synonyms\[group\.(consumer|streams)\.(assignment\.interval|initial\.rebalance\.delay)\.ms#1\]\.value: "[13]000" -> "0"$/,
    ],
  },
  {
    difference:
      'After DeleteRecords, ListOffsets for the max timestamp returns a record that still exists. Kafka can return a deleted one.',
    reason:
      'Kafka ignores the log start offset in this lookup, so a fetch of its result fails with `OFFSET_OUT_OF_RANGE`.',
    consequence: 'The returned offset can always be fetched.',
    signatures: [
      /^ListOffsets max-timestamp-deleted topics\.partitions\.(offset|timestamp|leaderEpoch): /,
    ],
  },
  {
    difference:
      'A follower returns `NOT_LEADER_OR_FOLLOWER` to a consumer that names no rack. Kafka’s followers serve any Fetch from version 11.',
    reason:
      'Such a consumer has stale metadata, and would stay with a replica that may fall behind.',
    consequence:
      'The consumer continues at the leader. See [Fetch from follower](../operations/fetch-from-follower.md).',
    signatures: [
      /^Fetch (follower|wrong-node|topics\.partitions\.partition=(zero|next)) (responses\.partitions\.errorCode: [01] -> 6|nodeEndpoints: absent -> present)$/,
    ],
  },
  {
    difference:
      'A member that joins a consumer group without a subscription gets no partitions. Kafka can include it in the target assignment of the other members’ topics.',
    reason: 'In Kafka, no member consumes those partitions until the next rebalance.',
    consequence: 'The other members keep their partitions.',
    signatures: [
      /^(ConsumerGroupHeartbeat|ConsumerGroupDescribe|ListGroups) joined-without-topics /,
    ],
  },
  {
    difference:
      'After a consumer group is downgraded, the heartbeat of a classic member at an older epoch gets `REBALANCE_IN_PROGRESS`. Kafka returns `ILLEGAL_GENERATION`.',
    reason: 'The member still owns its partitions, and Kafka’s error makes it treat them as lost.',
    consequence: 'The member rejoins in an ordinary rebalance.',
    signatures: [/^Heartbeat downgrade errorCode: 22 -> 27$/],
  },
  {
    difference:
      'A standby task becomes active in one heartbeat. Kafka first revokes the standby task.',
    reason: 'The member keeps the task’s state open.',
    consequence: 'Failover takes one heartbeat less.',
    signatures: [
      /^StreamsGroupHeartbeat standby-promoted (activeTasks: absent -> present|memberEpoch: N -> N\+1)$/,
    ],
  },
  {
    difference:
      'StreamsGroupDescribe returns the partition count of an internal topic also after a coordinator failover. Kafka returns 0 until the next heartbeat.',
    reason: 'Kafka does not restore the counts when it loads the group.',
    consequence: 'None.',
    signatures: [
      /^StreamsGroupDescribe \S+ groups\.topology\.subtopologies\.stateChangelogTopics\.partitions: 0 -> 1$/,
    ],
  },
  {
    difference:
      'A classic group that no member has finished joining is listed at once, and is forgotten at a coordinator failover. Kafka stores it, and lists it once that write is replicated.',
    reason: 'Clients that never complete a join cannot grow `__consumer_offsets`.',
    consequence: 'None: the group has no members and no offsets.',
    signatures: [/^ListGroups never-joined groups: (present -> absent|absent -> present)$/],
  },
  {
    difference:
      'Produce below version 11 and TxnOffsetCommit below version 4 get `INVALID_TXN_STATE` for a partition that is not in the transaction. Kafka sometimes returns `TRANSACTION_ABORTABLE`.',
    reason: 'Clients of those versions do not know that error (KIP-890).',
    consequence: 'None for a correct producer.',
    signatures: [/^(Produce|TxnOffsetCommit) before-kip-890 \S+errorCode: 120 -> 48$/],
  },
  {
    difference:
      'A pattern subscription can repeat a repetition, as in `a**`, or have a count above 1,000 or an unknown class name. Kafka rejects it.',
    reason: 'Such a pattern has one meaning, and earlier releases accepted it.',
    consequence: 'Such a pattern must be changed before it is used with Kafka.',
    signatures: [/^ConsumerGroupHeartbeat unusual-pattern sent\.request\.memberEpoch: 0 -> 2$/],
  },
  {
    difference:
      'A member with a pattern subscription gets the matching topics in its first assignment. Kafka resolves the pattern in the background.',
    reason: 'The member does not wait for another heartbeat.',
    consequence: 'The member’s epoch rises one heartbeat earlier.',
    signatures: [/^ConsumerGroupHeartbeat subscribedTopicRegex=unknown memberEpoch: N -> N\+1$/],
  },
  {
    difference:
      'CreateTopics with too many partitions gets `INVALID_PARTITIONS`. Kafka returns `POLICY_VIOLATION`.',
    reason: 'Kafka’s error names a policy although none is configured.',
    consequence: 'None for valid requests.',
    signatures: [/^CreateTopics topics\.numPartitions=max topics\.errorCode: 44 -> 37$/],
  },
  {
    difference: 'Deleting an unknown config is rejected. Kafka reports success.',
    reason: 'A misspelled name would leave the intended config in effect.',
    consequence: 'None for valid requests.',
    signatures: [
      /^IncrementalAlterConfigs resources\.configs\.name=(unknown|empty) responses\.errorCode: 0 -> 40$/,
    ],
  },
  {
    difference:
      'A group’s `streams.heartbeat.interval.ms` follows its `consumer.heartbeat.interval.ms` unless it is set.',
    reason:
      'Earlier releases applied the consumer setting to streams groups, and such groups keep their interval.',
    consequence: 'See [Defaults that differ](#defaults-that-differ).',
    signatures: [
      /^DescribeConfigs \S+ results\.configs\[streams\.heartbeat\.interval\.ms\]\.value: "5000" -> "6000"$/,
    ],
  },
  {
    difference:
      'The lag of a share group whose start offset is beyond the end of the log is 0. Kafka returns a negative number.',
    reason: 'Kafka’s value can be -1, which the protocol defines as unknown.',
    consequence: 'None.',
    signatures: [/^DescribeShareGroupOffsets \S+ groups\.topics\.partitions\.lag: -\d -> 0$/],
  },
  {
    difference:
      'OffsetFetch for all topics with `requireStable` returns `UNSTABLE_OFFSET_COMMIT` for a partition whose first offset is pending in a transaction. Kafka omits the partition.',
    reason: 'A caller would conclude that the group has no offset there.',
    consequence: 'The caller retries until the transaction has ended.',
    signatures: [
      /^OffsetFetch (groups\.)?topics=null (groups\.)?topics(\.partitions)?: absent -> error 88$/,
    ],
  },
]
