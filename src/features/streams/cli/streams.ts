/**
 * `sluice streams …`: describes and resets Streams applications, and replays their late records. An application is a group whose members are assigned
 * tasks.
 */
import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { type Command } from 'commander'
import { type ListOptions } from '../../../client/cluster/request-all-brokers.ts'
import { SluiceError } from '../../../client/errors.ts'
import { type GroupDetail, type GroupTask } from '../../../client/admin/group-admin.ts'
import { fetchAppStatus, findAppTopics } from '../client/plan/app-status.ts'
import { replayDroppedRecords } from '../client/replay/replay-dropped.ts'
import { type Client } from '../../../app/sdk/client.ts'
import { withClientWarnIfStale } from '../../../app/cli/unavailable-nodes.ts'
import { withClient } from '../../../app/cli/connect.ts'
import { CommandError, describeFailure } from '../../../app/operations/failure.ts'
import { Shell } from '../../../app/cli/shell.ts'
import { tasksTopic } from '../../../cluster/ownership/core/names.ts'
import { resetTargetOf } from '../../../app/operations/positions.ts'
import { DeletionGuard, type GuardOptions, yesOption } from '../../../app/cli/deletion-guard.ts'
import { requireUnprotected } from '../../../app/operations/deletion.ts'
import { describeDiscards, describeWatermark } from './streams-status.ts'
import { recordSchemas } from '../../admin.ts'

const help = `
Examples:
  sluice streams describe billing
  sluice streams replay billing             # correct results with its late records
  sluice streams reset billing --dry-run    # show what would change
  sluice streams reset billing              # reprocess from the earliest offsets
  sluice streams reset billing --to 2026-11-23T08:00:00Z --state-dir ./state`

interface ResetOptions extends GuardOptions {
  readonly to: string
  readonly stateDir?: string
  readonly dryRun?: boolean
}

export function addCommand(program: Command): void {
  const streams = program
    .command('streams')
    .description('Describe, reset or replay stream-processing applications.')
    .addHelpText('after', help)
  streams
    .command('describe <application-id>')
    .description(
      'Show the instances, tasks, lag, watermarks and discarded records of an application',
    )
    .action(describe)
  streams
    .command('replay <application-id>')
    .description('Make a running application apply its late records, and correct its results')
    .action(replay)
  streams
    .command('reset <application-id>')
    .description('Delete the internal topics of an application and reset its input offsets')
    .option(
      '--to <earliest|latest|OFFSET|TIME>',
      'position to reset the input topics to',
      'earliest',
    )
    .option('--state-dir <dir>', 'also delete its local state stores in this directory')
    .option('--dry-run', 'only show what would change')
    .option(...yesOption)
    .action(reset)
}

interface Application {
  readonly group: GroupDetail
  /** Its internal topics: repartition topics, changelog topics and the tasks topic. */
  readonly topics: readonly string[]
}

async function find(client: Client, id: string, options: ListOptions = {}): Promise<Application> {
  const { admin } = client
  const topics = await findAppTopics(client, id, options)
  try {
    const group = await admin.groups.describe(id)
    if (topics.length > 0 || group.members.length === 0) return { group, topics }
  } catch (cause) {
    if (describeFailure(cause).code !== 'GROUP_ID_NOT_FOUND') throw cause
    const group = {
      group: id,
      type: 'consumer',
      state: 'Dead',
      protocol: '',
      members: [],
      partitions: [],
    } as const
    if (topics.length > 0) return { group, topics }
    const message = `Application ${id} does not exist. To list the applications that have run: sluice group list`
    throw new SluiceError('GROUP_ID_NOT_FOUND', message)
  }
  const message = `Group ${id} is a consumer group, not a stream-processing application. To inspect it: sluice group describe ${id}`
  throw new SluiceError('INCONSISTENT_GROUP_PROTOCOL', message)
}

