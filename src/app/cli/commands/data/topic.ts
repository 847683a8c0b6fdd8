/** `sluice topic …`: creates, lists, describes, alters and deletes topics, and deletes records. */
import { type Command } from 'commander'
import { type PartitionDetail, type TopicDetail } from '../../../../client/admin/admin-types.ts'
import { deleteLostRecords } from '../../../../client/admin/delete-records.ts'
import { deadlineOf } from '../../../../client/cluster/deadline.ts'
import { mapBounded } from '../../../../runtime/semaphore.ts'
import { parseKeyValue } from '../../../config/read-config.ts'
import { awaitStandbys } from '../../../doctor/gather-stop.ts'
import { adviseLeaderless } from '../../../doctor/leaderless-advice.ts'
import { explainTopicDeletion, requireUnprotected } from '../../../operations/deletion.ts'
import {
  gatherBrokerHealth,
  noteOfflineReplicas,
  withClientWarnIfStale,
  noteBlockingBrokers,
} from '../../unavailable-nodes.ts'
import { withClient } from '../../connect.ts'
import { CommandError } from '../../../operations/failure.ts'
import { printConfigWarnings } from '../../config-warnings.ts'
import { offsetsOf, partitionsOf, warnIfTimestamp } from '../../records/offsets.ts'
import { collect, Shell } from '../../shell.ts'
import { parseInteger } from '../../../operations/integers.ts'
import { parsePosition } from '../../../operations/positions.ts'
import { DeletionGuard, type GuardOptions, yesOption } from '../../deletion-guard.ts'
import { RecordCounter } from '../../../operations/record-loss.ts'
import { counted } from '../../../../base/counted.ts'
import { cliFeatures } from '../../../../features/cli.ts'
import { type Client } from '../../../sdk/client.ts'
import { planFactor } from '../cluster/reassign-plan.ts'
import { startPlannedReassignments, waitForReassignments } from '../cluster/reassign.ts'

/** Maximum number of topics that are described concurrently. */
const concurrencyMax = 16

/** A deletion does not wait longer for the number of its records. */
const countingMsMax = 3000

/** A demoted replica is in sync if it reaches its leader's end offset within this time. */
const standbyMsMax = 2000

const lostDeletionTimeoutMs = 30_000

interface CreateOptions {
  readonly partitions?: string
  readonly replicationFactor?: string
  readonly config?: readonly string[]
  readonly ifNotExists?: boolean
}

const internalHelp = 'include internal topics'

const help = `
Examples:
  sluice topic create orders --partitions 6 --replication-factor 3 --config segment.bytes=1048576
  sluice topic list
  sluice topic describe orders --json
  sluice topic alter orders --partitions 12
  sluice topic alter orders --replication-factor 3
  sluice topic delete orders
  sluice topic delete-records orders --before 2026-11-23T08:00:00Z
  sluice topic delete-records orders --partition 0 --before 1000`

export function addCommand(program: Command): void {
  const topic = program
    .command('topic')
    .description('Create, list, describe, alter or delete topics.')
    .addHelpText('after', help)
  topic
    .command('create <name>')
    .description('Create a topic')
    .option('--partitions <n>', 'number of partitions (default: num.partitions)')
    .option(
      '--replication-factor <n>',
      'replication factor (default: 3, or the number of brokers if fewer)',
    )
    .option('--config <key=value>', 'topic setting (repeatable)', collect)
    .option('--if-not-exists', 'succeed if the topic already exists')
    .action(create)
  topic
    .command('list')
    .description('List topic names')
    .option('--internal', internalHelp)
    .action(listTopics)
  topic
    .command('describe [name]')
    .description(
      'Show the partitions, leaders, replicas and configuration overrides of one topic or of all topics',
    )
    .option('--internal', internalHelp)
    .option('--unavailable', 'only partitions without a leader')
    .option('--under-replicated', 'only partitions with out-of-sync replicas')
    .action(describe)
  topic
    .command('alter <name>')
    .description('Add partitions, or change the replication factor or settings')
    .option('--partitions <n>', 'new total number of partitions')
    .option('--replication-factor <n>', 'new number of replicas; waits until they are in sync')
    .option('--force', 'add partitions although keys then miss their records, state or jobs')
    .option('--config <key=value>', 'topic setting (repeatable)', collect)
    .option(...yesOption)
    .action(alter)
  topic
    .command('delete <name>')
    .description('Delete a topic and its records')
    .option(...yesOption)
    .action(remove)
  topic
    .command('delete-records <name>')
    .description('Delete records from the start of partitions')
    .option('--partition <n>', 'only this partition')
    .option(
      '--before <OFFSET|end|-N|TIME>',
      'delete the records before an offset, the end, the last N of each partition, or a time (default: UTC)',
    )
    .option('--lost', 'on a compacted topic, delete only the corrupt records that no replica has')
    .option(...yesOption)
    .action(removeRecords)
}

