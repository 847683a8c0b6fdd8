/** Differences in which Kafka's response is a bug. */
import { type AcceptedDifference } from './difference.ts'

export const kafkaBugs: readonly AcceptedDifference[] = [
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
      'ListTransactions with a duration filter lists only transactions that are still running. Kafka also lists completed ones, and IDs that never began one.',
    reason:
      'The filter is defined to find transactions that have been running for longer than the duration (KIP-994).',
    consequence: 'Omit the filter to list idle transactional IDs.',
    signatures: [/^ListTransactions durationFilter=\w+ transactionStates: present -> absent$/],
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
      'StreamsGroupDescribe returns the partition count of an internal topic also after a coordinator failover. Kafka returns 0 until the next heartbeat.',
    reason: 'Kafka does not restore the counts when it loads the group.',
    consequence: 'None.',
    signatures: [
      /^StreamsGroupDescribe \S+ groups\.topology\.subtopologies\.stateChangelogTopics\.partitions: 0 -> 1$/,
    ],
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
      'The lag of a share group whose start offset is beyond the end of the log is 0. Kafka returns a negative number.',
    reason: 'Kafka’s value can be -1, which the protocol defines as unknown.',
    consequence: 'None.',
    signatures: [/^DescribeShareGroupOffsets \S+ groups\.topics\.partitions\.lag: -\d+ -> 0$/],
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
  {
    difference:
      'A member that joins a consumer group without a subscription gets no partitions. Kafka can include it in the target assignment of the other members’ topics.',
    reason: 'In Kafka, no member consumes those partitions until the next rebalance.',
    consequence: 'The other members keep their partitions.',
    signatures: [
      /^ConsumerGroupDescribe joined-without-topics groups\.members\.targetAssignment\.topicPartitions(: present -> absent|\.partitions: \S+ -> \S+)$/,
      /^ConsumerGroupHeartbeat joined-without-topics (assignment: (present -> null|null -> present)|memberEpoch: N -> N\+1)$/,
    ],
  },
  {
    difference:
      'A request to shut a Streams application down also lasts if it comes with the join that creates the group. Kafka reports it only in that response.',
    reason: 'Kafka keeps the request in every other case, so that all members stop.',
    consequence: 'Members that join before the group is empty stop too.',
    signatures: [/^StreamsGroupHeartbeat shutdown-at-first-join status\[4\]: absent -> present$/],
  },
  {
    difference:
      'DeleteShareGroupOffsets has a result for each topic. Kafka returns none if the group has never had offsets.',
    reason:
      'Kafka leaves the request’s topics unanswered, and so reports no error for a topic that does not exist.',
    consequence:
      'Each topic gets `UNKNOWN_TOPIC_OR_PARTITION`, as it does in Kafka once the group has had offsets.',
    signatures: [/^DeleteShareGroupOffsets \S+ responses: absent -> error 3$/],
  },
]
