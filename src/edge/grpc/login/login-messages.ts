/** The messages of the service Login, as bytes. */
import { type Outcome, refuse } from '../../../core/api/error-code.ts'
import { smallRequest } from '../codec/frame.ts'
import { errorIn, errorOut } from '../mapping/errors.ts'
import type * as wire from '../messages.ts'
import type { Written } from '../messages.ts'
import { codecOf, type MessageCodec } from '../proto.ts'

const file = 'sluice/v1/login.proto'

/** Full name of the service. */
export const loginService = 'sluice.v1.Login'

/** The path of its one method. */
export const authenticatePath = `/${loginService}/Authenticate`

function requestCodec(): MessageCodec<Written<wire.AuthenticateRequest>, wire.AuthenticateRequest> {
  return codecOf(file, 'sluice.v1.AuthenticateRequest')
}

function answerCodec(): MessageCodec<Written<wire.AuthenticateAnswer>, wire.AuthenticateAnswer> {
  return codecOf(file, 'sluice.v1.AuthenticateAnswer')
}

/** A message of the caller. */
export interface LoginMessage {
  readonly mechanism: string
  /** The session that the answer before named; '' in the first message, or the session to prolong. */
  readonly session: string
  readonly authBytes: Uint8Array
}

/** The answer of the server, or why the caller is not logged in. */
export type LoginAnswer = Outcome<
  Pick<LoginMessage, 'session' | 'authBytes'> & {
    /** With the last answer, after how many ms the session ends; 0: with its connection. */
    readonly lifetimeMs: number
  }
>

export function writeLogin({ authBytes, ...message }: LoginMessage): Buffer {
  return requestCodec().serialize({ ...message, authBytes: Buffer.from(authBytes) })
}

export function readLogin(bytes: Buffer): LoginMessage {
  return requestCodec().deserialize(smallRequest(bytes))
}

export function writeLoginAnswer(outcome: LoginAnswer): Buffer {
  if (!outcome.ok) return answerCodec().serialize({ refusal: errorOut(outcome) })
  const { authBytes, ...rest } = outcome.value
  return answerCodec().serialize({ response: { ...rest, authBytes: Buffer.from(authBytes) } })
}

export function readLoginAnswer(bytes: Buffer): LoginAnswer {
  const { response, refusal } = answerCodec().deserialize(bytes)
  if (response !== undefined) return { ok: true, value: response }
  if (refusal === undefined) return refuse('UNKNOWN_SERVER_ERROR', 'an empty response')
  const { code, message } = errorIn(refusal)
  return refuse(code, message)
}
