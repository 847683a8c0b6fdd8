/** `sluice group …`: shows the members and lag of groups, and resets or deletes their committed offsets. */
import { type Command } from 'commander'
import { type GroupDetail, type GroupProgress } from '../../../../client/admin/group-admin.ts'
import { explainGroupDeletion } from '../../../operations/deletion.ts'
import { withClientWarnIfStale } from '../../unavailable-nodes.ts'
import { UnresponsiveBrokers, withClient } from '../../connect.ts'
import { CommandError } from '../../../operations/failure.ts'
import { Shell, type Table } from '../../shell.ts'
import { resetTargetOf } from '../../../operations/positions.ts'
import { parseInteger } from '../../../operations/integers.ts'
import { cliFeatures } from '../../../../features/cli.ts'

const help = `
Examples:
  sluice group list
  sluice group describe billing
  sluice group lag billing --json
  sluice group reset-offsets billing --topic orders --to earliest --dry-run
  sluice group reset-offsets billing --to 2026-11-23T08:00:00Z
  sluice group delete-offsets billing orders
  sluice group delete billing`

interface ResetOptions {
  readonly topic?: string
  readonly partition?: string
  readonly to?: string
  readonly shift?: string
  readonly dryRun?: boolean
}

export function addCommand(program: Command): void {
  const group = program
    .command('group')
    .description('Manage consumer groups and share groups.')
    .addHelpText('after', help)
  group.command('list').description('List all groups with their types and states').action(list)
  group
    .command('describe <group>')
    .description('Show the members, assignments and committed offsets of a group')
    .action(describe)
  group.command('lag <group>').description('Show the lag of a group by partition').action(lag)
  group
    .command('reset-offsets <group>')
    .description('Reset the committed offsets of an inactive group')
    .option('--topic <name>', 'only this topic (default: all topics with committed offsets)')
    .option('--partition <n>', 'only this partition of --topic')
    .option('--to <earliest|latest|OFFSET|TIME>', 'position to reset to')
    .option('--shift <n>', 'shift the offsets by N, which may be negative')
    .option('--dry-run', 'only show what would change')
    .action(reset)
  group
    .command('delete <group>')
    .description('Delete an inactive group and its committed offsets')
    .action(remove)
  group
    .command('delete-offsets <group> <topic>')
    .description('Delete the committed offsets of a topic that the group no longer consumes')
    .action(removeOffsets)
}

async function list(_: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const unresponsive = new UnresponsiveBrokers()
  const groups = await withClientWarnIfStale(shell, async ({ admin }) =>
    admin.groups.list(unresponsive),
  )
  await shell.printTable(
    groups.map(({ groupId: group, type, state, protocolType }) => ({
      group,
      type,
      state,
      protocolType,
    })),
    {
      head: ['GROUP', 'TYPE', 'STATE'],
      rows: groups.map(({ groupId, type, state }) => [groupId, type, state]),
    },
  )
  unresponsive.throwIfAny('groups')
}

async function describe(name: string, _: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const { group, scheduled } = await describeWithScheduled(shell, name)
  const { members, partitions, state, protocol } = group
  const json = {
    group: name,
    ...(group.type === 'share' && { type: group.type }),
    state,
    protocol,
    members: members.map(({ memberId: id, clientId, host, assignment, tasks }) => {
      return { id, clientId, host, assignment, ...(tasks && { tasks }) }
    }),
    partitions: partitions.map(progressJson),
    ...(scheduled?.length !== 0 && { scheduled: scheduled ?? null }),
  }
  await shell.printTable(json, tableOf(group))
  if (shell.options.json) return
  shell.note(`${name} is ${group.state}, with ${members.length} members.`)
  for (const { onGroupDescribed } of cliFeatures) await onGroupDescribed?.(shell, group)
  noteScheduled(shell, scheduled)
}

async function lag(name: string, _: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const { group, scheduled } = await describeWithScheduled(shell, name)
  await shell.printTable(group.partitions.map(progressJson), tableOf(group))
  if (!shell.options.json) noteScheduled(shell, scheduled)
}

/** Undefined if a share group's scheduled records cannot be counted. */
type Backlog = GroupDetail['scheduled']

