/** Resolves the promises that `send` returned, for one run of batches at a time. */
import { type PartitionIndex } from '../../base/id.ts'
import { type PartitionProduced } from '../../protocol/core/api/produce.ts'
import { type Run } from '../core/partition-queue.ts'
import { type SluiceError } from '../errors.ts'
import { type SendResult } from '../records.ts'
import { recordIdOf } from '../../protocol/core/record/record-id.ts'

/** The resolve and reject functions of a `send` promise. */
export interface Delivery {
  readonly resolve: (result: SendResult) => void
  readonly reject: (error: SluiceError) => void
  /** Called instead of `resolve`, for a caller that needs no result. */
  readonly acknowledged?: () => void
  /** Called once `__scheduled` has a record whose outcome is still to come. */
  readonly stored?: () => void
  /** Set if all records of a `sendMany` share this delivery. With `failsFlush`, the producer reports their failure too. */
  readonly shared?: { readonly failsFlush: boolean; readonly onStored: () => void }
}

/** Whether the record has its own promise, unlike one of `sendMany`. */
export function isAwaited(
  delivery: Delivery | undefined,
): delivery is Delivery & { readonly shared?: undefined } {
  return delivery !== undefined && delivery.shared === undefined
}

/**
 * Resolves each record of an acknowledged run with its partition and offset. Without a response (`acks: 0`), the offset
 * is -1.
 */
export function resolveRun(run: Run<Delivery>, response: PartitionProduced | undefined): void {
  const { partition } = run.queue
  let offset: number | undefined = response?.baseOffset
  for (const batch of run.batches) {
    if (batch.tokens !== undefined) resolveBatch(batch.tokens, partition, response, offset)
    if (offset !== undefined) offset += batch.writer.recordCount
  }
}

function resolveBatch(
  tokens: readonly (Delivery | undefined)[],
  partition: PartitionIndex,
  response: PartitionProduced | undefined,
  baseOffset: number | undefined,
): void {
  const { topicId = '', logAppendTimeMs } = response ?? {}
  for (let index = 0; index < tokens.length; index++) {
    const token = tokens[index]
    if (token?.acknowledged !== undefined) {
      token.acknowledged()
      continue
    }
    // The base offset was validated when the response was decoded, and the sum stays below the next batch's base
    // offset.
    const offset = (baseOffset === undefined ? -1 : baseOffset + index) as SendResult['offset']
    const fields =
      logAppendTimeMs === undefined ? { partition, offset } : { partition, offset, logAppendTimeMs }
    token?.resolve(withJobId(fields, topicId))
  }
}

/**
 * Builds the result of a send: a plain object, so that programs can copy, compare and serialize it. Adds the job ID to
 * `fields`. It is not enumerable, because programs compare and store the other fields as a whole. `topicId` may be
 * empty if there is a `scheduleId`.
 */
export function withJobId(fields: Omit<SendResult, 'id'>, topicId: string): SendResult {
  const { partition, offset, scheduleId = '' } = fields
  const value = offset < 0 || topicId === '' ? scheduleId : recordIdOf(topicId, partition, offset)
  return Object.defineProperty(fields, 'id', { value }) as SendResult
}
