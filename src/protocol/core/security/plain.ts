/** Parses the client's message in SASL/PLAIN (RFC 4616), which carries the password in clear text. */
import { MalformedBytesError, textOf } from '../../../base/bytes.ts'
import { type PasswordCredentials } from './jaas-config.ts'

/** Returns undefined if the message is malformed or asks to act as another user. */
export function readPlain(bytes: Uint8Array): PasswordCredentials | undefined {
  try {
    const [authzid, username = '', password, ...rest] = textOf(bytes).split('\0')
    const isSelf = authzid === '' || authzid === username
    if (!isSelf || username === '' || password === undefined || rest.length > 0) return undefined
    return { username, password }
  } catch (cause) {
    if (cause instanceof MalformedBytesError) return undefined
    throw cause
  }
}
