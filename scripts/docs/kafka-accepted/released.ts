/** Differences that programs written against an earlier release of Sluice depend on. */
import { type AcceptedDifference } from './difference.ts'

export const released: readonly AcceptedDifference[] = [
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
      'Config values are matched without regard to case, `compression.type=none` means `uncompressed`, and a `flush.messages` below 1 means `flush=interval`. Kafka rejects these.',
    reason: 'Scripts and `sluice apply` files with these values work with earlier releases.',
    consequence: 'Such a config must be changed before it is copied to Kafka.',
    signatures: [
      /^(Incremental)?AlterConfigs (compression\.type=none|cleanup\.policy=Compact|message\.timestamp\.type=createtime) responses\.errorCode: 40 -> 0$/,
      /^CreateTopics flush\.messages=0 topics\.errorCode: 40 -> 0$/,
    ],
  },
  {
    difference:
      'A group’s `streams.session.timeout.ms` and `streams.heartbeat.interval.ms` follow its `consumer.` configs of the same name unless they are set. In Kafka they are independent.',
    reason:
      'Earlier releases document this. A streams group that was given a longer session in this way would start to lose members.',
    consequence:
      'Set the `streams.` configs on a streams group that must behave the same on Kafka.',
    signatures: [
      /^DescribeConfigs \S+ results\.configs\[streams\.heartbeat\.interval\.ms\]\.value: "5000" -> "6000"$/,
      /^DescribeConfigs \S+ results\.configs\[streams\.session\.timeout\.ms\]\.value: "45000" -> "50000"$/,
    ],
  },
  {
    difference:
      'In a pattern, `[\\.-_]` is three characters and `a{02}` is a repetition. In Kafka, the first is a range without the hyphen, and the second has literal braces.',
    reason:
      'Groups have stored such patterns with earlier releases, and would silently stop consuming some topics.',
    consequence: 'Write `[._-]` and `a{2}`, which mean the same in both.',
    signatures: [
      /^ConsumerGroupHeartbeat escaped-range assignment\.topicPartitions: absent -> present$/,
      /^ConsumerGroupHeartbeat leading-zero assignment\.topicPartitions: absent -> present$/,
    ],
  },
  {
    difference:
      'CreatePartitions for more than 10,000 new partitions gets `INVALID_PARTITIONS`. Kafka returns `POLICY_VIOLATION`.',
    reason: 'Earlier releases return this error. Kafka had no specific error before 4.4.',
    consequence: 'Nothing is created. Add the partitions in steps.',
    signatures: [/^CreatePartitions too-many-partitions results\.errorCode: 44 -> 37$/],
  },
]
