/** `sluice start`: runs one node in this process until it receives SIGTERM or SIGINT. */
import { type Command } from 'commander'
import { shellWord } from '../../../../base/command-line.ts'
import { prepareProcess, tuneV8 } from '../../../server/prepare-process.ts'
import {
  addBootstrapOptions,
  type BootstrapOptions,
  formatIfNew,
  formattedClusterId,
} from './format.ts'
import type { LoadedConfig } from '../../../config/read-config.ts'
import { readPassword } from '../../credentials.ts'
import { configOption } from '../../node-config.ts'
import { collect, Shell } from '../../shell.ts'

interface StartOptions extends BootstrapOptions {
  readonly config?: readonly string[]
  readonly set?: readonly string[]
  readonly formatIfNew?: boolean
  readonly adminPasswordFile?: string
}

export function addCommand(program: Command): void {
  const start = program
    .command('start')
    .description(
      'Run one node until SIGTERM or Ctrl-C. When it is ready, prints one line on stdout that starts with "sluice ready". Logs go to stderr.',
    )
    .option(...configOption)
    .option(
      '--set <key=value>',
      'override a setting of the environment or the file (repeatable)',
      collect,
    )
    .option(
      '--format-if-new',
      'format the node first if it is unformatted, using the options below',
    )
    .option(
      '--admin-password-file <file>',
      'unless security is configured, require SASL/SCRAM on every listener, with the super user admin; a missing file gets a random password',
    )
  addBootstrapOptions(start)
    .addHelpText(
      'after',
      '\nExamples:\n  sluice start --config cluster/three-node/node-1.properties' +
        '\n  SLUICE_LOG_LEVEL=debug sluice start --config node.yaml --set node.id=4',
    )
    .action(async (options: StartOptions, command: Command) => {
      const shell = Shell.of(command)
      const { timeoutMs } = shell.options
      prepareProcess()
      const { serve } = await import('../../../server/serve.ts')
      tuneV8()
      const read = await readSecuredConfig(options, shell)
      if (options.formatIfNew === true) await formatIfNew(read.settings, options, shell)
      await serve(read, timeoutMs).catch((cause: unknown) => {
        throw withConfigOptions(cause, options)
      })
    })
}

async function readSecuredConfig(options: StartOptions, shell: Shell): Promise<LoadedConfig> {
  const { config: file, set = [], adminPasswordFile: path } = options
  const { readConfig } = await import('../../../config/read-config.ts')
  const given = await readConfig({ file, set })
  if (path === undefined) return given
  const { adminSettings, ensurePasswordFile, leavesSecurityOpen } =
    await import('../../../config/generated-credentials.ts')
  const { settings } = given
  if (!leavesSecurityOpen(settings)) return given
  ensurePasswordFile(path, settings, (await formattedClusterId(settings)) !== undefined)
  const password = readPassword(path, shell.note.bind(shell))
  shell.note(`Clients authenticate with SASL/SCRAM. The password of the user admin is in ${path}.`)
  return readConfig({ file, set: [...set, ...adminSettings(settings, password)] })
}

/**
 * If an error ends with a suggested `sluice format` command, appends this command's configuration options, without
 * which it would format the default directories. `--set` values may be secret, so only a placeholder is added.
 */
function withConfigOptions(cause: unknown, { config, set }: StartOptions): unknown {
  if (!(cause instanceof Error) || !cause.message.endsWith(' --ignore-formatted')) return cause
  for (const file of config ?? []) cause.message += ` --config ${shellWord(file)}`
  if (set !== undefined) cause.message += ' --set KEY=VALUE'
  return cause
}
