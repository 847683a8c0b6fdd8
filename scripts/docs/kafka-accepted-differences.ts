/** The intended differences from Kafka's responses. See `kafka-known-differences.ts`. */
import { type DifferenceEntry } from './kafka-unresolved-differences.ts'

interface AcceptedDifference extends DifferenceEntry {
  /** Why Sluice is safer or more capable on purpose, or why Kafka's response is a bug. No other reason counts. */
  readonly reason: string
}

export const acceptedDifferences: readonly AcceptedDifference[] = [
  {
    difference:
      'For some invalid fields, such as an unknown isolation level or config operation, Kafka returns `UNKNOWN_SERVER_ERROR`. Sluice returns a specific error or serves the request.',
    reason: 'Kafka’s response is an uncaught exception.',
    consequence: 'None for valid requests.',
    signatures: [/^\w+ \S+=\S+ \S*rrorCode: -1 -> /, /^\w+ \S+=\S+ \S+: error -1 -> /],
  },
  {
    difference:
      'For an ACL or ACL filter with an `UNKNOWN` (0) enum, Kafka closes the connection. Sluice responds.',
    reason: 'Kafka’s parser throws, so the client gets no error code.',
    consequence: 'None for valid requests.',
    signatures: [/^\w+Acls \S+=zero outcome: closed -> /],
  },
  {
    difference:
      'A partition that is named twice in Produce or DeleteRecords gets two results, and both entries are applied. Kafka applies only the last.',
    reason: 'Kafka drops the first batch, and reports success.',
    consequence: 'No acknowledged batch is lost.',
    signatures: [/^(Produce|DeleteRecords) \S+=duplicate /],
  },
  {
    difference:
      'A producer’s first batch in a partition must have sequence 0, unless the partition may have forgotten the producer. Kafka accepts any sequence.',
    reason: 'A gap means that an earlier batch was lost or reordered.',
    consequence: 'The producer gets `OUT_OF_ORDER_SEQUENCE_NUMBER` and resends in order.',
    signatures: [/^Produce sequence-\w+ \S+errorCode: 0 -> 45$/],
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
    signatures: [/^CreateTopics \S+ topics\.errorCode: 17 -> (0|3[789]|4[02])$/],
  },
  {
    difference:
      'Streams groups have static members, task offsets, a recovery lag and a task offset interval. Kafka 4.3 rejects the first two, and returns 0 for the others.',
    reason: 'Sluice implements these parts of KIP-1071.',
    consequence: 'None for Kafka Streams 4.3, which does not use them.',
    signatures: [
      /^StreamsGroupHeartbeat \S+ (acceptableRecoveryLag|taskOffsetIntervalMs): 0 -> \d+$/,
      /^StreamsGroupHeartbeat (instanceId|task(End)?Offsets)=\w+ errorCode: 42 -> /,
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
      /^DescribeQuorum \S+ \S+replicaDirectoryId: "zero" -> /,
      /^RemoveRaftVoter absent-node errorCode: 35 -> 127$/,
    ],
  },
  {
    difference:
      'WriteTxnMarkers aborts an open transaction in all of its partitions, through its coordinator, and fails if the partition has no such transaction. Kafka appends a marker to the named partitions unconditionally.',
    reason: 'A marker in only one partition breaks atomicity if the producer then commits.',
    consequence: '`kafka-transactions.sh abort` fences a producer that is still running.',
    signatures: [/^WriteTxnMarkers \S+ \S+errorCode: 0 -> \d+$/],
  },
  {
    difference:
      'Kafka never responds to some invalid requests, such as DescribeShareGroupOffsets for a partition that does not exist or WriteTxnMarkers with a duplicate. Sluice responds.',
    reason: 'Kafka leaves the connection blocked.',
    consequence: 'None for valid requests.',
    signatures: [
      /^(DescribeShareGroupOffsets|WriteTxnMarkers|AlterConfigs) \S+=\w+ (groups|markers|responses|throttleTimeMs): absent -> /,
      /^wait valid wait: "Timed out waiting for the response to \w+\." -> absent$/,
    ],
  },
  {
    difference:
      'Metadata with a null name or a zero topic ID returns the brokers and an error for that topic. Kafka fails the whole request with `UNKNOWN_SERVER_ERROR`.',
    reason: 'Kafka’s response is an uncaught exception.',
    consequence: 'None for valid requests.',
    signatures: [/^Metadata topics\.(name=null|topicId=zero) /],
  },
]
