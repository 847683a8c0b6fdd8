/** Maps errors from coordinators to the Kafka error numbers that clients expect from a coordinator. */
import { type ErrorCode, isRetriable, type Outcome } from '../../../core/api/error-code.ts'
import { errorNumber, topLevelErrorOf } from './plan.ts'

/** The retriable errors that Kafka's coordinators return. */
const coordinatorCodes: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  ...(['COORDINATOR_LOAD_IN_PROGRESS', 'COORDINATOR_NOT_AVAILABLE', 'NOT_COORDINATOR'] as const),
  ...(['CONCURRENT_TRANSACTIONS', 'UNSTABLE_OFFSET_COMMIT'] as const),
  ...(['UNKNOWN_TOPIC_OR_PARTITION', 'UNKNOWN_TOPIC_ID'] as const),
])

/** Errors that mean that another broker leads the coordinator's partition. */
const notLeaderCodes: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  ...(['NOT_LEADER_OR_FOLLOWER', 'FENCED_LEADER_EPOCH', 'KAFKA_STORAGE_ERROR'] as const),
])

/**
 * Returns Kafka's error number for a coordinator error, or 0 for none. Clients treat an unexpected code as fatal, and
 * leave their group or end their transaction. Any other retriable error is therefore mapped to a code that makes them
 * rediscover the coordinator and retry.
 */
export function coordinatorErrorNumber(code: ErrorCode | undefined): number {
  if (code === undefined || !isRetriable(code) || coordinatorCodes.has(code))
    return errorNumber(code)
  return errorNumber(notLeaderCodes.has(code) ? 'NOT_COORDINATOR' : 'COORDINATOR_NOT_AVAILABLE')
}

/**
 * Like `coordinatorErrorNumber`, for the heartbeats of consumer groups and streams groups. Kafka reports a group of
 * another type as not found. The SDK needs the original code to switch protocols.
 */
export function heartbeatErrorNumber(code: ErrorCode): number {
  return coordinatorErrorNumber(
    code === 'INCONSISTENT_GROUP_PROTOCOL' ? 'GROUP_ID_NOT_FOUND' : code,
  )
}

/** Returns Kafka's error number for a rejected request, or 0 on success. */
export function coordinatorErrorOf(outcome: Outcome<unknown>): number {
  return coordinatorErrorNumber(topLevelErrorOf(outcome)?.code)
}

/**
 * Like `coordinatorErrorOf`, but returns INVALID_PRODUCER_EPOCH to clients that are too old to know PRODUCER_FENCED.
 */
export function producerErrorOf(outcome: Outcome<unknown>, isFencedKnown: boolean): number {
  const code = topLevelErrorOf(outcome)?.code
  return coordinatorErrorNumber(
    code === 'PRODUCER_FENCED' && !isFencedKnown ? 'INVALID_PRODUCER_EPOCH' : code,
  )
}
