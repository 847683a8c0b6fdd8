/**
 * Implements Publish: groups the records into one batch per partition, and produces each batch to its partition leader.
 */
import { type Outcome, outcomeOf, type Rejection, reject } from '../../core/api/error-code.ts'
import type { Acks } from '../../core/api/produce.ts'
import type { RequestContext } from '../../core/api/request-context.ts'
import { partitionOfKey } from '../../../client/core/murmur2.ts'
import { encodeBatch } from '../../core/record/batch-writer.ts'
import { epoch, offset, type PartitionIndex, partitionIndex } from '../../../base/id.ts'
import type * as wire from '../messages.ts'
import type { Written } from '../messages.ts'
import type { KnownTopic, PartitionLeaders } from '../../../ports/partition-leaders.ts'
import { type NewRecord, recordFromWire } from './records.ts'

const acksOf: Readonly<Record<wire.PublishRequest['acks'], Acks>> = {
  ACKS_ALL: 'all',
  ACKS_NONE: 0,
  ACKS_LEADER: 1,
}

export interface NewBatches {
  /** The partition of each record. */
  readonly partitions: Int32Array
  /** Each batch has a separate `ArrayBuffer`. */
  readonly batches: ReadonlyMap<PartitionIndex, Uint8Array>
}

/** The error of the first partition that failed. */
export interface PublishRejection extends Rejection {
  /** Other partitions may have appended their records, so the outcome of the call is unknown whatever the code says. */
  readonly isPartial?: true
}

type Published<T> = Extract<Outcome<T>, { readonly ok: true }> | PublishRejection

/** Produces the records, and returns the partition and offset of each. */
export async function publish(
  leaders: PartitionLeaders,
  request: wire.PublishRequest,
  context: RequestContext,
): Promise<Published<Written<wire.PublishResponse>>> {
  if (request.records.length === 0) return reject('INVALID_REQUEST', 'The request has no records.')
  const found = await leaders.topic(request.topic, context)
  if (!found.ok) return found
  const topic = found.value
  const { partition } = request
  if (partition !== undefined && (partition < 0 || partition >= topic.partitionCount)) {
    const message = `The topic ${topic.name} has partitions 0 to ${topic.partitionCount - 1}, not ${partition}.`
    return reject('UNKNOWN_TOPIC_OR_PARTITION', message)
  }
  const wallMs = leaders.wallMs()
  const records = request.records.map((message) => recordFromWire(message, wallMs, partition))
  const write = { ...batchesOf(records, topic.partitionCount), topic, acks: acksOf[request.acks] }
  const outcome = await publishBatches(leaders, write, context)
  return outcome.ok ? { ok: true, value: { records: outcome.value } } : outcome
}

export function batchesOf(records: readonly NewRecord[], partitionCount: number): NewBatches {
  const groups = new Map<number, NewRecord[]>()
  const randomPartition = Math.floor(Math.random() * partitionCount)
  const partitions = new Int32Array(records.length)
  records.forEach((record, index) => {
    const { key } = record
    const partition =
      record.partition ??
      (key === undefined ? randomPartition : partitionOfKey(key, partitionCount))
    partitions[index] = partition
    const group = groups.get(partition)
    if (group === undefined) groups.set(partition, [record])
    else group.push(record)
  })
  const batches = new Map<PartitionIndex, Uint8Array>()
  for (const [partition, group] of groups)
    batches.set(
      partitionIndex(partition),
      encodeBatch({ records: group, baseOffset: offset(0), leaderEpoch: epoch(0) }),
    )
  return { partitions, batches }
}

/** Like `publish`, for records that are already in batches. */
export async function publishBatches(
  leaders: PartitionLeaders,
  write: NewBatches & { readonly topic: KnownTopic; readonly acks: Acks },
  context: RequestContext,
): Promise<Published<{ readonly partition: number; readonly offset: number }[]>> {
  const { topic, acks } = write
  const nextOffsets = new Float64Array(topic.partitionCount)
  const outcomes = await Promise.all(
    Array.from(write.batches, async ([partition, records]) => {
      const partitions = [{ topicId: topic.id, partition, records }]
      const call = { api: 'produce', request: { acks, partitions } } as const
      const outcome = await leaders.send({ topic, partition }, call, context)
      if (!outcome.ok) return outcome
      nextOffsets[partition] = outcome.value.partitions[0]?.baseOffset ?? 0
      return undefined
    }),
  )
  const rejection = outcomes.find((outcome) => outcome !== undefined)
  if (rejection === undefined) {
    const published = []
    for (const partition of write.partitions) {
      const offset = nextOffsets[partition] ?? 0
      nextOffsets[partition] = offset + 1
      published.push({ partition, offset })
    }
    return { ok: true, value: published }
  }
  const isPartial = outcomes.some(
    (other) => other !== rejection && (other === undefined || outcomeOf(other.code) === 'unknown'),
  )
  if (!isPartial) return rejection
  const message = `${rejection.message} Records for other partitions may have been written.`
  return { ...rejection, message, isPartial }
}
