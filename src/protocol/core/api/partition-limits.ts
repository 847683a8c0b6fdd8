/** Validates partition counts. */
import { reject, type Rejection } from './error-code.ts'

const topicPartitionCountMax = 100_000

/**
 * Limits the new partitions of one request. They become one batch of the metadata log, about a megabyte at this limit.
 */
const requestPartitionCountMax = 10_000

/** Checks the total partition count of one topic. */
export function validatePartitionCount(count: number): Rejection | undefined {
  if (Number.isSafeInteger(count) && count >= 1 && count <= topicPartitionCountMax) return undefined
  return reject(
    'INVALID_PARTITIONS',
    `${count} is not a valid partition count: a topic has 1 to ${topicPartitionCountMax} partitions.`,
  )
}

/** Checks the number of partitions that one request creates. */
export function validateRequestSize(addedCount: number): Rejection | undefined {
  if (addedCount <= requestPartitionCountMax) return undefined
  return reject(
    'INVALID_PARTITIONS',
    `${addedCount} new partitions are too many for one request: add at most ${requestPartitionCountMax} at a time.`,
  )
}
