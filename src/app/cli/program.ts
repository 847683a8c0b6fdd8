/** The root command `sluice` with its global options. `main.ts` runs it; completion and the CLI reference describe it. */
import { Command, Help } from 'commander'
import { commands } from './command-table.ts'

const help = `
Examples:
  sluice cluster up                           start three local nodes in the background
  sluice topic create orders --partitions 6
  echo 'hello' | sluice produce orders
  sluice consume orders --from earliest --until end
  sluice cluster down

The options above are global: they may come before or after any command.
Exit status: 0 success, 1 failure, 2 usage error, 3 timeout, 4 drift (apply --check), 130 interrupted.
An option that is not marked as repeatable takes its last value, with a warning if there are several.
With --json, stderr has at most one JSON value, with "error", or "warning" if the result may be stale or input was ignored.`

const globalOptionsNote = 'Global options such as --bootstrap and --json: sluice --help'

/** The root command without subcommands. */
export function createProgram(): Command {
  return new Command('sluice')
    .description('Sluice: a Kafka-compatible distributed event log.')
    .option(
      '--bootstrap <host:port,…>',
      'bootstrap brokers (env SLUICE_BOOTSTRAP; default 127.0.0.1:7092)',
    )
    .option('--tls', 'use TLS, trusting the CAs that Node.js trusts')
    .option('--tls-ca <file>', 'use TLS, trusting the CAs in this PEM file (env SLUICE_TLS_CA)')
    .option('--tls-cert <file>', 'client certificate and key for mutual TLS (env SLUICE_TLS_CERT)')
    .option(
      '--tls-key <file>',
      'client key, if it is in a separate file (env SLUICE_TLS_KEY; password: SLUICE_TLS_KEY_PASSWORD)',
    )
    .option(
      '--user <name>',
      'authenticate as this user with SASL/SCRAM (env SLUICE_USER; password: SLUICE_PASSWORD)',
    )
    .option(
      '--password-file <file>',
      'read the password from the first line of this file (env SLUICE_PASSWORD_FILE)',
    )
    .option(
      '--token-file <file>',
      'authenticate with the OAuth access token in this file (env SLUICE_TOKEN_FILE)',
    )
    .option(
      '--allow-plaintext-credentials',
      'send tokens and mirror passwords to other hosts without TLS (env SLUICE_ALLOW_PLAINTEXT_CREDENTIALS=true)',
    )
    .option('--json', 'print machine-readable JSON')
    .option('--timeout <duration>', 'time out after this duration, such as 500ms or 30s')
    .option('--quiet', 'print no notes or progress on stderr')
    .option('--no-color', 'disable colours')
    .option('--version', 'print the version')
    .configureHelp({ formatHelp })
    .addHelpText('after', help)
    .addHelpText('afterAll', ({ command }) => (command.parent === null ? '' : footerOf(command)))
    .helpCommand(false)
}

/** The root command lists its commands before the global options, which would otherwise fill the first screen. */
function formatHelp(command: Command, helper: Help): string {
  const text = Help.prototype.formatHelp.call(helper, command, helper)
  if (command.parent !== null) return text
  const sections = text.trimEnd().split('\n\n')
  const isOptions = (section: string): boolean => section.startsWith('Options:')
  return `${sections.toSorted((one, other) => Number(isOptions(one)) - Number(isOptions(other))).join('\n\n')}\n`
}

/** The root command with the code of every subcommand loaded. */
export async function loadProgram(): Promise<Command> {
  const program = createProgram()
  for (const { load } of Object.values(commands)) (await load()).addCommand(program)
  return program
}

/** The notes and examples that a command's `--help` prints below its options. */
export function trailingHelp(command: Command): string {
  const output = command.configureOutput()
  let text = ''
  command.configureOutput({
    writeOut: (part) => {
      text += part
    },
  })
  command.outputHelp()
  command.configureOutput(output)
  return text.slice(command.helpInformation().length).replace(globalOptionsNote, '').trim()
}

/** The full command path, such as `sluice topic create`. */
export function fullNameOf(command: Command): string {
  return command.parent === null
    ? command.name()
    : `${fullNameOf(command.parent)} ${command.name()}`
}

/** Examples are written once, in the help of a top-level command. A subcommand shows those that call it. */
function footerOf(command: Command): string {
  const { parent } = command
  const isSubcommand = parent !== null && parent.parent !== null
  const [, all = ''] = isSubcommand ? trailingHelp(parent).split(/^Examples?:\n/m) : []
  // A line that ends with a backslash continues on the next.
  const examples = all
    .split(/(?<!\\)\n/)
    .filter((line) => `${line} `.includes(`${fullNameOf(command)} `))
  return `${examples.length === 0 ? '' : `\nExamples:\n${examples.join('\n')}\n`}\n${globalOptionsNote}`
}