async function describeWithScheduled(
  shell: Shell,
  name: string,
): Promise<{ readonly group: GroupDetail; readonly scheduled: Backlog }> {
  return withClientWarnIfStale(shell, async ({ admin }) => {
    const group = await admin.groups.describe(name)
    return { group, scheduled: group.type === 'share' ? group.scheduled : [] }
  })
}

function noteScheduled(shell: Shell, scheduled: Backlog): void {
  const omitted = 'LAG omits scheduled records, such as jobs in a long backoff'
  // @warning advice: The lag of a queue does not include scheduled records, which could not be counted.
  if (scheduled === undefined) shell.note(`${omitted}. To count them: sluice scheduled list`)
  // @warning advice: The lag of a queue does not include scheduled records, which are counted separately.
  for (const { topic, count } of scheduled ?? [])
    shell.note(`${omitted}: ${count} for ${topic}. To see them: sluice scheduled list ${topic}`)
}

function progressJson({
  topic,
  partition,
  committed,
  end,
  lag: waiting,
  memberId,
  shared,
}: GroupProgress): object {
  const member = memberId ?? null
  return { topic, partition, committed: committed ?? null, end, lag: waiting, member, ...shared }
}

/** All members of a share group share its partitions, so a row has record counts instead of a member. */
function shareTableOf(partitions: readonly GroupProgress[]): Table {
  return {
    head: ['TOPIC', 'PARTITION', 'START', 'END', 'LAG', 'IN FLIGHT', 'RELEASED', 'REJECTED'],
    rows: partitions.map(({ topic, partition, committed, end, lag: waiting, shared }) => {
      const counts = [partition, committed, end, waiting]
      const stateCounts = [shared?.inFlight, shared?.retrying, shared?.dead]
      return [topic, ...[...counts, ...stateCounts].map((count) => String(count ?? '-'))]
    }),
  }
}

function tableOf({ type, partitions, members }: GroupDetail): Table {
  if (type === 'share') return shareTableOf(partitions)
  const clientOf = new Map(members.map(({ memberId, clientId }) => [memberId, clientId]))
  return {
    head: ['TOPIC', 'PARTITION', 'COMMITTED', 'END', 'LAG', 'MEMBER', 'CLIENT'],
    rows: partitions.map(({ topic, partition, committed, end, lag: waiting, memberId }) => [
      topic,
      String(partition),
      String(committed ?? '-'),
      String(end),
      String(waiting),
      memberId ?? '-',
      clientOf.get(memberId ?? '') ?? '-',
    ]),
  }
}

async function reset(name: string, options: ResetOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const { topic, partition, dryRun = false } = options
  if (partition !== undefined && topic === undefined) {
    throw new CommandError('USAGE', '--partition needs --topic.')
  }
  const partitions =
    partition === undefined
      ? {}
      : { partitions: [parseInteger(partition, { what: '--partition' })] }
  const resets = await withClient(shell, async ({ admin }) =>
    admin.groups.resetOffsets(name, resetTargetOf(options, '--'), {
      ...(topic !== undefined && { topic }),
      ...partitions,
      dryRun,
    }),
  )
  if (resets.length === 0)
    throw new CommandError(
      'FAILED',
      `Group ${name} has no committed offsets. Specify a topic with --topic.`,
    )
  const rows = resets.map(({ from, ...one }) => ({ ...one, from: from ?? null }))
  await shell.printTable(rows, {
    head: ['TOPIC', 'PARTITION', 'FROM', 'TO'],
    rows: resets.map((one) => [
      one.topic,
      String(one.partition),
      String(one.from ?? '-'),
      String(one.to),
    ]),
  })
  if (dryRun) shell.note('Nothing was changed. Omit --dry-run to apply the changes.')
}

async function remove(name: string, _: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const { keptTopics, effects } = await withClient(shell, async (client) => {
    const explained = await explainGroupDeletion(client, name)
    await client.admin.groups.delete(name)
    return explained
  })
  shell.printResult({ group: name, deleted: true, keptTopics }, `Group ${name} deleted.`)
  // @warning requested: `group delete` lists the related topics that stay.
  for (const effect of effects) shell.note(effect)
}

async function removeOffsets(
  name: string,
  topic: string,
  _: object,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  await withClient(shell, async ({ admin }) => admin.groups.deleteOffsets(name, topic))
  shell.printResult(
    { group: name, topic, deleted: true },
    `Deleted the offsets of group ${name} for topic ${topic}.`,
  )
}
