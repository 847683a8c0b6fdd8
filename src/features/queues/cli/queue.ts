/** `sluice queue …`: controls a job queue. */
import { type Command } from 'commander'
import { addLimitCommands } from './queue-limits.ts'
import { counted } from '../../../base/counted.ts'
import { commandLine } from '../../../base/command-line.ts'
import { type PurgedQueue } from '../client/admin/queue-admin.ts'
import { CommandError } from '../../../app/operations/failure.ts'
import { confirm } from '../../../app/cli/confirm.ts'
import { withClient } from '../../../app/cli/connect.ts'
import { Shell } from '../../../app/cli/shell.ts'

const help = `
Job queues are share groups: inspect them with sluice job, and read from them with sluice consume --share.
For delayed and dead-letter records, see sluice scheduled and sluice dlq.

Examples:
  sluice queue pause resize
  sluice queue purge jobs --group resize`

export function addCommand(program: Command): void {
  const queue = program
    .command('queue')
    .description('Pause, limit or purge a job queue.')
    .addHelpText('after', help)
  addLimitCommands(queue)
  addPurgeCommand(queue)
}

interface PurgeFlags {
  readonly group: string
  readonly retryTopic?: string
  readonly scheduled?: boolean
  readonly dryRun?: boolean
  readonly yes?: boolean
}

const purgeHelp = `
Running jobs are aborted. Other groups still receive the topic's records, and dead-letter records are kept.

Examples:
  sluice queue purge jobs --group resize --dry-run
  sluice queue purge jobs --group resize --yes`

/** `sluice queue purge`: discards the unfinished jobs of one share group, including their retries. */
function addPurgeCommand(queue: Command): void {
  queue
    .command('purge <topic>')
    .description('Discard the unfinished jobs of a share group, including their retries')
    .requiredOption('--group <name>', 'the share group whose jobs are discarded')
    .option('--retry-topic <name>', 'the retry.topic of its workers (default: TOPIC.GROUP.retry)')
    .option('--scheduled', 'also cancel the records scheduled for the topic, for every group')
    .option('--dry-run', 'only count the jobs')
    .option('--yes', 'do not ask for confirmation')
    .addHelpText('after', purgeHelp)
    .action(purge)
}

async function purge(topic: string, flags: PurgeFlags, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const { group, retryTopic, scheduled = false, dryRun = false, yes = false } = flags
  const selection = { group, retryTopic, scheduled }
  const purged = await withClient(shell, async ({ admin: { queues } }) => {
    if (yes || dryRun) return queues.purge(topic, { ...selection, dryRun })
    const planned = await queues.purge(topic, { ...selection, dryRun: true })
    const what = selectionText(topic, flags, planned)
    const isConfirmed = await confirm(`Discard ${what}?`)
    if (isConfirmed === undefined)
      throw new CommandError('USAGE', `This discards ${what}: add --yes.`)
    if (!isConfirmed) throw new CommandError('FAILED', 'Nothing was discarded.')
    return queues.purge(topic, { ...selection, snapshot: planned.snapshot })
  })
  const { jobCount, retryCount, scheduledCount, otherTopics, isApproximate } = purged
  shell.printResult(
    {
      topic,
      group,
      dryRun,
      scheduled,
      jobCount,
      retryCount,
      scheduledCount,
      otherTopics,
      ...(isApproximate && { isApproximate }),
    },
    `${dryRun ? 'Would discard' : 'Discarded'} ${selectionText(topic, flags, purged)}.`,
  )
  if (!scheduled && scheduledCount > 0) {
    const again = commandLine('queue purge', [topic], {
      group,
      'retry-topic': retryTopic,
      scheduled: true,
    })
    shell.note(
      `${topic} will still receive ${counted(scheduledCount, 'scheduled record')}. To cancel them for every group: ${again}`,
    )
  }
  if (otherTopics.length > 0)
    shell.note(
      `Not purged: ${otherTopics.join(', ')}. If one of them is the retry topic of ${topic}, pass it as --retry-topic.`,
    )
}

function selectionText(
  topic: string,
  { group, scheduled }: PurgeFlags,
  { jobCount, retryCount, scheduledCount, isApproximate }: PurgedQueue,
): string {
  const own = `${isApproximate === true ? 'at most ' : ''}${counted(jobCount + retryCount, 'job')} of group ${group} in ${topic} (${retryCount} in a long backoff)`
  if (scheduled !== true) return own
  return `${own}, and ${counted(scheduledCount, 'scheduled record')} for every group`
}
