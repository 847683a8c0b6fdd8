/** Parses the `--add-scram` option of `sluice format`, which has the syntax of kafka-storage.sh. */
import { repeated } from '../../../../base/repeated.ts'
import { type UserScramCredentialRecord } from '../../../../cluster/metadata/core/records/security.ts'
import {
  iterationsMax,
  iterationsMin,
  scramMechanisms,
} from '../../../../protocol/core/security/scram.ts'
import { newCredential } from '../../../../client/admin/security-admin.ts'
import { CommandError } from '../../../operations/failure.ts'

/**
 * Creates the credential records of a cluster's initial users from arguments such as
 * `SCRAM-SHA-256=[name=admin,password=secret,iterations=4096]`.
 */
export async function initialUsers(
  texts: readonly string[],
  note: (text: string) => void,
): Promise<readonly UserScramCredentialRecord[]> {
  const { systemPasswords } = await import('../../../../host/system/security/system-passwords.ts')
  const users = texts.map((text) => parseScramUser(text, note))
  // @warning input: `--add-scram` names a user twice, and the last password applies.
  for (const user of repeated(users.map(({ name, mechanism }) => `${name} for ${mechanism}`)))
    note(`Warning: --add-scram gives ${user} more than once. Only the last password is used.`)
  return Promise.all(
    users.map(async (user): Promise<UserScramCredentialRecord> => {
      const { mechanism, name, password, iterations } = user
      const credential = await newCredential(systemPasswords, mechanism, { password, iterations })
      return { type: 'user-scram-credential', name, mechanism, ...credential }
    }),
  )
}

/** Parses one `--add-scram` argument. As in Kafka, quotes around a value are stripped. */
export function parseScramUser(
  text: string,
  note: (text: string) => void,
): {
  readonly mechanism: UserScramCredentialRecord['mechanism']
  readonly name: string
  readonly password: string
  readonly iterations: number
} {
  const [, word, fields = ''] = /^(SCRAM-SHA-\d+)=\[(.*)\]$/.exec(text.trim()) ?? []
  const mechanism = scramMechanisms.find((each) => each === word)
  const valueAt = (field: RegExp): string | undefined =>
    field.exec(fields)?.[1]?.replace(/^"(.*)"$/, '$1')
  const name = valueAt(/(?:^|,)name=([^,]+)/) ?? ''
  // A password may contain commas. A given salt is ignored, because the password works equally with a random one.
  const password = valueAt(/(?:^|,)password=(.+?)(?:,(?:name|iterations|salt)=.*)?$/) ?? ''
  const count = valueAt(/(?:^|,)iterations=([^,]*)/) ?? `${iterationsMin}`
  const iterations = Number(/^\d+/.exec(count)?.[0] ?? iterationsMin)
  const isInRange = iterations >= iterationsMin && iterations <= iterationsMax
  if (mechanism === undefined || name === '' || password === '' || !isInRange)
    throw new CommandError(
      'USAGE',
      "--add-scram takes 'SCRAM-SHA-256=[name=admin,password=…]', with optional iterations=4096 to 16384.",
    )
  if (!/^\d+$/.test(count))
    note(`The iteration count of --add-scram is not an integer. Using ${iterations}.`)
  return { mechanism, name, password, iterations }
}