async function create(name: string, options: CreateOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const { partitions, replicationFactor } = options
  const config = Object.fromEntries((options.config ?? []).map(parseKeyValue))
  const result = await withClient(shell, async (client) => {
    const created = await client.admin.createTopic(name, {
      ...(partitions !== undefined && { partitions: count(partitions, '--partitions') }),
      ...(replicationFactor !== undefined && {
        replicationFactor: count(replicationFactor, '--replication-factor'),
      }),
      config,
      ifNotExists: options.ifNotExists === true,
    })
    if (!created.isNew) return created
    printConfigWarnings(shell, 'topic', config)
    await noteOfflineReplicas(shell, client, name)
    return created
  })
  shell.printResult(
    { name, id: result.id ?? null, created: result.isNew },
    result.isNew ? `Topic ${name} created.` : `Topic ${name} already exists.`,
  )
}

/** Only parses the number. The cluster validates the range and explains why it rejects 0 or a billion. */
function count(text: string, what: string): number {
  return parseInteger(text, { what, max: 0x7fffffff })
}

async function listTopics(
  { internal = false }: { readonly internal?: boolean },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const topics = await withClientWarnIfStale(shell, async ({ admin }) =>
    admin.listTopics({ internal }),
  )
  shell.printResult(
    topics.map(({ name, id, partitionCount, replicationFactor }) => ({
      name,
      id,
      partitions: partitionCount,
      replicationFactor,
    })),
    topics.map(({ name }) => name).join('\n'),
  )
}

interface DescribeOptions {
  readonly internal?: boolean
  readonly unavailable?: boolean
  readonly underReplicated?: boolean
}

async function describe(
  name: string | undefined,
  options: DescribeOptions,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const { described, brokers } = await withClientWarnIfStale(shell, async (client) => {
    const { admin } = client
    const { internal = false } = options
    const names =
      name === undefined ? (await admin.listTopics({ internal })).map((one) => one.name) : [name]
    const standbys =
      options.underReplicated === true
        ? await awaitStandbys(client, await admin.describeCluster({ topics: 'all' }), standbyMsMax)
        : undefined
    // Each description requests the metadata of all topics that are being described concurrently. Without a limit, the
    // cost would be quadratic in the number of topics.
    const topics = await mapBounded(concurrencyMax, names, async (one) =>
      topicJson(await admin.describeTopic(one), options, standbys),
    )
    const allHaveLeaders = topics.every(({ partitions }) =>
      partitions.every(({ leader }) => leader !== null),
    )
    return {
      described: topics,
      brokers: allHaveLeaders ? undefined : await gatherBrokerHealth(client),
    }
  })
  await shell.printTable(name === undefined ? described : described[0], {
    head: ['TOPIC', 'PARTITION', 'LEADER', 'EPOCH', 'REPLICAS', 'ISR', 'ELR', 'HIGH-WATERMARK'],
    rows: described.flatMap((topic) =>
      topic.partitions.map((one) => [
        topic.name,
        String(one.partition),
        String(one.leader ?? 'none'),
        String(one.leaderEpoch),
        one.replicas.join(','),
        one.isr.join(','),
        one.elr.join(','),
        String(one.highWatermark ?? '?'),
      ]),
    ),
  })
  if (options.unavailable !== true && options.underReplicated !== true)
    await printOverrides(shell, described)
  if (brokers === undefined) return
  for (const topic of described) {
    const leaderless = topic.partitions.filter(({ leader }) => leader === null)
    if (leaderless.length === 0) continue
    const names = `${topic.name}-${leaderless.map(({ partition }) => partition).join(',')}`
    shell.note(`${names} has no leader. ${adviseLeaderless(leaderless, brokers, topic.name)}`)
  }
}

