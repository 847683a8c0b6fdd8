/** `sluice logdirs …`: lists the log directories of brokers, and moves replicas between them. */
import { type ScrubDetail, type LogDirDetail } from '../../../../client/admin/admin-types.ts'
import { type Command } from 'commander'
import { isInternalTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { withClientWarnIfStale } from '../../unavailable-nodes.ts'
import { fanOutOptions, withClient } from '../../connect.ts'
import {
  CommandError,
  describeFailure,
  exitStatus,
  isUnreachable,
} from '../../../operations/failure.ts'
import { Shell } from '../../shell.ts'
import { corruptRangeCount } from '../../../operations/node-status.ts'
import { parseInteger } from '../../../operations/integers.ts'
import { summarizeNames } from '../../../../base/counted.ts'
import {
  type BrokerDetail,
  type Client,
  type ClusterDetail,
  SluiceError,
} from '../../../sdk/index.ts'

interface ListOptions {
  readonly internal?: boolean
  readonly broker?: string
  readonly topic?: string
}

interface MoveOptions {
  readonly broker: string
  readonly to: string
}

const help = `
Examples:
  sluice logdirs list --topic orders
  sluice logdirs list --broker 2 --json
  sluice logdirs move orders-0 --broker 2 --to /disk2/data
  sluice logdirs erase`

export function addCommand(program: Command): void {
  const logdirs = program
    .command('logdirs')
    .description('List log directories, move replicas, erase deleted records.')
    .addHelpText('after', help)
  // `list` is a subcommand because a --broker option on `logdirs` itself would shadow that of `move`.
  logdirs
    .command('list', { isDefault: true })
    .description('List log directories with their state, free space and logs (default)')
    .option('--broker <id>', 'only this broker')
    .option('--topic <name>', 'only the logs of this topic')
    .option('--internal', 'include internal topics')
    .action(list)
  logdirs
    .command('move <topic-partition>')
    .description('Move a replica to another log directory of its broker, in the background')
    .requiredOption('--broker <id>', 'broker that hosts the replica')
    .requiredOption('--to <path>', 'target path from log.dirs; the current path cancels a move')
    .action(move)
  logdirs
    .command('erase')
    .description(
      'Erase deleted records from the files of all brokers now, and wait until that is done',
    )
    .option('--broker <id>', 'only this broker')
    .action(erase)
}

async function list(options: ListOptions, command: Command): Promise<void> {
  const { broker, topic } = options
  const isShown = (log: { readonly topic: string }): boolean =>
    options.internal === true || topic !== undefined || !isInternalTopic(log.topic)
  const shell = Shell.of(command)
  const only = broker === undefined ? undefined : parseInteger(broker, { what: '--broker' })
  const brokers = await withClientWarnIfStale(shell, async (client) => {
    const topics = topic === undefined ? 'none' : 'all'
    const cluster = await client.admin.describeCluster({ topics })
    if (topic !== undefined && !cluster.topics.some(({ name }) => name === topic))
      throw new CommandError('FAILED', `Topic ${topic} does not exist.`)
    const ids = cluster.brokers.map(({ id }) => Number(id)).filter((id) => id === (only ?? id))
    const request = {
      ...(topic !== undefined && { topics: [topic] }),
      ...(only === undefined && fanOutOptions(shell)),
    }
    return Promise.all(
      ids.map(async (id) => {
        try {
          const directories = await client.admin.describeLogDirs(id, request)
          return {
            broker: id,
            directories: directories.map((one) => ({ ...one, logs: one.logs.filter(isShown) })),
          }
        } catch (cause) {
          if (only !== undefined || !isUnreachable(cause)) throw cause
          const { code, message } = describeFailure(cause)
          return { broker: id, directories: [], error: { code, message } }
        }
      }),
    )
  })
  if (only !== undefined && brokers.length === 0)
    throw new CommandError('FAILED', `Broker ${only} does not exist.`)
  const unreachable = brokers.filter(({ error }) => error !== undefined)
  const rows = brokers.flatMap((one) => one.directories.flatMap((each) => rowsOf(one.broker, each)))
  await shell.printTable(brokers, {
    head: [
      ...['BROKER', 'PATH', 'STATE', 'FREE MB', 'TOTAL MB', 'SCRUBBED', 'LAST SCRUB', 'CORRUPT'],
      ...['LOG', 'MB', 'LAG'],
    ],
    rows: [
      ...rows,
      ...unreachable.map(({ broker }) => [
        ...[String(broker), '-', 'unreachable', '-', '-', '-', '-', '-'],
        ...['', '', ''],
      ]),
    ],
  })
  for (const { broker, directories, error } of brokers) {
    if (error !== undefined) process.exitCode = exitStatus.failed
    if (shell.options.json) continue
    if (error !== undefined) shell.note(`Broker ${broker} is not responding: ${error.message}`)
    for (const { path, state } of directories)
      if (state === 'offline') noteOffline(shell, broker, path)
  }
}

/** Returns the table row of a log directory, followed by a row for each of its logs. */
function rowsOf(broker: number, directory: LogDirDetail): readonly string[][] {
  const { path, state, disk, logs, scrub } = directory
  const space = [megabytes(disk?.freeBytes), megabytes(disk?.totalBytes)]
  const indent = Array.from({ length: 8 }, () => '')
  return [
    [String(broker), path, state, ...space, ...scrubCells(scrub), '', '', ''],
    ...logs.map((log) => {
      const name = `${log.topic}-${log.partition}${log.isFuture ? ' (future)' : ''}`
      return [...indent, name, megabytes(log.bytes), String(log.offsetLag)]
    }),
  ]
}

/** A directory stays offline until its node restarts. The node's log gives the cause. */
function noteOffline(shell: Shell, broker: number, path: string): void {
  shell.note(
    `${path} of broker ${broker} is offline. See the broker's log for the cause, repair the disk, then restart the broker.`,
  )
}

async function move(name: string, options: MoveOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const { broker, to } = options
  const id = parseInteger(broker, { what: '--broker' })
  const [, topic = '', index = ''] = /^(.+)-(\d+)$/.exec(name) ?? []
  if (topic === '')
    throw new CommandError(
      'USAGE',
      `Specify the partition as TOPIC-PARTITION, such as orders-0, not '${name}'.`,
    )
  const partition = parseInteger(index, { what: 'The partition', max: 2 ** 31 - 1 })
  await withClient(shell, async (client) =>
    client.admin.moveReplica({ broker: id, topic, partition, path: to }).catch((cause: unknown) => {
      if (isUnreachable(cause))
        shell.note(`Broker ${id} is not responding, and only that broker can move its logs.`)
      throw cause
    }),
  )
  shell.printResult(
    { broker: id, topic, partition, path: to },
    `Moving ${name} of broker ${id} to ${to}. To see the progress: sluice logdirs list`,
  )
}

/**
 * The three scrubber cells: the progress of the current pass, the end of the last pass, and the number of known corrupt
 * ranges.
 */
function scrubCells(scrub: ScrubDetail | undefined): readonly string[] {
  if (scrub === undefined) return ['-', '-', '-']
  const { share, lastEndedAtMs } = scrub
  const ended = lastEndedAtMs === undefined ? '-' : new Date(lastEndedAtMs).toISOString()
  const percent = Math.floor(share * 100)
  return [`${percent} %`, ended.slice(0, 16), String(corruptRangeCount(scrub) ?? '-')]
}

function megabytes(bytes: number | undefined): string {
  return bytes === undefined ? '-' : (bytes / 1e6).toFixed(1)
}

interface BrokerErasure {
  readonly broker: number
  readonly isErased: boolean
  readonly error?: { readonly code: string; readonly message: string }
  /** The replicas of a broker that may still have deleted records. */
  readonly replicas?: readonly string[]
}

/** `sluice logdirs erase`: makes every broker erase its deleted records now, and names the replicas that did not. */
export async function erase(
  options: { readonly broker?: string },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const only =
    options.broker === undefined ? undefined : parseInteger(options.broker, { what: '--broker' })
  const results = await withClient(shell, async (client) => {
    const cluster = await client.admin.describeCluster({ topics: 'all' })
    const brokers = cluster.brokers.filter(({ id }) => id === (only ?? id))
    if (only !== undefined && brokers.length === 0)
      throw new CommandError('FAILED', `Broker ${only} does not exist.`)
    return Promise.all(
      brokers.map(async (each): Promise<BrokerErasure> => {
        const error = await eraseOn(client, each, shell.options.timeoutMs)
        return {
          broker: each.id,
          isErased: error === undefined,
          ...(error && { error, replicas: replicasOf(cluster, each) }),
        }
      }),
    )
  })
  shell.printResult(results, results.map(lineOf).join('\n'))
  if (results.some(({ isErased }) => !isErased)) process.exitCode = exitStatus.failed
}

async function eraseOn(
  { admin }: Client,
  { id, isFenced }: BrokerDetail,
  timeoutMs: number | undefined,
): Promise<BrokerErasure['error']> {
  if (isFenced) return { code: 'BROKER_NOT_AVAILABLE', message: 'it is down' }
  try {
    await admin.eraseDeletedRecords(id, timeoutMs === undefined ? {} : { timeoutMs })
    return undefined
  } catch (cause) {
    if (!(cause instanceof SluiceError) || cause.code === 'CLUSTER_AUTHORIZATION_FAILED')
      throw cause
    const { code, message } = describeFailure(cause)
    return { code, message }
  }
}

function replicasOf({ topics }: ClusterDetail, { id }: BrokerDetail): readonly string[] {
  return topics.flatMap(({ name, partitions }) =>
    partitions
      .filter(({ replicas }) => replicas.includes(id))
      .map(({ partition }) => `${name}-${partition}`),
  )
}

function lineOf({ broker, error, replicas = [] }: BrokerErasure): string {
  if (error === undefined) return `Broker ${broker} has erased its deleted records.`
  const hosted = replicas.length === 0 ? '' : ` It has replicas of ${summarizeNames(replicas)}.`
  return `Broker ${broker} may still have deleted records: ${error.message.replace(/\.$/, '')}.${hosted} When that is resolved, run: sluice logdirs erase --broker ${broker}`
}
