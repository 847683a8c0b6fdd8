/** The requests on a partition's log that several families send. */
import { utf8 } from '../../../../src/base/bytes.ts'
import { epoch, offset } from '../../../../src/base/id.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { type Message, range } from '../message.ts'
import { type SendOptions, type Session } from '../session.ts'

export const timeoutMs = 30_000

export interface Batch {
  readonly recordCount: number
  readonly producer?: { readonly id: number; readonly epoch: number; readonly baseSequence: number }
  readonly transactionalId?: string
}

export function produceRequest(s: Session, topic: string, index: number, batch: Batch): Message {
  const { recordCount, producer, transactionalId = null } = batch
  const records = encodeBatch({
    records: range(recordCount).map(() => ({
      key: utf8(`k${s.int(3)}`),
      ...(s.chance(0.9) && { value: utf8('v'.repeat(s.int(40))) }),
      timestampMs: s.baseMs + 10 * s.int(20),
    })),
    baseOffset: offset(0),
    leaderEpoch: epoch(0),
    isTransactional: transactionalId !== null,
    ...(producer && { producer }),
  })
  const topicData = [{ ...s.topic(topic), partitionData: [{ index, records }] }]
  return { transactionalId, acks: -1, timeoutMs, topicData }
}

export function fetchRequest(s: Session, topic: string, partitions: readonly Message[]): Message {
  return {
    maxWaitMs: 0,
    minBytes: 1,
    maxBytes: 1_000_000,
    isolationLevel: s.int(2),
    sessionId: 0,
    sessionEpoch: -1,
    topics: [
      {
        ...s.topic(topic),
        partitions: partitions.map((one) => ({ partitionMaxBytes: 100_000, ...one })),
      },
    ],
  }
}

export async function listOffsets(
  s: Session,
  topic: string,
  partition: Message,
  options: SendOptions = {},
): Promise<void> {
  const version = s.version('ListOffsets')
  const special = [-1, -2, ...(version >= 7 ? [-3] : []), ...(version >= 8 ? [-4] : [])]
  const timestamp = s.chance(0.6) ? s.pick(special) : s.baseMs + 5 * s.int(42)
  const topics = [{ name: topic, partitions: [{ ...partition, timestamp }] }]
  await s.send(
    'ListOffsets',
    { replicaId: -1, isolationLevel: s.int(2), topics },
    { ...options, version },
  )
}
