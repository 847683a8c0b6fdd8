/**
 * The guard of the commands that delete records. It asks on a terminal. In a script, a command that names the
 * deletion proceeds, and a config change that would cause one needs `--yes`.
 */
import { type ConfigResource } from '../../protocol/core/api/cluster-admin.ts'
import { configChanges } from '../../client/admin/admin-types.ts'
import { CommandError } from '../operations/failure.ts'
import type { Client } from '../sdk/client.ts'
import { confirm } from './confirm.ts'
import { type Shell } from './shell.ts'
import { escapeControls } from './terminal-escape.ts'

export const yesOption = ['--yes', 'delete records without a confirmation prompt'] as const

export interface GuardOptions {
  readonly yes?: boolean
}

export class DeletionGuard {
  readonly #shell: Shell
  readonly #isConfirmed: boolean

  constructor(shell: Shell, { yes = false }: GuardOptions) {
    this.#shell = shell
    this.#isConfirmed = yes
  }

  /** A script that redirects stderr would wait at a prompt that the user cannot see. */
  get asks(): boolean {
    return (
      !this.#isConfirmed && !this.#shell.options.json && process.stdin.isTTY && process.stderr.isTTY
    )
  }

  /** `describe` returns a sentence for each loss, or none if the change is harmless. */
  async run<T>(
    describe: () => Promise<readonly string[]> | readonly string[],
    change: () => Promise<T>,
  ): Promise<T> {
    const effect = this.asks ? (await describe()).join(' ') : ''
    if (effect === '') return change()
    if ((await confirm(`${escapeControls(effect)} Continue?`)) === true) return change()
    throw new CommandError('FAILED', 'Nothing was changed.')
  }

  async alterConfig(
    client: Client,
    resource: ConfigResource,
    values: Readonly<Record<string, string | undefined>>,
  ): Promise<void> {
    // Commands of the same modules that need no cluster must not load the client.
    const { previewRecordLosses } = await import('../operations/config-preview.ts')
    const edit = { resource, changes: configChanges(values) }
    const { timeoutMs } = this.#shell.options
    const losses = this.#isConfirmed ? [] : await previewRecordLosses(client, edit, timeoutMs)
    if (losses.length > 0 && !this.asks)
      throw new CommandError(
        'USAGE',
        `${losses.join(' ')} Nothing was changed. To confirm, add --yes.`,
      )
    await this.run(
      () => losses,
      async () => client.admin.alterConfig(resource, values),
    )
  }
}
