/** Plans an offset reset: which partitions it covers, and where it moves each. */
import { type TopicPartition } from '../consumer/consumer.ts'
import { SluiceError } from '../errors.ts'
import { type Topic, topicNamed } from '../group/topics-by-id.ts'
import { type NamedTopic, nameOf } from '../topic-handle.ts'

/** The target of an offset reset. `shift` is relative to the committed offset and may be negative. */
export type GroupOffsetTarget =
  | 'earliest'
  | 'latest'
  | 'beginning'
  | 'end'
  | { readonly offset: number }
  | { readonly timestampMs: number }
  | { readonly shift: number }

/** Without a topic, selects the partitions that have a committed offset. Throws for an unknown topic or partition. */
export function selectPartitions(
  topics: readonly Topic[],
  committed: readonly TopicPartition[],
  {
    topic: given,
    partitions,
  }: { readonly topic?: NamedTopic; readonly partitions?: readonly number[] },
): readonly TopicPartition[] {
  if (given === undefined) return committed
  const topic = nameOf(given)
  const found = topicNamed(topics, topic)
  const all = Array.from({ length: found.partitionCount }, (_, index) => index)
  const invalid = partitions?.find((partition) => !all.includes(partition))
  if (invalid === undefined) return (partitions ?? all).map((partition) => ({ topic, partition }))
  const message = `topic ${topic} has partitions 0 to ${all.length - 1}, not ${invalid}`
  throw new SluiceError('INVALID_ARGUMENT', message)
}

/** The target offset, before it is clamped to the log. A timestamp that no record reaches resolves to the end. */
export function targetOf(
  to: GroupOffsetTarget,
  offsets: { readonly start: number; readonly end: number; readonly from: number },
): number {
  if (to === 'earliest' || to === 'beginning') return offsets.start
  if (typeof to === 'string' || 'timestampMs' in to) return offsets.end
  return 'offset' in to ? to.offset : offsets.from + to.shift
}

/**
 * A shift by 0 only moves offsets into their logs. The group then continues as before, so it needs what it committed
 * with them, such as the watermarks and changelogs of a Streams application.
 */
export function keepsMetadata(to: GroupOffsetTarget): boolean {
  return typeof to === 'object' && 'shift' in to && to.shift === 0
}

/** Every reset keeps the partition count that a consumer has committed, by which the group recognizes added partitions. */
export function lastingMetadataOf(metadata = ''): string {
  return /^first [1-9]\d*$/.test(metadata) ? metadata : ''
}
