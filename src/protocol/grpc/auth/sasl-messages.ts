/** Encodes and decodes the messages of the `sluice.v1.SaslExchange` service, for both the client and the server. */
import { type Outcome, reject } from '../../core/api/error-code.ts'
import { smallRequest } from '../codec/frame.ts'
import { errorFromWire, errorToWire } from '../mapping/translation.ts'
import type * as wire from '../messages.ts'
import type { Written } from '../messages.ts'
import { codecOf, type MessageCodec } from '../proto.ts'

const file = 'sluice/v1/login.proto'

export const loginService = 'sluice.v1.Login'

/** The path of the service's only method. */
export const authenticatePath = `/${loginService}/Authenticate`

function requestCodec(): MessageCodec<Written<wire.AuthenticateRequest>, wire.AuthenticateRequest> {
  return codecOf(file, 'sluice.v1.AuthenticateRequest')
}

function resultCodec(): MessageCodec<Written<wire.AuthenticateAnswer>, wire.AuthenticateAnswer> {
  return codecOf(file, 'sluice.v1.AuthenticateAnswer')
}

/** One client message of a SASL exchange. */
export interface SaslMessage {
  readonly mechanism: string
  /** The session ID from the previous response. In the first message it is '', or the ID of the session to renew. */
  readonly session: string
  readonly authBytes: Uint8Array
}

/** The server's SASL response, or the reason why authentication failed. */
export type SaslResult = Outcome<
  Pick<SaslMessage, 'session' | 'authBytes'> & {
    /** The session lifetime, set in the final response. 0 means that the session lasts as long as the connection. */
    readonly lifetimeMs: number
  }
>

export function writeSaslMessage({ authBytes, ...message }: SaslMessage): Buffer {
  return requestCodec().serialize({ ...message, authBytes: Buffer.from(authBytes) })
}

export function readSaslMessage(bytes: Buffer): SaslMessage {
  return requestCodec().deserialize(smallRequest(bytes))
}

export function writeSaslResult(outcome: SaslResult): Buffer {
  if (!outcome.ok) return resultCodec().serialize({ refusal: errorToWire(outcome) })
  const { authBytes, ...rest } = outcome.value
  return resultCodec().serialize({ response: { ...rest, authBytes: Buffer.from(authBytes) } })
}

export function readSaslResult(bytes: Buffer): SaslResult {
  const { response, refusal: rejection } = resultCodec().deserialize(bytes)
  if (response !== undefined) return { ok: true, value: response }
  if (rejection === undefined) return reject('UNKNOWN_SERVER_ERROR', 'an empty response')
  const { code, message } = errorFromWire(rejection)
  return reject(code, message)
}
