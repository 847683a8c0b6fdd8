/** Differences that protect data, other clients or the broker on purpose. */
import { type AcceptedDifference } from './difference.ts'

export const safer: readonly AcceptedDifference[] = [
  {
    difference: '`flush.messages` is 1 by default.',
    reason: 'Sluice syncs records to disk before it acknowledges them.',
    consequence: 'See [Defaults that differ](#defaults-that-differ).',
    signatures: [/^\w+ \S+ \S+configs\[flush\.messages\]\S*value: "9223372036854775807" -> "1"$/],
  },
  {
    difference:
      'A producer’s first batch in a partition gets a retriable error if its sequence is not 0, unless the partition may have forgotten the producer. It is accepted when the producer resends it without an earlier batch. Kafka accepts it at once.',
    reason: 'The batch may have overtaken one that failed, and would be stored out of order.',
    consequence:
      'After its topic is re-created, a producer gets `NOT_ENOUGH_REPLICAS` once for each partition, and continues.',
    signatures: [/^Produce (sequence-gap|\S+index=(next|previous|zero)) \S+errorCode: 0 -> 19$/],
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
      'A batch with misnumbered record offsets, a wrong record length, the LogAppendTime attribute or a delete horizon is rejected. Kafka repairs or ignores some of these defects.',
    reason:
      'Only a faulty producer sends such a batch, and consumers do not all read it in the same way.',
    consequence: 'None for a correct producer.',
    signatures: [
      /^Produce (none:(offset-delta-repeated|log-append-time|delete-horizon)|gzip:record-length-too-high) \S+errorCode: 0 -> (2|32|87)$/,
    ],
  },
  {
    difference:
      'A follower returns `NOT_LEADER_OR_FOLLOWER` to a consumer that names no rack. Kafka’s followers serve any Fetch from version 11.',
    reason:
      'Such a consumer has stale metadata, and would stay with a replica that may fall behind.',
    consequence:
      'The consumer continues at the leader. See [Fetch from follower](../operate/networking.md#fetch-from-follower).',
    signatures: [
      /^Fetch (follower|wrong-node|topics\.partitions\.partition=(zero|next)) (responses\.partitions\.errorCode: [01] -> 6|nodeEndpoints: absent -> present)$/,
    ],
  },
  {
    difference:
      'InitProducerId from a fenced producer is rejected and changes nothing. Kafka also rejects it, but first aborts the current producer’s open transaction.',
    reason: 'An instance that has been replaced must not be able to stop its successor.',
    consequence: 'The current producer’s commit succeeds.',
    signatures: [/^EndTxn after-fenced-init errorCode: 48 -> 0$/],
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
      'A transactional write with an empty or unknown transactional ID is rejected. Kafka accepts it if the partition is already in the producer’s transaction.',
    reason:
      'Otherwise a client could write into a transaction without being authorized for its transactional ID.',
    consequence: 'None for valid requests.',
    signatures: [
      /^(Produce|TxnOffsetCommit) transactionalId=(empty \S+errorCode: 0 -> 42|unknown \S+errorCode: 0 -> 49)$/,
    ],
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
      'A classic group that no member has finished joining is listed at once, and is forgotten at a coordinator failover. Kafka stores it, and lists it once that write is replicated.',
    reason: 'Clients that never complete a join cannot grow `__consumer_offsets`.',
    consequence: 'None: the group has no members and no offsets.',
    signatures: [/^ListGroups never-joined groups: (present -> absent|absent -> present)$/],
  },
  {
    difference:
      'While a downgraded consumer group completes its classic rebalance, a joining member of the consumer protocol gets `COORDINATOR_LOAD_IN_PROGRESS`. Kafka upgrades the group at once.',
    reason: 'Kafka can assign partitions that a classic member has not revoked.',
    consequence: 'The client retries, and joins after that rebalance.',
    signatures: [/^ConsumerGroupHeartbeat during-downgrade errorCode: 0 -> 14$/],
  },
  {
    difference:
      'A pattern has at most 1,000 characters, and 10,000 elements with its repetitions expanded. With the flag `i`, it may contain only Latin-1 characters. Kafka has no such limits.',
    reason: 'Compiling a larger pattern could stall the broker for seconds.',
    consequence:
      'Such a pattern gets `INVALID_REGULAR_EXPRESSION`, which is fatal to its consumer. Let the client match it: use `java.util.regex.Pattern`, or `group.protocol=classic`.',
    signatures: [
      /^(ConsumerGroupHeartbeat|ListTransactions) long-pattern errorCode: 0 -> 128$/,
      /^(ConsumerGroupHeartbeat|ListTransactions) large-pattern errorCode: 0 -> 128$/,
      /^(ConsumerGroupHeartbeat|ListTransactions) folded-pattern errorCode: 0 -> 128$/,
    ],
  },
  {
    difference:
      'A pattern subscription never matches a topic whose name starts with two underscores. In Kafka it does.',
    reason:
      'Sluice reserves that prefix for internal topics, so an upgrade that adds one does not feed it to a consumer of `.*`.',
    consequence: 'Subscribe to such a topic by name.',
    signatures: [
      /^ConsumerGroupHeartbeat reserved-prefix assignment\.topicPartitions: present -> absent$/,
    ],
  },
  {
    difference:
      'A share session belongs to its connection. Kafka accepts its requests on any connection.',
    reason: 'No other client can advance or close the session.',
    consequence: 'ShareAcknowledge on another connection gets `SHARE_SESSION_NOT_FOUND`.',
    signatures: [/^ShareAcknowledge another-connection errorCode: 0 -> 122$/],
  },
  {
    difference:
      'An acknowledgement that starts at a negative offset is rejected. Kafka applies it from offset 0.',
    reason:
      'A client that sends it has lost track of its records, and would accept some that it has not processed.',
    consequence: 'None for valid requests.',
    signatures: [
      /^Share(Fetch|Acknowledge) \S+firstOffset=negative responses\.partitions\.(errorCode|acknowledgeErrorCode): 0 -> 42$/,
    ],
  },
  {
    difference:
      'AlterShareGroupOffsets for an unknown group gets `GROUP_ID_NOT_FOUND` if it names no partition of a known topic. Kafka creates the group.',
    reason: 'A mistyped topic leaves no group behind.',
    consequence: 'Check the name of the topic.',
    signatures: [
      /^AlterShareGroupOffsets topics(\.partitions)?(=empty|\.topicName=(unknown|empty)) errorCode: 0 -> 69$/,
    ],
  },
  {
    difference:
      'A streams member that joins without a process ID gets its member ID as one. In Kafka it is empty.',
    reason: 'Otherwise all such members would count as one process, and get no standby tasks.',
    consequence: 'None: Kafka Streams always sends a process ID.',
    signatures: [/^StreamsGroupDescribe no-process-id groups\.members\.processId: "" -> "\w+"$/],
  },
  {
    difference:
      'FindCoordinator rejects the lookup of a share coordinator. Kafka returns a broker.',
    reason:
      'That broker would close the connection at the next request: the share state APIs, which only Kafka’s brokers use, are not served.',
    consequence: 'None for clients.',
    signatures: [/^FindCoordinator share-coordinator coordinators\.errorCode: 0 -> 42$/],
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
      'AlterClientQuotas rejects the removal of an unknown quota and an entity that names a type twice, and changes nothing for an entity that is listed twice. Kafka reports success for the first two, and applies a change while it reports an error for the third.',
    reason:
      'Kafka’s response does not say what happened: a misspelled quota stays in effect, and a rejected one takes effect.',
    consequence: 'None for valid requests.',
    signatures: [
      /^AlterClientQuotas entries\.(ops\.key=(empty|unknown)|entity=duplicate) entries\.errorCode: 0 -> 42$/,
    ],
  },
  {
    difference: '`retention.bytes` below -1 is rejected. Kafka treats it as unlimited.',
    reason: 'A stray minus sign would turn off the limit, and let the topic fill the disk.',
    consequence: 'Use -1 for no limit.',
    signatures: [/^(Incremental)?AlterConfigs retention\.bytes=-5 responses\.errorCode: 0 -> 40$/],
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
      'A `max.message.bytes` outside the range from 1 KiB to 64 MiB is stored as the nearest value in it, and reads back as that. Kafka stores any value.',
    reason:
      'The range bounds a broker’s memory per batch, and a client that reads the config learns the limit that is enforced.',
    consequence: 'A declarative tool reports a change until it is given a value within the range.',
    signatures: [
      /^(CreateTopics|DescribeConfigs) max\.message\.bytes=100 \S+\.value: "100" -> "1024"$/,
      /^(CreateTopics|DescribeConfigs) max\.message\.bytes=2147483647 \S+\.value: "2147483647" -> "67108864"$/,
    ],
  },
  {
    difference:
      'A controller listener does not serve CreateTopics, DeleteTopics, CreatePartitions or Fetch, and does serve DescribeClientQuotas.',
    reason:
      'Kafka’s controllers have the first four for other nodes, and its admin client does not send them there. Sluice’s nodes use gRPC, so the listener exposes only what administrators use.',
    consequence: 'Create, grow and delete topics through a broker.',
    signatures: [
      /^ApiVersions controller-listener apiKeys\[(1|19|20|37)\]: present -> absent$/,
      /^ApiVersions controller-listener apiKeys\[48\]: absent -> present$/,
    ],
  },
  {
    difference:
      'The topic and group configs that are [new in Kafka 4.4](#new-in-kafka-44) are described only if they are set. Kafka also describes their defaults.',
    reason: 'Tools copy described configs to other clusters, and older ones reject these names.',
    consequence: 'A config that is absent has its default.',
    signatures: [
      /^(CreateTopics|DescribeConfigs) \S+ \S+configs\[(errors\.deadletterqueue\.(group\.enable|topic\.name|copy\.record\.enable)|max\.decompressed\.message\.bytes|remote\.copy\.lag\.(bytes|ms)|streams\.(assignor\.name|rack\.aware\.assignment\.tags))\]: present -> absent$/,
    ],
  },
]