async function describe(id: string, _: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const { group, topics, status } = await withClientWarnIfStale(shell, async (client) => ({
    ...(await find(client, id, { onUnresponsiveBroker: () => undefined })),
    status: await fetchAppStatus(client.connection(), id, shell.options.timeoutMs),
  }))
  const activeTaskIds = activeTaskIdsOf(group)
  const members = group.members.map(({ memberId, clientId, host, tasks: all = [] }) => {
    const named = (role: GroupTask['role']): readonly string[] =>
      all.filter((one) => one.role === role).map(({ task }) => task)
    const taskIds = named('active')
    const standbyTaskIds = [...named('standby'), ...named('warmup')]
    const tasks = taskIds.map((task) => activeTaskIds.indexOf(task))
    return { id: memberId, clientId, host, tasks, taskIds, standbyTaskIds }
  })
  const partitions = group.partitions
    .filter(({ topic }) => topic !== tasksTopic(id))
    .map(({ topic, partition, committed = null, end, lag }) => {
      return { topic, partition, committed, end, lag, isOwn: topics.includes(topic) }
    })
  await shell.printTable(
    { applicationId: id, state: group.state, members, partitions, topics, ...status },
    {
      head: ['TOPIC', 'PARTITION', 'COMMITTED', 'END', 'LAG'],
      rows: partitions.map((one) => [
        one.topic,
        ...[one.partition, one.committed ?? '-', one.end, one.lag].map(String),
      ]),
    },
  )
  if (shell.options.json) return
  const lag = partitions.reduce((sum, one) => sum + one.lag, 0)
  shell.note(`${id} is ${group.state}, with a lag of ${lag} records.`)
  for (const { clientId, host, tasks, taskIds, standbyTaskIds } of members) {
    const which = taskIds.length === 0 ? '' : `: ${taskIds.join(', ')}`
    const standbyText =
      standbyTaskIds.length === 0 ? '' : `, and standby replicas of ${standbyTaskIds.join(', ')}`
    shell.note(`  ${clientId} at ${host} runs ${tasks.length} tasks${which}${standbyText}`)
  }
  if (status.watermarks.length > 0) shell.note('Watermarks:')
  for (const watermark of status.watermarks) shell.note(`  ${describeWatermark(watermark)}`)
  // @warning none: A heading.
  if (status.operators.length > 0) shell.note('Discarded records:')
  // @warning none: Shows the counts of the event `streams-records-dropped`.
  for (const counts of status.operators) shell.note(`  ${describeDiscards(counts)}`)
  shell.note(`Internal topics: ${topics.length === 0 ? 'none' : topics.join(', ')}.`)
}

/** The active task IDs in the application's order: by partition, then by subtopology. */
function activeTaskIdsOf({ members }: GroupDetail): readonly string[] {
  const tasks = members.flatMap(({ tasks: own = [] }) =>
    own.filter(({ role }) => role === 'active'),
  )
  const numbers = tasks.map(({ task }) => task.split('_').map(Number))
  numbers.sort(([part = 0, partition = 0], [otherPart = 0, otherPartition = 0]) =>
    partition === otherPartition ? part - otherPart : partition - otherPartition,
  )
  return numbers.map((task) => task.join('_'))
}

async function replay(id: string, _: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const { replayedCount, rejected } = await withClient(shell, async (client) => {
    await find(client, id)
    return replayDroppedRecords(client, id)
  })
  const rows = rejected.map(({ operator, reason, count, message }) => [
    operator,
    reason,
    String(count),
    message,
  ])
  await shell.printTable(
    { applicationId: id, replayedCount, rejected },
    { head: ['OPERATOR', 'REASON', 'REJECTED', 'EXPLANATION'], rows },
  )
  const rejectedCount = rejected.reduce((sum, { count }) => sum + count, 0)
  if (!shell.options.json) shell.note(`Replayed: ${replayedCount}. Rejected: ${rejectedCount}.`)
}

