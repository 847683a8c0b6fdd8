/** `sluice quorum restore-metadata`: returns committed metadata that the quorum lost, from a node that still has it. */
import { resolve } from 'node:path'
import { type Command } from 'commander'
import { assert } from '../../../../base/assert.ts'
import { requestAnyBroker } from '../../../../client/cluster/request-any-broker.ts'
import { exitStatus } from '../../../operations/failure.ts'
import { confirm } from '../../confirm.ts'
import { withClient } from '../../connect.ts'
import { Shell } from '../../shell.ts'

const requestMsDefault = 30_000

const help = `
A node names this command when it stops because the quorum lacks metadata that it has. Run it on that node's host, while the
other nodes are running. It lists the changes, and asks for confirmation. Then start the node.

Topics return with their records. Changes that the cluster has made since stay. A topic whose name is taken returns as
NAME.restored; to keep its name, first delete the newer topic.

Examples:
  sluice quorum restore-metadata /var/lib/sluice/metadata`

export function addRestoreMetadata(quorum: Command): void {
  quorum
    .command('restore-metadata <directory>')
    .description(
      'Return lost metadata to the cluster, from the metadata directory of a stopped node',
    )
    .option('--yes', 'do not ask for confirmation')
    .addHelpText('after', help)
    .action(restore)
}

async function restore(
  directory: string,
  options: { readonly yes?: boolean },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const [{ restoreMetadata }, { storagePorts }, { parseSettings }] = await Promise.all([
    import('../../../../node/restore-metadata.ts'),
    import('../../../server/storage-ports.ts'),
    import('../../../../config/parse.ts'),
  ])
  const defaults = parseSettings([])
  assert(defaults.ok, 'the default settings are valid')
  const result = await withClient(shell, async (client) =>
    restoreMetadata({
      ports: storagePorts(),
      path: resolve(directory),
      settings: defaults.settings,
      send: async (request) => {
        const cluster = client.connection()
        const atMs = cluster.ports.clock.nowMs() + (shell.options.timeoutMs ?? requestMsDefault)
        return requestAnyBroker(cluster, 'restore-metadata', request, { deadline: { atMs } })
      },
      confirm: async ({ restored, skipped }) => {
        // @warning hardware: `quorum restore-metadata` lists the lost changes that stay undone, and needs a confirmation.
        shell.note(`${listOf('To restore', restored)}\n${listOf('Not to restore', skipped)}`)
        return options.yes ?? (await confirm('Restore this metadata?')) ?? false
      },
    }),
  )
  if (!result.isRestored) process.exitCode = exitStatus.failed
  shell.printResult(
    result,
    result.isRestored
      ? `The metadata is restored. Start node ${result.nodeId}, and wait until this command passes: sluice doctor`
      : 'Nothing was changed. To restore the metadata without confirmation, add --yes.',
  )
}

function listOf(title: string, changes: readonly string[]): string {
  return changes.length === 0 ? `${title}: nothing` : [`${title}:`, ...changes].join('\n  ')
}
