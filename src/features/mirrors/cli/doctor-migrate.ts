/** `sluice doctor migrate`: checks a Kafka cluster for anything that would not work or not migrate. */
import { type Command } from 'commander'
import { withClient } from '../../../app/cli/connect.ts'
import { printFindings } from '../../../app/cli/findings.ts'
import { Shell } from '../../../app/cli/shell.ts'
import { CommandError } from '../../../app/operations/failure.ts'
import { parseSelection, rejectUnmatchable } from '../core/names.ts'
import { checkMigrate } from './check-migrate.ts'
import { gatherSource, gatherTarget } from './gather-migrate.ts'
import { sourceAccessOf, type SourceOptions } from './source-options.ts'

export type MigrateOptions = SourceOptions & { readonly topics: string; readonly except?: string }

export async function migrate(options: MigrateOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const chosen = rejectUnmatchable(options) ?? parseSelection({ ...options, groups: '.*' })
  if (!chosen.ok) throw new CommandError('USAGE', chosen.message)
  const source = await gatherSource(
    sourceAccessOf(options, shell),
    chosen,
    shell.options.allowPlaintextCredentials,
  )
  if (source instanceof Error)
    throw new CommandError('FAILED', `Cannot query the source cluster: ${source.message}.`)
  printFindings(
    shell,
    checkMigrate(source, await withClient(shell, async ({ admin }) => gatherTarget(admin))),
  )
}
