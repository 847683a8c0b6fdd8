/** `sluice queue …`: controls a job queue, and keeps the older commands that combine `sluice scheduled` and `sluice dlq`. */
import { type Command } from 'commander'
import { scheduledCountMax } from '../../../../core/api/scheduled.ts'
import { withClientWarnIfStale } from '../../unavailable-nodes.ts'
import { withMissingAcls } from '../../connect.ts'
import {
  addDeleteCommand,
  addRetryCommand,
  type ChangeOthers,
  deadLettersJson,
  printDeadLetters,
  readableDeadLetters,
} from './dlq.ts'
import { CommandError } from '../../../operations/failure.ts'
import { recordJson } from '../../records/record-cells.ts'
import { pendingRecords, printPending, printScheduledCounts } from './scheduled.ts'
import { addLimitCommands } from './queue-limits.ts'
import { addPurgeCommand } from './queue-purge.ts'
import { Shell } from '../../shell.ts'
import { requireTopic } from '../../records/topic-rules.ts'
import { parseInteger } from '../../../operations/integers.ts'
import { printAvailableCounts } from './job-counts.ts'

const help = `
Job queues are share groups: inspect them with sluice job, and read from them with sluice consume --share.
list, retry and delete are older names: prefer sluice scheduled and sluice dlq. Their --all selects only
dead-letter records.

Examples:
  sluice queue pause resize
  sluice queue purge jobs --group resize
  sluice queue list reminders
  sluice queue retry jobs.dead --reason 'timed out'
  sluice queue delete reminders 2-1517`

export function addCommand(program: Command): void {
  const queue = program
    .command('queue')
    .description('Pause, limit or purge a job queue, or manage scheduled and dead-letter records.')
    .addHelpText('after', help)
  addLimitCommands(queue)
  addPurgeCommand(queue)
  queue
    .command('list [topic]')
    .description(
      'Count jobs and scheduled records, or list the scheduled and dead-letter records of a topic',
    )
    .option('--reason <text>', 'only dead-letter records whose reason contains this text')
    .option('--max <n>', 'maximum number of rows in each table', '20')
    .action(list)
  addRetryCommand(queue, changeScheduled('deliverNow')).description(
    'Retry dead-letter records, or deliver scheduled records now',
  )
  addDeleteCommand(queue, changeScheduled('cancel')).description(
    'Delete dead-letter records, or cancel scheduled records',
  )
}

async function list(
  topic: string | undefined,
  { reason, max }: { readonly reason?: string; readonly max: string },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const countMax = parseInteger(max, { what: '--max', max: scheduledCountMax })
  if (topic === undefined) {
    if (reason !== undefined) throw new CommandError('USAGE', '--reason needs a topic.')
    await printScheduledCounts(shell)
    // The JSON of this command is the list of scheduled counts. `job counts` has the jobs as JSON.
    if (!shell.options.json) await printAvailableCounts(shell)
    return
  }
  const { pending, dead } = await withClientWarnIfStale(shell, async (client) => {
    const [pending, dead] = await withMissingAcls(client, { topics: [topic] }, async () =>
      Promise.all([
        pendingRecords(client, topic, reason === undefined ? countMax : 0),
        readableDeadLetters(client, topic, { reason, countMax }),
      ]),
    )
    if (pending.count + dead.count === 0) await requireTopic(client, topic)
    return { pending, dead }
  })
  if (shell.options.json) {
    const waiting = { ...pending, records: pending.records.map(recordJson) }
    shell.printResult({ topic, waiting, dead: deadLettersJson(dead) }, '')
    return
  }
  if (reason === undefined) await printPending(shell, topic, pending)
  await printDeadLetters(shell, { topic, reason, countMax }, dead)
}

/** Applies the change to the IDs that did not name a dead-letter record. */
function changeScheduled(method: 'cancel' | 'deliverNow'): ChangeOthers {
  return async ({ scheduled }, { topic, ids = [] }, deadLetterCount) => {
    let count = 0
    for (const id of ids.filter((each) => each.includes('-')))
      if (deadLetterCount + count < ids.length && (await scheduled[method](id, { topic })))
        count += 1
    return count
  }
}
