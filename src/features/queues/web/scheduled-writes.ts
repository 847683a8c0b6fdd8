/**
 * Authorizes the writes and changes that the JSON API makes in `__scheduled`. The leader of that topic checks the target
 * of each record, but for a forwarded request it would check this node's permissions instead of the caller's.
 */
import { type ClusterAccess } from '../../../app/web/cluster-access.ts'
import { unwrap } from '../../../app/web/visible-topics.ts'
import { MalformedBytesError } from '../../../base/bytes.ts'
import { queueOf } from '../../../cluster/ownership/core/names.ts'
import { type Compressor, inflateBatch } from '../../../ports/compressor.ts'
import { type Outcome, reject } from '../../../protocol/core/api/error-code.ts'
import { scheduledTopic } from '../../../protocol/core/api/internal-topics.ts'
import { type ProduceRequest } from '../../../protocol/core/api/produce.ts'
import {
  batchBytes,
  compression,
  withCompressedRecords,
} from '../../../protocol/core/record/batch-header.ts'
import { readRecords } from '../../../protocol/core/record/batch-reader.ts'
import { type RecordHeader } from '../../../protocol/core/record/batch-writer.ts'
import {
  decodeScheduleHeader,
  type ScheduleSpec,
} from '../../../protocol/core/record/schedule-header.ts'
import { type ChangeScheduledRequest } from '../core/api/scheduled.ts'

const scheduledChangeOperations = { retry: ['delete', 'write'], cancel: ['delete'] } as const

/**
 * A forwarded record belongs to this node. One that waits would escape the caller's limits, and one that replaces or
 * aliases another record would do so with this node's permissions. Those are rejected.
 */
export async function authorizeScheduledWrite(
  access: ClusterAccess,
  request: ProduceRequest,
): Promise<Outcome<ProduceRequest>> {
  const { listen, started } = access.shared
  const id = listen.topics?.idOf(scheduledTopic)
  const names = new Set<string>()
  for (const { records } of request.partitions.filter(({ topicId }) => topicId === id))
    for await (const header of firstHeadersOf(records, started.ports.compressor)) {
      const spec = specOf(header)
      if (spec === undefined || !isForwardable(spec)) {
        const message = `${scheduledTopic} accepts records only from the SDK, with deliverAtMs or delayMs`
        return reject('INVALID_TOPIC_EXCEPTION', message)
      }
      names.add(spec.topic)
      if (spec.deduplication?.scope !== undefined) names.add(queueOf(spec.topic))
    }
  return withPermissions(access, request, [...names], ['write'])
}

function isForwardable({ kind, ms, deduplication }: ScheduleSpec): boolean {
  const { ifPending = 'keep', scope } = deduplication ?? {}
  return kind === 'delay' && ms === 0 && ifPending === 'keep' && scope !== 'alias'
}

/** Requires the permissions that changing another user's records needs. */
export async function authorizeScheduledChange(
  access: ClusterAccess,
  request: ChangeScheduledRequest,
): Promise<Outcome<ChangeScheduledRequest>> {
  const { topic, action } = request
  if (topic === undefined) return reject('INVALID_REQUEST', 'Specify the topic of the records.')
  return withPermissions(access, request, [topic], scheduledChangeOperations[action])
}

/** Makes the same check for a preview. Throws `SluiceError`. */
export async function requireScheduledChange(
  access: ClusterAccess,
  topic: string,
  action: ChangeScheduledRequest['action'],
): Promise<void> {
  unwrap(await withPermissions(access, undefined, [topic], scheduledChangeOperations[action]))
}

async function withPermissions<R>(
  access: ClusterAccess,
  request: R,
  topics: readonly string[],
  operations: readonly ('write' | 'delete')[],
): Promise<Outcome<R>> {
  if (topics.length === 0) return { ok: true, value: request }
  const rights = topics.flatMap((name) =>
    operations.map((operation) => ({ operation, resourceType: 'topic' as const, name })),
  )
  const outcome = await access.request('check-rights', { rights })
  if (!outcome.ok) return outcome
  const error = outcome.value.results.find((result) => result.error !== undefined)?.error
  return error === undefined ? { ok: true, value: request } : reject(error.code, error.message)
}

/** This node's own producer has encoded the batches, so they are well-formed. */
async function* firstHeadersOf(
  batches: Uint8Array,
  compressor: Compressor,
): AsyncGenerator<RecordHeader | undefined> {
  for (let at = 0; at < batches.length; at += batchBytes(batches, at)) {
    let batch = batches.subarray(at, at + batchBytes(batches, at))
    if (compression(batch, 0) !== 'none') {
      const records = await inflateBatch(compressor, batch, 0)
      batch = withCompressedRecords(batch, 0, { codec: 'none', records })
    }
    for (const record of readRecords(batch, 0)) yield record.headers()[0]
  }
}

/** A dead-letter record can name `__scheduled` as its source, and then has any headers. */
function specOf(header: RecordHeader | undefined): ScheduleSpec | undefined {
  try {
    return decodeScheduleHeader(header)
  } catch (cause) {
    if (cause instanceof MalformedBytesError) return undefined
    throw cause
  }
}
