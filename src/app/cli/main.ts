/**
 * The entry point of the `sluice` CLI. It loads only the module of the command that was called, so that `--help` is
 * fast. The errors of all commands are handled here: one sentence on stderr (JSON with --json) and an exit status.
 */
import { CommanderError } from 'commander'
import { packageVersion } from '../../host/system/package-version.ts'
import { commandNameOf } from './command-name.ts'
import { commandsByGroup } from './command-groups.ts'
import { clientVariables, optionVariables } from '../config/client-variables.ts'
import { CommandError, describeFailure, exitStatus } from '../operations/failure.ts'
import { reportIgnoredInput } from './ignored-input.ts'
import { withOptionHint } from './kafka-options.ts'
import { createProgram } from './program.ts'
import { escapeControls } from './terminal-escape.ts'
import { warningOf } from './warning.ts'

const program = createProgram().exitOverride()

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
      if (!isJson) write(escapeControls(withOptionHint(text).replace(/^error: /, 'sluice: ')))
    },
  })
  if (!isJson) program.showHelpAfterError('(sluice --help lists the commands)')
  for (const [option, variable] of Object.entries(optionVariables)) {
    const value = process.env[variable]
    if (value !== undefined) program.setOptionValue(option, value)
  }
  process.stdout.on('error', onStdoutError)
  try {
    const called = commandNameOf(argv)
    if (called === undefined && argv.includes('--version')) {
      process.stdout.write(`sluice ${packageVersion()}\n`)
      return
    }
    await addCommands(called)
    reportIgnoredInput(program)
    const isKnown =
      called === undefined ||
      called === 'help' ||
      program.commands.some((one) => one.name() === called)
    // For an unknown command, `--help` would print the general help instead of an error.
    const words = isKnown ? argv : argv.filter((word) => word !== '--help' && word !== '-h')
    await program.parseAsync(words.length === 0 ? ['--help'] : [...words], { from: 'user' })
    printStderrJson(undefined)
  } catch (cause) {
    fail(cause, isJson)
  }
}

/** Every other command is only a line of the help. */
async function addCommands(called: string | undefined): Promise<void> {
  for (const { heading, commands } of commandsByGroup) {
    program.commandsGroup(`${heading}:`)
    for (const [name, { summary, load }] of commands) {
      if (name === called) (await load()).addCommand(program)
      else program.command(name).description(summary)
    }
  }
}

function fail(cause: unknown, isJson: boolean): void {
  if (cause instanceof CommanderError) {
    process.exitCode = cause.exitCode === 0 ? exitStatus.done : exitStatus.usage
    if (isJson && cause.exitCode !== 0)
      printStderrJson({
        code: 'USAGE',
        message:
          cause.code === 'commander.help'
            ? 'A subcommand is missing. Add --help to list the subcommands.'
            : withOptionHint(cause.message).replace(/^error: /, ''),
        isRetriable: false,
      })
    return
  }
  const { status, code, message, isRetriable } = describeFailure(cause)
  process.exitCode = status
  if (isJson) printStderrJson({ code, message, isRetriable })
  else process.stderr.write(`sluice: ${escapeControls(message)}\n`)
  if (process.env[clientVariables.debug] !== undefined) process.stderr.write(`${stackOf(cause)}\n`)
}

/** With --json, stderr gets at most one value, which has `error`, `warning` or both. */
function printStderrJson(error: object | undefined): void {
  const warning = warningOf(program)
  if (error !== undefined || warning !== undefined)
    process.stderr.write(`${JSON.stringify({ error, warning })}\n`)
}

function stackOf(cause: unknown): string {
  return cause instanceof Error ? (cause.stack ?? cause.message) : String(cause)
}

/**
 * Handles a stdout error. A closed pipe (`sluice consume t | head`) ends the command successfully. Any other error,
 * such as a full disk, is a failure.
 */
function onStdoutError(cause: Error): void {
  if ('code' in cause && cause.code === 'EPIPE') process.exit(exitStatus.done)
  const failure = new CommandError('FAILED', `Cannot write to standard output: ${cause.message}`)
  fail(failure, process.argv.includes('--json'))
  process.exit()
}
