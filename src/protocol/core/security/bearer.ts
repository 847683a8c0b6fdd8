/** Encodes and parses the client's message in SASL/OAUTHBEARER (RFC 7628), which carries the access token. */
import { MalformedBytesError, textOf, utf8 } from '../../../base/bytes.ts'

/** The key-value separator (`kvsep`). */
const separator = '\u0001'

/** Builds the client's initial response, with any SASL extensions (KIP-342). */
export function bearerMessage(
  token: string,
  extensions: readonly { readonly name: string; readonly value: string }[] = [],
): Uint8Array {
  const pairs = [`auth=Bearer ${token}`, ...extensions.map(({ name, value }) => `${name}=${value}`)]
  return utf8(`n,,${separator}${pairs.join(separator)}${separator}${separator}`)
}

/** The fields of the client's initial response. */
export interface BearerCredentials {
  readonly token: string
  /** The authorization identity (`authzid`). If absent, the client acts as the token's subject. */
  readonly authzid?: string
}

const messagePattern =
  /^[ny],(?:a=([^,\u0001]*))?,\u0001(?:[^\u0001]+\u0001)*?auth=Bearer +([\w.~+/=-]+)\u0001(?:[^\u0001]+\u0001)*\u0001$/i

/** Returns undefined if the message has no token or requests channel binding. */
export function readBearer(bytes: Uint8Array): BearerCredentials | undefined {
  try {
    const [, authzid = '', token] = messagePattern.exec(textOf(bytes)) ?? []
    if (token === undefined) return undefined
    return authzid === '' ? { token } : { token, authzid }
  } catch (cause) {
    if (cause instanceof MalformedBytesError) return undefined
    throw cause
  }
}
