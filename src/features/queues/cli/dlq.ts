/** `sluice dlq …`: lists dead-letter records by reason, retries them or deletes them. */
import { type Command } from 'commander'
import { formatTimestamp } from '../../../base/timestamp.ts'
import { counted } from '../../../base/counted.ts'
import { scheduledCountMax } from '../core/api/scheduled.ts'
import { commandLine } from '../../../base/command-line.ts'
import { type Admin } from '../../../client/admin/admin.ts'
import {
  type DeadLetterSelector,
  type DeadLetterList,
} from '../client/admin/dead-letters/dead-letter-admin.ts'
import { undeletableAdvice } from '../client/admin/dead-letters/dead-flow-jobs.ts'
import { withClientWarnIfStale } from '../../../app/cli/unavailable-nodes.ts'
import { confirm } from '../../../app/cli/confirm.ts'
import { withMissingAcls, withClient } from '../../../app/cli/connect.ts'
import { CommandError } from '../../../app/operations/failure.ts'
import { recordCells, recordJson, textCell } from '../../../app/cli/records/record-cells.ts'
import { type Client } from '../../../app/sdk/client.ts'
import { withReadableFields } from '../../../app/operations/readable-previews.ts'
import { Shell } from '../../../app/cli/shell.ts'
import { requireTopic } from '../../../app/cli/records/topic-rules.ts'
import { parseInteger } from '../../../app/operations/integers.ts'
import { isJobId } from '../../../protocol/core/record/job-id-header.ts'

interface SelectionOptions {
  readonly reason?: string
  readonly exactReason?: string
  readonly group?: string
  readonly all?: boolean
  readonly allGroups?: boolean
  readonly yes?: boolean
}

/** The records that a command changes. */
interface Selection {
  readonly topic: string
  readonly ids: readonly string[] | undefined
  readonly reason: string | undefined
  readonly exactReason?: string | undefined
  readonly group?: string | undefined
}

const help = `
TOPIC is the dead-letter topic of a consumer or queue, or the target topic of scheduled records that could not be delivered.
The dead jobs of a queue's flows count as records of QUEUE.dead. Deleting one cancels it, unless it has unfinished descendants.

Examples:
  sluice dlq list jobs.dead
  sluice dlq retry jobs.dead --reason 'timed out'
  sluice dlq delete jobs.dead 0@17`

export function addCommand(program: Command): void {
  const dlq = program
    .command('dlq')
    .description('List, retry or delete dead-letter records.')
    .addHelpText('after', help)
  dlq
    .command('list <topic>')
    .description('Count the dead-letter records of a topic by reason, and list the oldest')
    .option('--reason <text>', 'only records whose reason contains this text')
    .option('--exact-reason <text>', 'only records with exactly this reason')
    .option('--group <group>', 'only records on which this group has failed')
    .option('--max <n>', 'maximum number of rows in each table', '20')
    .action(list)
  withSelection(dlq.command('retry <topic> [ids...]'))
    .description('Send dead-letter records back to the groups that failed on them')
    .option('--all-groups', 'retry even if groups that did not fail receive the records again')
    .action(retry)
  withSelection(dlq.command('delete <topic> [ids...]'))
    .description('Delete dead-letter records')
    .option('--yes', 'do not ask for confirmation')
    .action(remove)
}

function withSelection(command: Command): Command {
  return command
    .option('--reason <text>', 'select the dead-letter records whose reason contains this text')
    .option('--exact-reason <text>', 'select the dead-letter records with exactly this reason')
    .option('--all', 'select all dead-letter records')
    .option('--group <group>', 'limit the selection to the records on which this group has failed')
}

async function list(
  topic: string,
  { reason, exactReason, group, max }: SelectionOptions & { readonly max: string },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const countMax = parseInteger(max, { what: '--max', max: scheduledCountMax })
  const dead = await withClientWarnIfStale(shell, async (client) => {
    const found = await withMissingAcls(client, { topics: [topic] }, async () =>
      readableDeadLetters(client, topic, { reason, exactReason, group, countMax }),
    )
    if (found.count === 0) await requireTopic(client, topic)
    return found
  })
  if (shell.options.json)
    shell.printResult({ topic, ...dead, records: dead.records.map(recordJson) }, '')
  else await printDeadLetters(shell, { topic, reason, exactReason, group, countMax }, dead)
}

/** Lists dead-letter records, and decodes those that have a schema. */
async function readableDeadLetters(
  client: Client,
  topic: string,
  choice: DeadLetterSelector,
): Promise<DeadLetterList> {
  const dead = await client.admin.deadLetters.list(topic, choice)
  const records = await withReadableFields(client, dead.records, { logicalTypes: true })
  return { ...dead, records }
}

async function printDeadLetters(
  shell: Shell,
  {
    topic,
    reason,
    exactReason,
    group,
    countMax,
  }: Omit<Selection, 'ids'> & { readonly countMax: number },
  { count, reasons, records }: DeadLetterList,
): Promise<void> {
  shell.printResult({}, `${topic} has ${counted(count, 'dead-letter record')}.`)
  if (records.length === 0) return
  await shell.printTable(reasons, {
    head: ['COUNT', 'REASON'],
    rows: reasons.slice(0, countMax).map((each) => [String(each.count), each.reason]),
  })
  shell.printResult({}, ' ')
  await shell.printTable(records, {
    head: ['ID', 'TIME', 'TOPIC', 'GROUP', 'KEY', 'VALUE', 'REASON'],
    rows: records.map((record) => [
      record.jobId ?? record.id,
      formatTimestamp(Math.max(0, record.atMs)),
      record.topic,
      record.group ?? '-',
      ...recordCells(record),
      textCell(record.reason),
    ]),
  })
  const retrying = commandLine('dlq retry', [topic], {
    reason,
    'exact-reason': exactReason,
    group,
    all: (reason ?? exactReason) === undefined,
  })
  shell.note(`To retry them: ${retrying}`)
}

