/** Converts errors between `protocol/core/api` and the generated protobuf types. */
import { type ErrorCode, type ItemError, outcomeOf } from '../../core/api/error-code.ts'
import { errorNumbers } from '../codec/error-codec.ts'
import type * as wire from '../messages.ts'
import type { Written } from '../messages.ts'

export function errorToWire(error: ItemError): Written<wire.Refusal> {
  const outcome = outcomeOf(error.code) === 'refused' ? 'OUTCOME_REFUSED' : 'OUTCOME_UNKNOWN'
  return { code: error.code, outcome, message: error.message }
}

/** A missing code, or an unknown one from a newer version, becomes UNKNOWN_SERVER_ERROR. */
export function errorFromWire({ code, message }: wire.Refusal): ItemError {
  const known: ErrorCode =
    code !== 'NO_ERROR' && code in errorNumbers ? code : 'UNKNOWN_SERVER_ERROR'
  return { code: known, message }
}
