/** The one message of a login by OAUTHBEARER (RFC 7628), which has the access token. */
import { MalformedBytesError, textOf, utf8 } from '../../base/bytes.ts'

/** Between the parts of the message. */
const end = '\u0001'

/** The message of a client. */
export function bearerMessage(token: string): Uint8Array {
  return utf8(`n,,${end}auth=Bearer ${token}${end}${end}`)
}

/** The fields of a client's login message. */
export interface BearerLogin {
  readonly token: string
  /** As whom the client wants to act; absent: as whom the token names. */
  readonly actsAs?: string
}

const form =
  /^[ny],(?:a=([^,\u0001]*))?,\u0001(?:[^\u0001]+\u0001)*?auth=Bearer +([\w.~+/=-]+)\u0001(?:[^\u0001]+\u0001)*\u0001$/i

/** Undefined when there is no token, or the client asks for a channel binding. */
export function readBearer(bytes: Uint8Array): BearerLogin | undefined {
  try {
    const [, actsAs = '', token] = form.exec(textOf(bytes)) ?? []
    if (token === undefined) return undefined
    return actsAs === '' ? { token } : { token, actsAs }
  } catch (cause) {
    if (cause instanceof MalformedBytesError) return undefined
    throw cause
  }
}
