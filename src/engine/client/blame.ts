/**
 * Decides whose fault an error is that a handler met. The calls that a handler makes fail for reasons that have
 * nothing to do with its record; no record goes to the dead letters for them.
 */
import { SluiceError, type SluiceErrorCode } from './errors.ts'

/**
 * `record`: another record may fare better. `program`: each record would meet it, until somebody changes the program,
 * its rights or the cluster. `cluster`: it passes by itself.
 */
export type Blame = 'record' | 'program' | 'cluster'

/** Everything else that passes by itself is the cluster's fault, and what does not is the record's. */
const known: Readonly<Partial<Record<SluiceErrorCode, Blame>>> = {
  UNKNOWN_TOPIC_OR_PARTITION: 'program',
  INVALID_TOPIC_EXCEPTION: 'program',
  CLUSTER_AUTHORIZATION_FAILED: 'program',
  TOPIC_AUTHORIZATION_FAILED: 'program',
  GROUP_AUTHORIZATION_FAILED: 'program',
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: 'program',
  SASL_AUTHENTICATION_FAILED: 'program',
  ILLEGAL_SASL_STATE: 'program',
  UNSUPPORTED_SASL_MECHANISM: 'program',
  UNSUPPORTED_VERSION: 'program',
  INCONSISTENT_CLUSTER_ID: 'program',
  INVALID_TRANSACTION_TIMEOUT: 'program',
  PRODUCER_FENCED: 'program',
  CLOSED: 'program',
  CORRUPT_MESSAGE: 'record',
}

/** Says who is to blame for an error. An error of the SDK counts also where the handler has wrapped it, as its `cause`. */
export function blameFor(error: unknown): Blame {
  for (let cause = error, depth = 0; cause instanceof Error && depth < 10; depth++) {
    if (cause instanceof SluiceError) {
      if (cause.code === 'PRODUCER_FENCED' && cause.isRetriable) return 'cluster'
      return known[cause.code] ?? (cause.isRetriable ? 'cluster' : 'record')
    }
    cause = cause.cause
  }
  return 'record'
}
