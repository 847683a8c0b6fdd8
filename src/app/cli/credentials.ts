/** Reads user names, passwords and access tokens from options, the environment, files or a prompt without echo. */
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline/promises'
import { Writable } from 'node:stream'
import { decodeLeniently } from '../../host/system/text-file.ts'
import { clientVariables } from '../config/client-variables.ts'
import { CommandError } from '../operations/failure.ts'

/** Prints a note on stderr. */
type Note = (text: string) => void

/** A command's credentials, in the form of the SDK's `sasl` option. */
export type CommandCredentials =
  | { readonly username: string; readonly password: string }
  | { readonly token: () => string }

/**
 * Returns the credentials from `--token-file`, or from `--user NAME` with a password file or `SLUICE_PASSWORD`. Returns
 * undefined if neither option is set.
 */
export function credentialsOf(
  options: Readonly<Record<string, unknown>>,
  note: Note,
): CommandCredentials | undefined {
  const { user, passwordFile, tokenFile } = options
  // The file is read for every authentication, because a token is renewed by replacing the file.
  if (typeof tokenFile === 'string') return { token: () => readToken(tokenFile) }
  if (typeof user !== 'string' || user === '') return undefined
  if (typeof passwordFile === 'string')
    return { username: user, password: readPassword(passwordFile, note) }
  const password = process.env[clientVariables.password]
  if (password !== undefined) return { username: user, password }
  throw new CommandError(
    'USAGE',
    '--user needs a password: set SLUICE_PASSWORD or use --password-file FILE.',
  )
}

/** Matches the start of a PEM key or certificate, or of a JWT. */
const secretPattern = /-----BEGIN |^eyJ[\w-]+\./

/**
 * Reads a file that holds a secret; `-` is stdin. A secret that was passed instead of its path is not echoed in the
 * error.
 */
export function readSecret(path: string): Uint8Array {
  if (secretPattern.test(path))
    throw new CommandError(
      'USAGE',
      'Specify keys, certificates and tokens by file path, not by content.',
    )
  try {
    return readFileSync(path === '-' ? 0 : path)
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause)
    throw new CommandError('USAGE', `Cannot read the file ${path}: ${reason}.`)
  }
}

/** Password characters that are invisible in an editor. */
const invisibleCharacters: readonly (readonly [RegExp, string])[] = [
  [/\0/, 'zero bytes, as in UTF-16'],
  [/^\uFEFF/, 'a byte-order mark'],
  [/\uFFFD/, 'a replacement character for bytes that are not UTF-8'],
  [/\r/, 'a carriage return'],
]

/**
 * Returns the first line of a file, decoded as UTF-8 with nothing stripped; `-` is stdin. The cluster may store a
 * password that was set from this same file, so stripping a byte-order mark would lock the user out.
 */
export function readPassword(path: string, note: Note): string {
  const line = firstLine(Buffer.from(readSecret(path)).toString().split(/\r?\n/), path)
  const what = invisibleCharacters.find(([pattern]) => pattern.test(line))?.[1]
  // @warning input: A password file has a byte-order mark or a carriage return, which is part of the password.
  if (what !== undefined)
    note(
      `The password in ${path === '-' ? 'standard input' : path} contains ${what}, which is treated as part of the password. If that is unintended, save a copy as UTF-8 without a byte-order mark and with an LF or CRLF line ending. A password that was set from the original must be set again from the copy.`,
    )
  return line
}

function readToken(path: string): string {
  return firstLine(decodeLeniently(readSecret(path)).split(/[\r\n]/), path)
}

function firstLine([line = '']: readonly string[], path: string): string {
  if (line === '') throw new CommandError('USAGE', `The first line of ${path} is empty.`)
  return line
}

/** Prompts twice for a new password on a terminal. Otherwise reads the first line of stdin. */
export async function readNewPassword(username: string, note: Note): Promise<string> {
  if (!process.stdin.isTTY) return readPassword('-', note)
  const password = await promptHidden(`New password for ${username}: `)
  if (password === '') throw new CommandError('USAGE', 'The password must not be empty.')
  if ((await promptHidden('Repeat the password: ')) === password) return password
  throw new CommandError('USAGE', 'The passwords do not match.')
}

async function promptHidden(question: string): Promise<string> {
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
