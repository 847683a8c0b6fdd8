/** `sluice elect …`: returns leadership to the preferred replicas, or elects leaders outside the ISR. */
import { type Command } from 'commander'
import { mapBounded } from '../../../../runtime/semaphore.ts'
import { abbreviatedList } from '../../../doctor/check-cluster.ts'
import { type Client } from '../../../sdk/client.ts'
import { brokersDown } from '../../unavailable-nodes.ts'
import { confirm } from '../../confirm.ts'
import { withClient } from '../../connect.ts'
import { CommandError, exitStatus } from '../../../operations/failure.ts'
import { Shell } from '../../shell.ts'
import { parseInteger } from '../../../operations/integers.ts'

/** Maximum number of topics that are described concurrently. */
const concurrencyMax = 16

interface ElectOptions {
  readonly topic?: string
  readonly partition?: string
}

export function addCommand(program: Command): void {
  const elect = program
    .command('elect')
    .description('Elect partition leaders.')
    .addHelpText(
      'after',
      '\nExamples:\n  sluice elect preferred\n  sluice elect preferred --topic orders --partition 0\n  sluice elect unclean --topic orders',
    )
  elect
    .command('preferred')
    .description('Make the preferred replica of each partition its leader, if it is in sync')
    .option('--topic <name>', 'only this topic')
    .option('--partition <n>', 'only this partition of --topic')
    .action(preferred)
  elect
    .command('unclean')
    .description(
      'Elect the most complete online replica of each leaderless partition; may lose records',
    )
    .option('--topic <name>', 'only this topic')
    .option('--partition <n>', 'only this partition of --topic')
    .option(
      '--force',
      'elect even if replicas are offline; their extra records are truncated when they return',
    )
    .option(
      '--replica <id>',
      'elect the replica on this broker, even if the partition has a leader; requires --partition',
    )
    .option('--yes', 'do not ask for confirmation')
    .action(unclean)
}

interface UncleanOptions extends ElectOptions {
  readonly force?: boolean
  readonly replica?: string
  readonly yes?: boolean
}

async function unclean(options: UncleanOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const { force = false } = options
  const replica =
    options.replica === undefined ? undefined : parseInteger(options.replica, { what: '--replica' })
  if (replica !== undefined && options.partition === undefined)
    throw new CommandError('USAGE', '--replica requires --topic and --partition.')
  const results = await withClient(shell, async (client) => {
    const leaderless = await findLeaderless(client, options)
    const electable = leaderless.filter(({ downIds }) => force || downIds.length === 0)
    const blocked = leaderless
      .filter((entry) => !electable.includes(entry))
      .map(({ topic, partition, downIds }) => {
        const message = `Broker ${downIds.join(', ')} is down and may have more records. Start it, or discard its records with --force.`
        return { topic, partition, error: { code: 'LEADER_NOT_AVAILABLE', message } }
      })
    if (electable.length === 0) return blocked
    const names = abbreviatedList(electable.map(({ topic, partition }) => `${topic}-${partition}`))
    const question = `Acknowledged records of ${names} may be lost. Elect leaders?`
    if ((options.yes ?? (await confirm(question))) !== true) {
      const message = `Nothing was changed. To elect leaders of ${names} without confirmation, add --yes.`
      throw new CommandError('FAILED', message)
    }
    const selected = electable.map(({ topic, partition }) => ({ topic, partition }))
    return [
      ...(await client.admin.electLeaders(selected, {
        unclean: true,
        force,
        ...(replica !== undefined && { replica }),
      })),
      ...blocked,
    ]
  })
  const failed = results.filter(
    ({ error }) =>
      error !== undefined && (error.code !== 'ELECTION_NOT_NEEDED' || replica !== undefined),
  )
  shell.printResult(
    results.map((one) => ({ ...one, error: one.error ?? null })),
    [
      results.length === 0
        ? 'No election is needed: every partition has a leader.'
        : `${results.length - failed.length} of ${results.length} partitions have a leader again.`,
      ...failed.map((one) => `${one.topic}-${one.partition}: ${one.error?.message ?? ''}`),
    ].join('\n'),
  )
  if (failed.length > 0) process.exitCode = exitStatus.failed
}

/** The selected partitions that need a leader, each with the IDs of its replicas that are down. */
async function findLeaderless(
  { admin }: Client,
  options: UncleanOptions,
): Promise<readonly { topic: string; partition: number; downIds: readonly number[] }[]> {
  const only =
    options.partition === undefined
      ? undefined
      : parseInteger(options.partition, { what: '--partition' })
  if (only !== undefined && options.topic === undefined)
    throw new CommandError('USAGE', '--partition requires --topic.')
  const down = brokersDown(await admin.describeCluster())
  const names =
    options.topic === undefined
      ? (await admin.listTopics({ internal: true })).map(({ name }) => name)
      : [options.topic]
  const found = await mapBounded(concurrencyMax, names, async (topic) => {
    const { partitions } = await admin.describeTopic(topic)
    if (only !== undefined && only >= partitions.length)
      throw new CommandError('FAILED', `Topic ${topic} has no partition ${only}.`)
    return partitions
      .filter(
        ({ leader, partition }) =>
          (leader === undefined || options.replica !== undefined) &&
          (only ?? partition) === partition,
      )
      .map(({ partition, replicas }) => ({
        topic,
        partition,
        downIds: replicas.filter((id) => down.includes(id)),
      }))
  })
  return found.flat()
}

async function preferred(options: ElectOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const { topic, partition } = options
  const changed = await withClient(shell, async ({ admin }) => {
    if (topic === undefined) return admin.electLeaders()
    const { partitions } = await admin.describeTopic(topic)
    const only =
      partition === undefined ? undefined : parseInteger(partition, { what: '--partition' })
    const selected = partitions.filter((one) => only === undefined || one.partition === only)
    if (selected.length === 0)
      throw new CommandError('FAILED', `Topic ${topic} has no partition ${only ?? ''}.`)
    return admin.electLeaders(selected.map((one) => ({ topic, partition: one.partition })))
  })
  const done = changed.filter(
    ({ error }) => error === undefined || error.code === 'ELECTION_NOT_NEEDED',
  )
  const failed = changed.filter(
    ({ error }) => error !== undefined && error.code !== 'ELECTION_NOT_NEEDED',
  )
  shell.printResult(
    changed.map((one) => ({ ...one, error: one.error ?? null })),
    [
      `${done.length} of ${changed.length} partitions are led by their preferred replica.`,
      ...failed.map((one) => `${one.topic}-${one.partition}: ${one.error?.message ?? ''}`),
    ].join('\n'),
  )
  if (failed.length > 0) process.exitCode = 1
}
