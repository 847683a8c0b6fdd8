/**
 * Classifies the errors that handlers throw. A call inside a handler can fail for reasons that have nothing to do with
 * the record, and such an error must not dead-letter it.
 */
import { isError } from '../../base/builtin-types.ts'
import { SluiceError, type SluiceErrorCode } from '../errors.ts'

/**
 * What an error affects.
 *
 * - `record`: specific to the record. Another record may succeed.
 * - `fatal`: would affect every record until the program, its ACLs or the cluster are changed.
 * - `transient`: ends without intervention, like a cluster outage.
 */
export type ErrorClass = 'record' | 'fatal' | 'transient'

/** Any other code is `transient` if it is retriable, and `record` if not. */
const known: Readonly<Partial<Record<SluiceErrorCode, ErrorClass>>> = {
  UNKNOWN_TOPIC_OR_PARTITION: 'fatal',
  INVALID_TOPIC_EXCEPTION: 'fatal',
  CLUSTER_AUTHORIZATION_FAILED: 'fatal',
  TOPIC_AUTHORIZATION_FAILED: 'fatal',
  GROUP_AUTHORIZATION_FAILED: 'fatal',
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: 'fatal',
  SASL_AUTHENTICATION_FAILED: 'fatal',
  ILLEGAL_SASL_STATE: 'fatal',
  UNSUPPORTED_SASL_MECHANISM: 'fatal',
  UNSUPPORTED_VERSION: 'fatal',
  INCONSISTENT_CLUSTER_ID: 'fatal',
  INVALID_TRANSACTION_TIMEOUT: 'fatal',
  PRODUCER_FENCED: 'fatal',
  CLOSED: 'fatal',
  CORRUPT_MESSAGE: 'record',
}

/** A chain of causes may be a cycle. */
const causeCountMax = 10

/**
 * Classifies an error by its code. It also recognizes a `SluiceError` that is the `cause` of another error. A handler's
 * `transient` error still uses an attempt unless the cluster was unavailable.
 */
export function classifyError(error: unknown): ErrorClass {
  const cause = sluiceCauseOf(error)
  if (cause === undefined) return 'record'
  if (cause.code === 'PRODUCER_FENCED' && cause.isRetriable) return 'transient'
  return known[cause.code] ?? (cause.isRetriable ? 'transient' : 'record')
}

/**
 * The codes with which a part of the cluster is unavailable. A healthy cluster can cause any other retriable code on
 * every call: a wait that is too short, a quota, a full buffer, a slow transaction or a deleted topic.
 */
const outageCodes: ReadonlySet<SluiceErrorCode> = new Set([
  'BROKER_NOT_AVAILABLE',
  'BROKER_UNREACHABLE',
  'COORDINATOR_LOAD_IN_PROGRESS',
  'COORDINATOR_NOT_AVAILABLE',
  'FENCED_LEADER_EPOCH',
  'KAFKA_STORAGE_ERROR',
  'LEADER_NOT_AVAILABLE',
  'NOT_CONTROLLER',
  'NOT_COORDINATOR',
  'NOT_ENOUGH_REPLICAS',
  'NOT_ENOUGH_REPLICAS_AFTER_APPEND',
  'NOT_LEADER_OR_FOLLOWER',
  'NOT_READY',
  'STORAGE_FULL',
  'UNKNOWN_LEADER_EPOCH',
  'UNKNOWN_OUTCOME',
])

/** Whether an error, or one of its causes, shows that the cluster is unavailable. */
export function isOutage(error: unknown): boolean {
  return causeChainOf(error).some(
    (cause) => cause instanceof SluiceError && cause.isRetriable && outageCodes.has(cause.code),
  )
}

/**
 * Classifies what a handler has thrown. A transient error repeats the handler without limit, so it needs evidence of an
 * outage: in the error, or in `outage`, which is what the client has seen during the attempt.
 */
export function classifyHandlerError(error: unknown, outage: SluiceError | undefined): ErrorClass {
  const errorClass = classifyError(error)
  // The time limit has already looked for an outage, before the handler cleaned up.
  const hasEvidence =
    outage !== undefined || isOutage(error) || sluiceCauseOf(error)?.code === 'HANDLER_TIMED_OUT'
  return errorClass === 'transient' && !hasEvidence ? 'record' : errorClass
}

/** The first `SluiceError` among an error and its causes. */
export function sluiceCauseOf(error: unknown): SluiceError | undefined {
  return causeChainOf(error).find((cause) => cause instanceof SluiceError)
}

/** An error followed by its causes. Empty if something other than an `Error` was thrown. */
export function causeChainOf(error: unknown): readonly Error[] {
  const chain: Error[] = []
  try {
    let cause = error
    while (isError(cause) && !chain.includes(cause) && chain.length < causeCountMax) {
      chain.push(cause)
      cause = cause.cause
    }
  } catch {
    // A getter of the application threw, so the chain ends here.
  }
  return chain
}
