/** `sluice broker demote|reinstate`: orders and ends the state that the controller gives a degraded broker. */
import { type Command } from 'commander'
import { severityOf } from '../../../../protocol/core/api/demotion.ts'
import { type MetadataResponse } from '../../../../protocol/core/api/metadata.ts'
import { abbreviatedList, partitionNamesWhere } from '../../../doctor/check-cluster.ts'
import { parseInteger } from '../../../operations/integers.ts'
import { withClient } from '../../connect.ts'
import { Shell } from '../../shell.ts'
import { waitForNextPoll } from './reassign.ts'

export function addDemoteCommands(broker: Command): void {
  broker
    .command('demote <id>')
    .description("Move a broker's leaderships away, and stop writes from waiting for it")
    .option('--no-wait', 'do not wait until the leaderships have moved')
    .action(demote)
  broker.command('reinstate <id>').description('End the demotion of a broker').action(reinstate)
}

async function demote(
  id: string,
  { wait }: { readonly wait: boolean },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const broker = parseInteger(id, { what: 'sluice broker demote' })
  const leads = await withClient(shell, async ({ admin }) => {
    const ids = await admin.demoteBroker(broker)
    for (const sinceMs = performance.now(); ;) {
      const cluster = await admin.describeCluster({ topics: 'all' })
      if (!wait || hasHandedOver(cluster, ids))
        return partitionNamesWhere(cluster, ({ leader = -1 }) => ids.includes(leader))
      await waitForNextPoll(
        shell,
        sinceMs,
        `Broker ${broker} is demoted, but still leads partitions. To list them: sluice broker describe ${broker}`,
      )
    }
  })
  shell.printResult(
    { broker, leads },
    `Broker ${broker} is demoted. To end that: sluice broker reinstate ${broker}`,
  )
  if (wait && leads.length > 0)
    shell.note(
      `It still leads ${abbreviatedList(leads)}, because no healthier replica can take over.`,
    )
}

function hasHandedOver(cluster: MetadataResponse, ids: readonly number[]): boolean {
  const severity = (id: number): number =>
    severityOf(cluster.brokers.find((one) => one.id === id)?.demotion?.cause)
  const movable = partitionNamesWhere(
    cluster,
    ({ leader = -1, isr }) =>
      ids.includes(leader) && isr.some((id) => severity(id) < severity(leader)),
  )
  return ids.every((id) => severity(id) > 0) && movable.length === 0
}

async function reinstate(id: string, _: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const broker = parseInteger(id, { what: 'sluice broker reinstate' })
  await withClient(shell, async ({ admin }) => admin.reinstateBroker(broker))
  shell.printResult(
    { broker },
    `Broker ${broker} is not demoted. It rejoins each ISR once it has caught up.`,
  )
}