async function reset(id: string, options: ResetOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const { stateDir, dryRun = false } = options
  const target = resetTargetOf(options, '--')
  const directory = stateDir === undefined ? undefined : join(stateDir, id)
  const hasDirectory = directory !== undefined && (await isStateDirectory(directory))
  const { topics, offsets, subjects } = await withClient(shell, async (client) => {
    const found = await find(client, id)
    requireStopped(id, found.group)
    const read = new Set(found.group.partitions.map(({ topic }) => topic))
    const inputs = [...read].filter((topic) => !found.topics.includes(topic))
    // Reset offsets with a surviving changelog would count every record twice.
    for (const topic of found.topics) await requireUnprotected(client, topic)
    const deleted = dryRun ? [] : found.topics
    const guard = new DeletionGuard(shell, options)
    const resets = await guard.run(
      () =>
        deleted.length === 0 ? [] : [`This deletes the state of ${id}: ${deleted.join(', ')}.`],
      async () => {
        if (guard.asks) requireStopped(id, await client.admin.groups.describe(id))
        const moved = await Promise.all(
          inputs.map(async (topic) =>
            client.admin.groups.resetOffsets(id, target, { topic, dryRun }),
          ),
        )
        for (const topic of deleted) await client.admin.deleteTopic(topic)
        return moved
      },
    )
    const subjects = await resetSubjects(client, found.topics, dryRun)
    return { topics: found.topics, offsets: resets.flat(), subjects }
  })
  if (hasDirectory && !dryRun) await rm(directory, { recursive: true })
  const rows = [
    ...offsets.map(({ topic, partition, from, to }) => [
      `${topic}-${partition}`,
      `reset to offset ${to} from ${from ?? 'the beginning'}`,
    ]),
    ...topics.map((topic) => [topic, 'delete']),
    ...subjects.map((subject) => [`subject ${subject}`, 'delete']),
    ...(hasDirectory ? [[directory, 'delete']] : []),
  ]
  const deletedDirectory = hasDirectory ? directory : null
  const json = {
    applicationId: id,
    dryRun,
    offsets,
    deletedTopics: topics,
    ...(subjects.length > 0 && { deletedSubjects: subjects }),
    deletedDirectory,
  }
  await shell.printTable(json, { head: ['RESOURCE', 'ACTION'], rows })
  if (dryRun) shell.note('Nothing was changed. Omit --dry-run to apply the changes.')
  else
    shell.note(
      'Output topics are unchanged, so the application will write its results to them again.',
    )
}

/**
 * Soft-deletes the subjects of the internal topics. A changed application's schemas would otherwise be checked against
 * them.
 */
async function resetSubjects(
  client: Client,
  topics: readonly string[],
  dryRun: boolean,
): Promise<readonly string[]> {
  return (await recordSchemas?.deleteSubjects(client, topics, dryRun)) ?? []
}

function requireStopped(id: string, { members }: GroupDetail): void {
  const [first] = members
  if (first === undefined) return
  const more = members.length === 1 ? '' : ` and ${members.length - 1} more`
  const message = `Application ${id} is running in ${first.clientId} at ${first.host}${more}: stop it first.`
  throw new SluiceError('NON_EMPTY_GROUP', message)
}

/**
 * Returns true for a state directory and false if it does not exist. Throws if it contains anything else, which must
 * not be deleted.
 */
async function isStateDirectory(directory: string): Promise<boolean> {
  const names = await readdir(directory).catch((cause: unknown) => {
    if (describeFailure(cause).code === 'ENOENT' || String(cause).includes('ENOENT'))
      return undefined
    throw cause
  })
  const unexpected = names?.find((name) => !/^(\d+_\d+|owner)$/.test(name))
  if (unexpected === undefined) return names !== undefined
  const message = `${directory} contains ${unexpected}, which is not a state store. Check that --state-dir is the application's state directory.`
  throw new CommandError('USAGE', message)
}
