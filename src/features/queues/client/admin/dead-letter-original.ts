/** Reads the original of a dead-letter record that was too large to be stored with its content. */
import { consumerDefaults } from '../../../../config/client-defaults.ts'
import { contentChecksum } from '../../../../protocol/core/record/dead-letter-headers.ts'
import { withDeadline } from '../../../../client/cluster/deadline.ts'
import { isAuthorizationError } from '../../../../client/cluster/permissions.ts'
import { existingTopic } from '../../../../client/cluster/request-any-broker.ts'
import { Consumer } from '../../../../client/consumer/consumer.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { type StoredDeadLetter } from './dead-letter-topic.ts'
import { type TopicReadDeps } from './read-topic.ts'

/**
 * Returns undefined if the original is gone or the caller may not read it. After a topic is recreated, another record
 * may have its offset, so a dead-letter record without a checksum has no known original.
 */
export async function readOriginal(
  deps: TopicReadDeps,
  stored: StoredDeadLetter,
): Promise<StoredDeadLetter['record'] | undefined> {
  const record = stored.checksum === undefined ? undefined : await readRecordAt(deps, stored)
  return record && contentChecksum(record.raw()) === stored.checksum ? record : undefined
}

/** Returns undefined if the record is gone or the caller may not read it. */
export async function readRecordAt(
  { cluster, deadline }: TopicReadDeps,
  { topic, partition, offset }: Pick<StoredDeadLetter, 'topic' | 'partition' | 'offset'>,
): Promise<StoredDeadLetter['record'] | undefined> {
  if (!Number.isSafeInteger(offset) || offset < 0) return undefined
  const options = { ...consumerDefaults, isolation: 'uncommitted' } as const
  const consumer = new Consumer(cluster, options, 'inspect')
  try {
    const described = await existingTopic(cluster, topic, deadline())
    if (described?.partitions[partition] === undefined) return undefined
    const records = consumer.subscribe(topic, {
      partitions: [partition],
      from: offset,
      until: 'end',
    })
    const { clock } = cluster.ports
    const ending = { clock, what: `reading ${topic}`, outcome: 'refused' } as const
    const next = await withDeadline(records.next(), deadline(), ending)
    if (next.done === true || next.value.offset !== offset) return undefined
    return next.value
  } catch (cause) {
    const isGone = cause instanceof SluiceError && cause.code === 'OFFSET_OUT_OF_RANGE'
    if (isGone || isAuthorizationError(cause)) return undefined
    throw cause
  } finally {
    await consumer.close()
  }
}
