/** Where commands get names, passwords and access tokens: options, the environment, a file, or a prompt that does not show the letters. */
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline/promises'
import { Writable } from 'node:stream'
import { decodeText } from '../input/encoding.ts'
import { CommandError } from './failure.ts'

/** The login of a command, as the SDK takes it. */
export type CommandLogin =
  | { readonly username: string; readonly password: string }
  | { readonly token: () => string }

/**
 * The login of a command: an access token in a file, or `--user NAME` with `SLUICE_PASSWORD` or a file; undefined
 * without either.
 */
export function loginOf(options: Readonly<Record<string, unknown>>): CommandLogin | undefined {
  const { user, passwordFile, tokenFile } = options
  // Read at every login: whoever renews tokens replaces the file.
  if (typeof tokenFile === 'string') return { token: () => passwordIn(tokenFile) }
  if (typeof user !== 'string' || user === '') return undefined
  if (typeof passwordFile === 'string')
    return { username: user, password: passwordIn(passwordFile) }
  const password = process.env['SLUICE_PASSWORD']
  if (password !== undefined) return { username: user, password }
  throw new CommandError(
    'USAGE',
    `--user needs a password: set SLUICE_PASSWORD, or give --password-file FILE.`,
  )
}

/** The beginning of a key or certificate in PEM, and that of an access token (JWT). */
const secretText = /-----BEGIN |^eyJ[\w-]+\./

/** The bytes of a file with a secret; `-` is standard input. A secret that is given in place of its path is not repeated. */
export function secretIn(path: string): Uint8Array {
  if (secretText.test(path))
    throw new CommandError(
      'USAGE',
      'Keys, certificates and tokens are given by the path of their file, not as text.',
    )
  try {
    return readFileSync(path === '-' ? 0 : path)
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause)
    throw new CommandError('USAGE', `The file ${path} cannot be read: ${reason}.`)
  }
}

/** The first line of a file; `-` is standard input. */
export function passwordIn(path: string): string {
  const decoded = decodeText(secretIn(path))
  if (!decoded.ok) throw new CommandError('USAGE', `The file ${path} ${decoded.reason}.`)
  const [line = ''] = decoded.text.split(/[\r\n]/)
  if (line === '') throw new CommandError('USAGE', `The first line of ${path} is empty.`)
  return line
}

/** Asks for a new password twice, on a terminal; else takes the first line of standard input. */
export async function newPassword(username: string): Promise<string> {
  if (!process.stdin.isTTY) return passwordIn('-')
  const password = await ask(`New password of ${username}: `)
  if (password === '') throw new CommandError('USAGE', 'A password has at least one letter.')
  if ((await ask('Once more: ')) === password) return password
  throw new CommandError('USAGE', 'The two passwords differ.')
}

async function ask(question: string): Promise<string> {
  process.stderr.write(question)
  const silent = new Writable({
    write: (_chunk, _encoding, done) => {
      done()
    },
  })
  const terminal = createInterface({ input: process.stdin, output: silent, terminal: true })
  try {
    return await terminal.question('')
  } finally {
    terminal.close()
    process.stderr.write('\n')
  }
}
