/** The rules for a mirror's SASL extensions (KIP-342) and for the CA of its token endpoint. */
import { reject, type Rejection } from '../../../protocol/core/api/error-code.ts'
import { type SourceAccess, usesOauthOptions } from '../../../protocol/core/api/mirror-state.ts'

const oauthOptionsName = 'A mirror with SASL extensions or a CA for its token endpoint'

/** Applies the grammar of RFC 7628 §3.1. The message omits the value, which could be a secret. */
export function rejectInvalidOauthOptions(access: SourceAccess): Rejection | undefined {
  const { mechanism, extensions = [] } = access.login ?? {}
  if (usesOauthOptions(access) && mechanism !== 'OAUTHBEARER')
    return reject('INVALID_CONFIG', `${oauthOptionsName} needs the mechanism OAUTHBEARER.`)
  const invalid = extensions.find(
    ({ name, value }) => !/^(?!auth$)[a-z]+$/i.test(name) || !/^[ -~\t\r\n]+$/.test(value),
  )
  if (invalid === undefined) return undefined
  return reject(
    'INVALID_CONFIG',
    `The SASL extension "${invalid.name.slice(0, 100)}" is invalid: its name must consist of letters and not be "auth", and its value must be printable ASCII and not empty.`,
  )
}
