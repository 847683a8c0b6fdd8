/**
 * The SDK's retry backoff, and the error codes that call for a metadata refresh before a retry. The backoff is
 * exponential, and its jitter is an argument.
 */
import { type ErrorCode } from '../../protocol/core/api/error-code.ts'

/** Backoff between the SDK's attempts. */
export const retryBackoff = { initialMs: 50, maxMs: 1000 } as const

/**
 * The delay before the next attempt, given `failureCount` earlier consecutive failures. `jitter` is random in [0, 1).
 */
export function retryBackoffMs(failureCount: number, jitter: number): number {
  const stepMs = Math.min(
    retryBackoff.maxMs,
    retryBackoff.initialMs * 2 ** Math.min(failureCount, 10),
  )
  return stepMs / 2 + (jitter * stepMs) / 2
}

/** Error codes that indicate stale metadata. */
const staleCodes: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'NOT_LEADER_OR_FOLLOWER',
  'LEADER_NOT_AVAILABLE',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'UNKNOWN_TOPIC_ID',
  'INCONSISTENT_TOPIC_ID',
  'FENCED_LEADER_EPOCH',
  'UNKNOWN_LEADER_EPOCH',
  'BROKER_NOT_AVAILABLE',
  'KAFKA_STORAGE_ERROR',
  'NOT_READY',
])

/** Whether metadata should be refreshed before a retry after this error. */
export function needsMetadataRefresh(code: ErrorCode): boolean {
  return staleCodes.has(code)
}