/** Prints a second table. JSON output already has the overrides as `config`, which is empty without `describe-configs`. */
async function printOverrides(shell: Shell, topics: readonly PrintedTopic[]): Promise<void> {
  const rows = topics.flatMap(({ name, config }) =>
    Object.entries(config).map(([key, value]) => [name, key, value]),
  )
  if (shell.options.json || rows.length === 0) return
  process.stdout.write('\n')
  await shell.printTable(undefined, { head: ['TOPIC', 'CONFIG', 'VALUE'], rows })
}

interface PrintedTopic extends Omit<TopicDetail, 'partitions'> {
  readonly partitions: readonly (Omit<PartitionDetail, 'leader' | 'highWatermark'> & {
    readonly leader: number | null
    readonly highWatermark: number | null
  })[]
}

/** `standbys` has the demoted replicas that are in sync outside the ISR, by the name of the partition. */
function topicJson(
  topic: TopicDetail,
  options: DescribeOptions,
  standbys?: ReadonlyMap<string, readonly number[]>,
): PrintedTopic {
  const isInSync = ({ partition, replicas, isr }: PartitionDetail): boolean => {
    const caughtUp = standbys?.get(`${topic.name}-${partition}`) ?? []
    return replicas.every((id) => isr.includes(id) || caughtUp.includes(id))
  }
  const kept = topic.partitions.filter(
    (one) =>
      (options.unavailable !== true || one.leader === undefined) &&
      (options.underReplicated !== true || !isInSync(one)),
  )
  const partitions = kept.map((one) => ({
    ...one,
    leader: one.leader ?? null,
    highWatermark: one.highWatermark ?? null,
  }))
  return { ...topic, partitions }
}

async function alter(
  name: string,
  options: GuardOptions & Omit<CreateOptions, 'ifNotExists'> & { readonly force?: boolean },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const { partitions, replicationFactor, config = [], force } = options
  if ((partitions ?? replicationFactor) === undefined && config.length === 0)
    throw new CommandError(
      'USAGE',
      'Specify what to change: --partitions N, --replication-factor N or --config key=value.',
    )
  const settings = Object.fromEntries(config.map(parseKeyValue))
  const partitionCount = partitions === undefined ? undefined : count(partitions, '--partitions')
  const factor =
    replicationFactor === undefined
      ? undefined
      : parseInteger(replicationFactor, { what: '--replication-factor', min: 1, max: 0x7fff })
  await withClient(shell, async (client) => {
    const { admin } = client
    // Partitions are added last, because that could not be undone if a setting were rejected.
    if (config.length > 0)
      await new DeletionGuard(shell, options).alterConfig(client, { type: 'topic', name }, settings)
    printConfigWarnings(shell, 'topic', settings)
    if (factor !== undefined) await changeReplicationFactor(shell, client, { topic: name, factor })
    if (partitionCount === undefined) return
    await admin.createPartitions(name, partitionCount, { force })
    for (const { onPartitionsAdded } of cliFeatures) await onPartitionsAdded?.(shell, client, name)
    await noteOfflineReplicas(shell, client, name)
  })
  shell.printResult({ name, altered: true }, `Topic ${name} altered.`)
}

async function remove(name: string, options: GuardOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const guard = new DeletionGuard(shell, options)
  const { dependents, effects } = await withClient(shell, async (client) => {
    // The ID spares a topic that is recreated during the prompt.
    const shown = guard.asks ? { id: (await client.admin.describeTopic(name)).id } : {}
    if (guard.asks) await requireUnprotected(client, name)
    const explained = await explainTopicDeletion(client, name)
    await guard.run(
      async () => {
        const recordCount = await new RecordCounter(client, countingMsMax).count(name)
        const records = recordCount === undefined ? 'records' : counted(recordCount, 'record')
        return [`This deletes topic ${name} and its ${records}.`, ...explained.effects]
      },
      async () => client.admin.deleteTopic(name, shown),
    )
    return explained
  })
  shell.printResult({ name, deleted: true, dependents }, `Topic ${name} deleted.`)
  // @warning requested: `topic delete` lists the related state that the confirmed deletion affected.
  if (!guard.asks) for (const effect of effects) shell.note(effect)
}

