/** Builds the result of a send. It is a plain object, so that programs can copy, compare and serialize it. */
import { recordIdOf } from '../../protocol/core/record/record-id.ts'
import { type SendResult } from '../records.ts'

/**
 * Adds the job ID to `fields`. It is not enumerable, because programs compare and store the other fields as a whole.
 * `topicId` may be empty if there is a `scheduleId`.
 */
export function withJobId(fields: Omit<SendResult, 'id'>, topicId: string): SendResult {
  const { partition, offset, scheduleId = '' } = fields
  const value = offset < 0 || topicId === '' ? scheduleId : recordIdOf(topicId, partition, offset)
  return Object.defineProperty(fields, 'id', { value }) as SendResult
}
