/**
 * Implements Publish: groups the records into one batch per partition, and produces each batch to its partition leader.
 */
import { outcomeOf, type Rejection, reject } from '../../core/api/error-code.ts'
import type { Acks } from '../../core/api/produce.ts'
import type { RequestContext } from '../../core/api/request-context.ts'
import { partitionOfKey } from '../../../client/core/murmur2.ts'
import { encodeBatch, type RecordToEncode as BatchRecord } from '../../core/record/batch-writer.ts'
import { epoch, offset, type PartitionIndex, partitionIndex } from '../../../base/id.ts'
import type * as wire from '../messages.ts'
import type { Written } from '../messages.ts'
import type { KnownTopic, PartitionLeaders } from '../../../ports/partition-leaders.ts'
import { recordFromWire } from './records.ts'

const acksOf: Readonly<Record<wire.PublishRequest['acks'], Acks>> = {
  ACKS_ALL: 'all',
  ACKS_NONE: 0,
  ACKS_LEADER: 1,
}

interface PartitionRecords {
  readonly records: BatchRecord[]
  readonly indexes: number[]
}

/** The error of the first partition that failed. */
export interface PublishRejection extends Rejection {
  /** Other partitions may have appended their records, so the outcome of the call is unknown whatever the code says. */
  readonly isPartial?: true
}

/** Produces the records, and returns the partition and offset of each. */
export async function publish(
  leaders: PartitionLeaders,
  request: wire.PublishRequest,
  context: RequestContext,
): Promise<
  { readonly ok: true; readonly value: Written<wire.PublishResponse> } | PublishRejection
> {
  if (request.records.length === 0) return reject('INVALID_REQUEST', 'The request has no records.')
  const found = await leaders.topic(request.topic, context)
  if (!found.ok) return found
  const topic = found.value
  const { partition } = request
  if (partition !== undefined && (partition < 0 || partition >= topic.partitionCount)) {
    const message = `The topic ${topic.name} has partitions 0 to ${topic.partitionCount - 1}, not ${partition}.`
    return reject('UNKNOWN_TOPIC_OR_PARTITION', message)
  }
  const published: Written<wire.PublishedRecord>[] = []
  const acks = acksOf[request.acks]
  const groups = [...groupByPartition(request, topic, leaders.wallMs())]
  const outcomes = await Promise.all(
    groups.map(async ([index, { records, indexes }]) => {
      const batch = encodeBatch({ records, baseOffset: offset(0), leaderEpoch: epoch(0) })
      const entry = { topicId: topic.id, partition: index, records: batch }
      const call = { api: 'produce', request: { acks, partitions: [entry] } } as const
      const outcome = await leaders.send({ topic, partition: index }, call, context)
      if (!outcome.ok) return outcome
      const base = outcome.value.partitions[0]?.baseOffset ?? 0
      for (const [at, recordIndex] of indexes.entries()) {
        published[recordIndex] = { partition: index, offset: base + at }
      }
      return undefined
    }),
  )
  const rejection = outcomes.find((outcome) => outcome !== undefined)
  if (rejection === undefined) return { ok: true, value: { records: published } }
  const isPartial = outcomes.some(
    (other) => other !== rejection && (other === undefined || outcomeOf(other.code) === 'unknown'),
  )
  if (!isPartial) return rejection
  const message = `${rejection.message} Records for other partitions may have been written.`
  return { ...rejection, message, isPartial }
}

/**
 * Assigns records to partitions. Unless the request names a partition, keyed records are hashed as in Kafka, and all
 * records without a key go to one random partition.
 */
function groupByPartition(
  request: wire.PublishRequest,
  topic: KnownTopic,
  nowMs: number,
): Map<PartitionIndex, PartitionRecords> {
  const groups = new Map<PartitionIndex, PartitionRecords>()
  const randomPartition = partitionIndex(Math.floor(Math.random() * topic.partitionCount))
  const fixed = request.partition === undefined ? undefined : partitionIndex(request.partition)
  for (const [index, message] of request.records.entries()) {
    const record = recordFromWire(message, nowMs)
    const byKey = record.key && partitionOfKey(record.key, topic.partitionCount)
    const partition = fixed ?? byKey ?? randomPartition
    const group = groups.get(partition) ?? { records: [], indexes: [] }
    groups.set(partition, group)
    group.records.push(record)
    group.indexes.push(index)
  }
  return groups
}
