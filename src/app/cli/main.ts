/**
 * The command line. It has the names of all commands and their summaries; the code of a command is loaded
 * only when it is called, so that `--help` answers at once. The errors of all commands end here, as one
 * sentence on stderr (JSON with --json) and the exit status.
 */
import { CommanderError } from 'commander'
import { commands as described } from './command-table.ts'
import { CommandError, describeFailure, exitStatus } from '../operations/failure.ts'
import { withNameHere } from './kafka-options.ts'
import { createProgram } from './program.ts'
import { visible } from './terminal-escape.ts'
import { warningOf } from './warning.ts'

const commands = {
  ...described,
  completion: {
    summary: 'Print a shell completion script',
    load: async () => import('./commands/completion.ts'),
  },
}

const program = createProgram().exitOverride()

/** Options whose values may come from the environment. */
const environment = {
  bootstrap: 'SLUICE_BOOTSTRAP',
  tlsCa: 'SLUICE_TLS_CA',
  tlsCert: 'SLUICE_TLS_CERT',
  tlsKey: 'SLUICE_TLS_KEY',
  user: 'SLUICE_USER',
  passwordFile: 'SLUICE_PASSWORD_FILE',
  tokenFile: 'SLUICE_TOKEN_FILE',
} as const

const words = process.argv.slice(2)
await run(words[0] === 'help' ? [...words.slice(1), '--help'] : words)

async function run(argv: readonly string[]): Promise<void> {
  const isJson = argv.includes('--json')
  if (argv.includes('--no-color')) process.env['NO_COLOR'] = '1'
  program.configureOutput({
    writeErr: (text) => {
      if (!isJson) process.stderr.write(text)
    },
    outputError: (text, write) => {
      if (!isJson) write(visible(withNameHere(text).replace(/^error: /, 'sluice: ')))
    },
  })
  if (!isJson) program.showHelpAfterError('(sluice --help lists the commands)')
  for (const [option, variable] of Object.entries(environment)) {
    const value = process.env[variable]
    if (value !== undefined) program.setOptionValue(option, value)
  }
  process.stdout.on('error', onLostOutput)
  try {
    const called = nameOf(argv)
    if (called === undefined && argv.includes('--version')) {
      process.stdout.write(`${await version()}\n`)
      return
    }
    for (const [name, { summary, load }] of Object.entries(commands)) {
      if (name === called) (await load()).addCommand(program)
      else program.command(name).description(summary)
    }
    const isKnown = called === undefined || called === 'help' || Object.hasOwn(commands, called)
    // Without this, the general help would be printed for a command that does not exist.
    const words = isKnown ? argv : argv.filter((word) => word !== '--help' && word !== '-h')
    await program.parseAsync(words.length === 0 ? ['--help'] : [...words], { from: 'user' })
    printForPrograms(undefined)
  } catch (cause) {
    fail(cause, isJson)
  }
}

/** The first word that is neither an option nor the value of one. */
function nameOf(argv: readonly string[]): string | undefined {
  const withValue = new Set([
    ...['--bootstrap', '--timeout', '--tls-ca', '--tls-cert', '--tls-key'],
    ...['--user', '--password-file', '--token-file'],
  ])
  return argv.find((word, index) => !word.startsWith('-') && !withValue.has(argv[index - 1] ?? ''))
}

function fail(cause: unknown, isJson: boolean): void {
  if (cause instanceof CommanderError) {
    process.exitCode = cause.exitCode === 0 ? exitStatus.done : exitStatus.usage
    if (isJson && cause.exitCode !== 0)
      printForPrograms({
        code: 'USAGE',
        message:
          cause.code === 'commander.help'
            ? 'A subcommand is missing. Add --help to list the subcommands.'
            : withNameHere(cause.message).replace(/^error: /, ''),
        isRetriable: false,
      })
    return
  }
  const { status, code, message, isRetriable } = describeFailure(cause)
  process.exitCode = status
  if (isJson) printForPrograms({ code, message, isRetriable })
  else process.stderr.write(`sluice: ${visible(message)}\n`)
  if (process.env['SLUICE_DEBUG'] !== undefined) process.stderr.write(`${stackOf(cause)}\n`)
}

/** With --json stderr gets one value or none: `{ error }`, `{ warning }`, or both keys. */
function printForPrograms(error: object | undefined): void {
  const warning = warningOf(program)
  if (error !== undefined || warning !== undefined)
    process.stderr.write(`${JSON.stringify({ error, warning })}\n`)
}

function stackOf(cause: unknown): string {
  return cause instanceof Error ? (cause.stack ?? cause.message) : String(cause)
}

/**
 * Called when stdout fails. If the reader of a pipe has left (`sluice consume t | head`), the command is
 * done. Otherwise the disk is full or gone, which is an error.
 */
function onLostOutput(cause: Error): void {
  if ('code' in cause && cause.code === 'EPIPE') process.exit(exitStatus.done)
  const failure = new CommandError('FAILED', `Cannot write to standard output: ${cause.message}`)
  fail(failure, process.argv.includes('--json'))
  process.exit()
}

/** The version of the package that has this file, as `src/app/cli/main.ts` or `dist/app/cli/main.js`. */
async function version(): Promise<string> {
  const { readFile } = await import('node:fs/promises')
  const text = await readFile(new URL('../../../package.json', import.meta.url), 'utf8')
  const manifest: unknown = JSON.parse(text)
  const isNamed = typeof manifest === 'object' && manifest !== null && 'version' in manifest
  return `sluice ${isNamed ? String(manifest.version) : 'of unknown version'}`
}