async function retry(
  topic: string,
  givenIds: readonly string[],
  options: SelectionOptions,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const selection = selectionOf(topic, givenIds, options)
  const { count, incompleteCount } = await withTopicAdmin(shell, topic, async (admin) => {
    const { ids, reason, exactReason, group } = selection
    return admin.deadLetters.retry(topic, {
      ids,
      reason,
      exactReason,
      group,
      allGroups: options.allGroups,
    })
  })
  shell.printResult({ topic, count, incompleteCount }, `${counted(count, 'record')} sent again.`)
  if (incompleteCount > 0) {
    const message = `Could not retry ${counted(incompleteCount, 'dead-letter record')}: ${topic} has only the topic, partition and offset of the original, in the headers. The original was too large and cannot be read from its topic, or its share group does not set errors.deadletterqueue.copy.record.enable.`
    throw new CommandError('FAILED', message)
  }
  requireAllFound(selection, count)
}

async function remove(
  topic: string,
  givenIds: readonly string[],
  options: SelectionOptions,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const selection = selectionOf(topic, givenIds, options)
  const { count, keptCount } = await withTopicAdmin(shell, topic, async (admin) => {
    const { ids, reason, exactReason, group } = selection
    const isConfirmed = ids !== undefined || options.yes === true
    const snapshot = isConfirmed ? undefined : await confirmDeletion(admin, selection)
    const deleted = await admin.deadLetters.delete(topic, {
      ids,
      reason,
      exactReason,
      group,
      snapshot,
    })
    const isShort = deleted < (ids?.length ?? 0)
    const left = isShort
      ? await admin.deadLetters.list(topic, { ids, group, countMax: 0 })
      : undefined
    return { count: deleted, keptCount: left?.undeletableCount ?? 0 }
  })
  shell.printResult({ topic, count }, `${counted(count, 'record')} deleted.`)
  if (keptCount > 0)
    throw new CommandError(
      'FAILED',
      `${counted(keptCount, 'job')} not deleted. ${undeletableAdvice}`,
    )
  requireAllFound(selection, count)
}

/** Like `withClient`; an authorization error names the ACLs that `topic` needs. */
export async function withTopicAdmin<T>(
  shell: Shell,
  topic: string,
  work: (admin: Admin) => Promise<T>,
): Promise<T> {
  return withClient(shell, async (client) =>
    withMissingAcls(client, { topics: [topic] }, async () => work(client.admin)),
  )
}

function selectionOf(
  topic: string,
  ids: readonly string[],
  { reason, exactReason, group, all }: SelectionOptions,
): Selection {
  const selectors = [
    ids.length > 0,
    reason !== undefined,
    exactReason !== undefined,
    all === true,
  ].filter(Boolean)
  if (selectors.length !== 1 || reason === '') {
    const message =
      'Select the records in exactly one way: by IDs, --reason TEXT, --exact-reason TEXT or --all.'
    throw new CommandError('USAGE', message)
  }
  return {
    topic,
    ids: ids.length > 0 ? checkedIds(topic, ids) : undefined,
    reason,
    exactReason,
    group,
  }
}

/** The IDs without duplicates. Throws for a malformed ID. */
export function checkedIds(topic: string, ids: readonly string[]): readonly string[] {
  const malformed = ids.find((id) => !/^\d+[-@]\d+$/.test(id) && !isJobId(id))
  if (malformed === undefined) return [...new Set(ids)]
  const message = `'${malformed}' is not a record ID such as 2-1517 or 0@17. To list the IDs of dead letters: sluice dlq list ${topic}\nTo list those of scheduled records: sluice scheduled list ${topic}`
  throw new CommandError('USAGE', message)
}

export function requireAllFound(
  { topic, ids = [] }: Omit<Selection, 'reason'>,
  count: number,
): void {
  if (count >= ids.length) return
  const message = `${ids.length - count} of ${counted(ids.length, 'ID')} not found: already delivered or deleted, or not a record of ${topic}.`
  throw new CommandError('FAILED', message)
}

/**
 * Prompts with the number of matching records, and returns their snapshot so that later records are not deleted without
 * confirmation.
 */
async function confirmDeletion(
  admin: Admin,
  { topic, reason, exactReason, group }: Selection,
): Promise<string> {
  const {
    count,
    undeletableCount = 0,
    snapshot,
  } = await admin.deadLetters.list(topic, {
    reason,
    exactReason,
    group,
    countMax: 0,
  })
  if (count === 0) return snapshot
  // The deletion must not run unconfirmed, because the descendants may finish before it.
  if (count === undeletableCount)
    throw new CommandError('FAILED', `Nothing was deleted. ${undeletableAdvice}`)
  const what = `${counted(count - undeletableCount, 'dead-letter record')} of ${topic}`
  const isConfirmed = await confirm(`Delete ${what}?`)
  if (isConfirmed === undefined) throw new CommandError('USAGE', `This deletes ${what}: add --yes.`)
  if (!isConfirmed) throw new CommandError('FAILED', 'Nothing was deleted.')
  return snapshot
}
