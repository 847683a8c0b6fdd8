/** Differences in which Sluice does more than Kafka, or does it sooner, on purpose. */
import { type AcceptedDifference } from './difference.ts'

export const moreCapable: readonly AcceptedDifference[] = [
  {
    difference:
      'A broker that is not the coordinator completes AddPartitionsToTxn, AddOffsetsToTxn, TxnOffsetCommit and EndTxn in versions 0 and 1 at the coordinator. A stopping broker stays open for them for up to 3 s. Kafka returns `NOT_COORDINATOR`.',
    reason:
      'KafkaJS uses these versions without retries, and a failed EndTxn ends its producer permanently.',
    consequence: 'KafkaJS transactions survive a coordinator move and a rolling restart.',
    signatures: [
      /^(Add(Partitions|Offsets)ToTxn|TxnOffsetCommit|EndTxn) unretried-at-wrong-node \S*rrorCode: 16 -> \d+$/,
    ],
  },
  {
    difference:
      'A Produce response with `INVALID_TIMESTAMP` names the first such record in its message. Kafka lists all of them in `recordErrors`.',
    reason: 'Validation stops at the first invalid timestamp.',
    consequence: 'The Java producer reports the same error for every record of the batch.',
    signatures: [/^Produce \S+record-in-the-future\S* \S+recordErrors: present -> absent$/],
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
      'Every partition of a Fetch returns its first batch even if that exceeds the partition’s size limit, as long as the response is within its limit. Kafka does so only for the first partition with records.',
    reason: 'Partitions with large batches are read in parallel instead of one per fetch.',
    consequence:
      'A response can be larger than the sum of the partitions’ limits. The response’s limit holds as in Kafka.',
    signatures: [
      /^Fetch \S+partitionMaxBytes=\w+ responses\.partitions\.records: absent -> present$/,
    ],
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
      'An automatically created topic is in the first Metadata response. Kafka returns `UNKNOWN_TOPIC_OR_PARTITION` until it has created the topic.',
    reason: 'The client does not wait for a retry.',
    consequence: 'The first record is sent sooner.',
    signatures: [/^Metadata auto-creation topics\.errorCode: 3 -> 0$/],
  },
  {
    difference:
      'An administrative request with a timeout of 0 or less is executed with a timeout of 30 s. Kafka returns `REQUEST_TIMED_OUT` for a change.',
    reason:
      'Clients send 0 if the caller set no timeout, and librdkafka then reports Kafka’s error as success.',
    consequence: 'The caller gets the real result.',
    signatures: [/^CreateTopics no-timeout topics\.errorCode: 7 -> 0$/],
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
      'A member with a pattern subscription gets the matching topics in its first assignment. Kafka resolves the pattern in the background.',
    reason: 'The member does not wait for another heartbeat.',
    consequence: 'The member’s epoch rises one heartbeat earlier.',
    signatures: [/^ConsumerGroupHeartbeat subscribedTopicRegex=unknown memberEpoch: N -> N\+1$/],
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
      'After a consumer group is downgraded, the heartbeat of a classic member at an older epoch gets `REBALANCE_IN_PROGRESS`. Kafka returns `ILLEGAL_GENERATION`.',
    reason: 'The member still owns its partitions, and Kafka’s error makes it treat them as lost.',
    consequence: 'The member rejoins in an ordinary rebalance.',
    signatures: [/^Heartbeat downgrade errorCode: 22 -> 27$/],
  },
  {
    difference:
      'A share group member gets its partitions in its first heartbeat, and all members have the group’s epoch. Kafka initializes the partitions first, which takes another epoch, and keeps a target assignment.',
    reason:
      'Every member gets all partitions, and a partition is initialized by its first fetch, so no member waits for an assignment.',
    consequence:
      'Epochs differ by one. A group has no offsets for a partition until it has fetched from it.',
    signatures: [
      /^ShareGroupHeartbeat valid memberEpoch: N -> N-1$/,
      /^ShareGroupDescribe one-share-epoch groups\.(groupEpoch|assignmentEpoch|members\.memberEpoch): N -> N-1$/,
      /^ShareGroupHeartbeat rackId=unknown assignment: null -> present$/,
    ],
  },
  {
    difference:
      'A group’s `share.assignment.interval.ms` has no effect, and does not inherit the broker’s value.',
    reason: 'Share group members get their partitions at once, so there is no assignment to delay.',
    consequence: 'None.',
    signatures: [
      /^DescribeConfigs resources\.configurationKeys=(null|empty) results\.configs\[share\.assignment\.interval\.ms\]\.(value: "0" -> "1000"|configSource: 4 -> 5|synonyms\[group\.\S+: present -> absent|synonyms\[share\.\S+: absent -> present)$/,
    ],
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
      'Version 0 of StreamsGroupHeartbeat returns the acceptable recovery lag, and a member that leaves also gets the task offset interval. Kafka returns 0.',
    reason: 'Sluice fills in these fields of KIP-1071 in every response without an error.',
    consequence: 'None for Kafka Streams.',
    signatures: [
      /^StreamsGroupHeartbeat \S+ (acceptableRecoveryLag|taskOffsetIntervalMs): 0 -> \d+$/,
    ],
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
      'A joining member can update a streams group’s topology, if the group has no other member or the tasks stay the same. Kafka returns `INVALID_REQUEST`.',
    reason: 'Sluice implements this part of KIP-1071.',
    consequence: 'An application can add a state store and keep its group.',
    signatures: [/^StreamsGroupHeartbeat topology\.\S+ errorCode: 42 -> 0$/],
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
      'DescribeConfigs returns a broker’s effective `log.retention.ms`. Kafka returns null unless it was set in milliseconds.',
    reason:
      'Sluice keeps one value, whether it was set in hours, minutes or milliseconds, so a tool need not combine the three.',
    consequence: 'None.',
    signatures: [
      /^DescribeConfigs \S+ results\.configs\[log\.retention\.ms\]\.value: null -> "604800000"$/,
    ],
  },
  {
    difference: 'Segments can be smaller than 1 MiB. Kafka rejects such a `segment.bytes`.',
    reason: 'Retention and compaction can act on small topics.',
    consequence: 'The config must be changed before it is copied to Kafka.',
    signatures: [
      /^(Incremental)?AlterConfigs segment\.bytes=1048575 responses\.errorCode: 40 -> 0$/,
    ],
  },
]
