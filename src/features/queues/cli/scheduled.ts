/** `sluice scheduled …`: lists the records that are waiting for their delivery time, cancels them or delivers them early. */
import { type Command } from 'commander'
import { counted } from '../../../base/counted.ts'
import { scheduledCountMax } from '../core/api/scheduled.ts'
import { type ScheduledRecord } from '../client/schedules/scheduled-admin.ts'
import { withClientWarnIfStale } from '../../../app/cli/unavailable-nodes.ts'
import { withClient, withMissingAcls } from '../../../app/cli/connect.ts'
import { cancelScheduled } from '../admin/cancel-scheduled.ts'
import { checkedIds, requireAllFound } from './dlq.ts'
import { recordCells, recordJson } from '../../../app/cli/records/record-cells.ts'
import { type Client } from '../../../app/sdk/client.ts'
import { withReadableFields } from '../../../app/operations/readable-previews.ts'
import { Shell } from '../../../app/cli/shell.ts'
import { requireTopic } from '../../../app/cli/records/topic-rules.ts'
import { parseInteger } from '../../../app/operations/integers.ts'

/** The number of records scheduled for a topic, and those that are due first. */
interface PendingRecords {
  readonly count: number
  readonly records: readonly ScheduledRecord[]
}

const help = `
A scheduled record is delivered once. For repeating jobs, see: sluice schedule --help

Examples:
  echo 'call ann' | sluice produce reminders --delay 10m
  sluice scheduled list
  sluice scheduled list reminders
  sluice scheduled cancel reminders 2-1517
  sluice scheduled cancel reminders --deduplication-id cart-17
  sluice scheduled deliver reminders 2-1517`

const byDeduplicationId = [
  '--deduplication-id',
  'the IDs are deduplication IDs, which the senders chose',
] as const

export function addCommand(program: Command): void {
  const scheduled = program
    .command('scheduled')
    .description('List, cancel or deliver scheduled (delayed) records.')
    .addHelpText('after', help)
  scheduled
    .command('list [topic]')
    .description('Count the scheduled records of each topic, or list those of one topic')
    .option('--max <n>', 'maximum number of records to list', '20')
    .action(list)
  scheduled
    .command('cancel <topic> <ids...>')
    .description('Cancel scheduled records, so that they are never delivered')
    .option(...byDeduplicationId)
    .action(changeAction('cancel', 'cancelled'))
  scheduled
    .command('deliver <topic> <ids...>')
    .description('Deliver scheduled records now')
    .option(...byDeduplicationId)
    .action(changeAction('deliverNow', 'due now'))
}

async function list(
  topic: string | undefined,
  { max }: { readonly max: string },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const countMax = parseInteger(max, { what: '--max', max: scheduledCountMax })
  if (topic === undefined) {
    await printScheduledCounts(shell)
    return
  }
  const pending = await withClientWarnIfStale(shell, async (client) => {
    const found = await withMissingAcls(client, { topics: [topic] }, async () =>
      pendingRecords(client, topic, countMax),
    )
    if (found.count === 0) await requireTopic(client, topic)
    return found
  })
  if (shell.options.json)
    shell.printResult({ topic, count: pending.count, records: pending.records.map(recordJson) }, '')
  else await printPending(shell, topic, pending)
}

function changeAction(
  method: 'cancel' | 'deliverNow',
  result: string,
): (
  topic: string,
  ids: readonly string[],
  options: { readonly deduplicationId?: true },
  command: Command,
) => Promise<void> {
  return async (topic, given, options, command) => {
    const shell = Shell.of(command)
    const isChosen = options.deduplicationId === true
    const ids = isChosen ? [...new Set(given)] : checkedIds(topic, given)
    let count = 0
    await withClient(shell, async (client) =>
      withMissingAcls(client, { topics: [topic] }, async () => {
        for (const id of ids) {
          const selector = isChosen ? { topic, deduplicationId: id } : id
          const isDone = await (method === 'cancel'
            ? cancelScheduled(client, topic, selector)
            : client.admin.scheduled.deliverNow(selector, { topic }))
          if (isDone) count += 1
        }
      }),
    )
    shell.printResult({ topic, count }, `${counted(count, 'record')} ${result}.`)
    requireAllFound({ topic, ids }, count)
  }
}

async function pendingRecords(
  client: Client,
  topic: string,
  countMax: number,
): Promise<PendingRecords> {
  const { scheduled } = client.admin
  const [counts, records] = await Promise.all([
    scheduled.counts(),
    scheduled.list(topic, { countMax }),
  ])
  return {
    count: counts.find((each) => each.topic === topic)?.waitingCount ?? 0,
    records: await withReadableFields(client, records, { logicalTypes: true }),
  }
}

async function printScheduledCounts(shell: Shell): Promise<void> {
  const counts = await withClientWarnIfStale(shell, async ({ admin }) => admin.scheduled.counts())
  await shell.printTable(counts, {
    head: ['TOPIC', 'SCHEDULED', 'UNDELIVERABLE'],
    rows: counts.map((each) => [each.topic, String(each.waitingCount), String(each.deadCount)]),
  })
  shell.note('To list undeliverable records: sluice dlq list TOPIC')
}

async function printPending(
  shell: Shell,
  topic: string,
  { count, records }: PendingRecords,
): Promise<void> {
  shell.printResult({}, `${topic} has ${counted(count, 'scheduled record')}.`)
  if (records.length === 0) return
  const hasChosenIds = records.some(({ deduplicationId }) => deduplicationId !== undefined)
  await shell.printTable(records, {
    head: ['ID', 'DUE', 'PARTITION', 'KEY', 'VALUE', ...(hasChosenIds ? ['DEDUPLICATION ID'] : [])],
    rows: records.map(({ scheduleId, deliverAtMs, partition, ...record }) => [
      scheduleId,
      new Date(deliverAtMs).toISOString(),
      String(partition),
      ...recordCells(record),
      ...(hasChosenIds ? [record.deduplicationId ?? '-'] : []),
    ]),
  })
}
