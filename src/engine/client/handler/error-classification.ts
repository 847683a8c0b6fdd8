/**
 * Classifies the errors that handlers throw. A call inside a handler can fail for reasons that have nothing to do with
 * the record, and such an error must not dead-letter it.
 */
import { isError } from '../../../base/builtin-types.ts'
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

/** Classifies an error as `consumer.run` does. It also recognizes a `SluiceError` that is the `cause` of another error. */
export function classifyError(error: unknown): ErrorClass {
  const cause = sluiceCauseOf(error)
  if (cause === undefined) return 'record'
  if (cause.code === 'PRODUCER_FENCED' && cause.isRetriable) return 'transient'
  return known[cause.code] ?? (cause.isRetriable ? 'transient' : 'record')
}

/** A deleted topic is reported with these codes to a client that still knows its ID. */
const deletedTopicCodes: readonly SluiceErrorCode[] = ['UNKNOWN_TOPIC_ID', 'INCONSISTENT_TOPIC_ID']

/** Whether an error shows that the cluster is unavailable. A missing topic or ACL concerns only the call that needs it. */
export function isOutage(error: SluiceError): boolean {
  return classifyError(error) === 'transient' && !deletedTopicCodes.includes(error.code)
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