async function removeRecords(
  name: string,
  options: GuardOptions & { partition?: string; before?: string; lost?: boolean },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  if (options.lost === true) {
    if (options.before !== undefined)
      throw new CommandError('USAGE', 'Specify either --before or --lost.')
    return removeLostRecords(shell, name, options)
  }
  if (options.before === undefined)
    throw new CommandError('USAGE', 'Specify what to delete: --before OFFSET, end or a time.')
  const position = parsePosition(options.before, '--before')
  warnIfTimestamp(shell, position, '--before')
  if (typeof position === 'object' && 'timestampMs' in position && !shell.options.json)
    shell.note(`Deleting records before ${new Date(position.timestampMs).toISOString()}.`)
  const deleted = await withClient(shell, async (client) => {
    const bounds = await offsetsOf(client, name, { position })
    const partitions = partitionsOf(options.partition, { topic: name, count: bounds.size })
    const deletions = partitions.map((partition) => ({
      partition,
      before: bounds.get(partition) ?? 0,
    }))
    const describeLoss = async (): Promise<readonly string[]> => {
      const starts = await offsetsOf(client, name, { position: 'earliest' })
      const recordCount = deletions.reduce(
        (sum, { partition, before }) => sum + Math.max(0, before - (starts.get(partition) ?? 0)),
        0,
      )
      return recordCount === 0
        ? []
        : [`This deletes up to ${counted(recordCount, 'record')} of topic ${name}.`]
    }
    const result = await new DeletionGuard(shell, options).run(describeLoss, async () =>
      client.admin.deleteRecords(name, deletions),
    )
    for (const { onRecordsDeleted } of cliFeatures) await onRecordsDeleted?.(shell, client, name)
    return result
  })
  await shell.printTable(
    { name, partitions: deleted },
    {
      head: ['TOPIC', 'PARTITION', 'LOW-WATERMARK'],
      rows: deleted.map((one) => [name, String(one.partition), String(one.lowWatermark)]),
    },
  )
}

async function removeLostRecords(
  shell: Shell,
  name: string,
  options: GuardOptions & { partition?: string },
): Promise<void> {
  const deleted = await withClient(shell, async (client) => {
    const { length } = (await client.admin.describeTopic(name)).partitions
    const partitions = partitionsOf(options.partition, { topic: name, count: length })
    const cluster = client.connection()
    const loss = `This deletes the corrupt records of topic ${name}. Their keys may return to older values.`
    return new DeletionGuard(shell, options).run(
      () => [loss],
      async () => {
        const deadline = deadlineOf(cluster.ports.clock, {}, lostDeletionTimeoutMs)
        return deleteLostRecords(cluster, name, partitions, deadline)
      },
    )
  })
  const names = options.partition === undefined ? name : `${name}-${options.partition}`
  shell.printResult({ name, partitions: deleted }, `${names} has no known lost records left.`)
}

// `sluice topic alter --replication-factor`: reassigns each partition of a topic to more or fewer replicas.

/** Resolves once every partition has that many replicas. An interrupted change continues in the background. */
export async function changeReplicationFactor(
  shell: Shell,
  client: Client,
  { topic, factor }: { readonly topic: string; readonly factor: number },
): Promise<void> {
  const cluster = await client.admin.describeCluster({ topics: 'all' })
  const moves = planFactor(cluster, topic, factor)
  const [rejected] = await startPlannedReassignments(client, moves)
  if (rejected !== undefined) throw new CommandError('FAILED', rejected.message)
  noteBlockingBrokers(shell, cluster, moves)
  const partitions = cluster.topics.find(({ name }) => name === topic)?.partitions ?? []
  await waitForReassignments(
    shell,
    client,
    partitions.map(({ partition }) => ({ topic, partition })),
  )
}
