/** `sluice export`: prints the file that `sluice apply` reads. */
import { type Command } from 'commander'
import { isInternalTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { exportState } from '../../../apply/export.ts'
import { ownershipOf } from '../../../apply/plan.ts'
import { Reconciler } from '../../../apply/reconciler.ts'
import { withClient } from '../../connect.ts'
import { Shell } from '../../shell.ts'

export function addCommand(program: Command): void {
  program
    .command('export')
    .description('Print topics, configuration, users, ACLs and quotas as YAML.')
    .addHelpText('after', '\nExamples:\n  sluice export > cluster.yaml')
    .action(run)
}

async function run(_: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const state = await withClient(shell, async (client) =>
    new Reconciler(client, shell.options.timeoutMs).read(),
  )
  const { stringify } = await import('yaml')
  const file = exportState(state)
  shell.printResult(file, stringify(file, { lineWidth: 0 }).trimEnd())
  const ownership = ownershipOf(state)
  const owned = state.topics
    .map(({ name }) => name)
    .filter((name) => ownership.isManaged(name) && !isInternalTopic(name))
    .toSorted()
  // @warning advice: An export omits the topics that features create themselves.
  if (owned.length > 0) shell.note(`Omitted topics that features create: ${owned.join(', ')}.`)
}
