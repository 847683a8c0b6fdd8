/** `sluice job …`: finds, lists and cancels the individual jobs of a queue. */
import { type Command, Option } from 'commander'
import { commandLine } from '../../../../base/command-line.ts'
import {
  type JobInfo,
  type JobState,
  jobStates,
} from '../../../../engine/client/queue/admin/job-types.ts'
import { CommandError } from '../../../operations/failure.ts'
import { parseInteger } from '../../../operations/integers.ts'
import { jobJson } from '../../../operations/job-json.ts'
import { type RecordPreview, withReadableFields } from '../../../operations/readable-previews.ts'
import { type Client } from '../../../sdk/client.ts'
import { withClient } from '../../connect.ts'
import { recordCells, textCell } from '../../records/record-cells.ts'
import { Shell } from '../../shell.ts'

interface GroupFlag {
  readonly group: string
}

const help = `
A job's ID is the id that send returned, record.id in a handler, or an ID from sluice job list.

Examples:
  sluice job list jobs --group resize --state retrying
  sluice job get jobs Zk3v9QeLT2y8uXw1aBcDeg:0:17 --group resize
  sluice job cancel jobs Zk3v9QeLT2y8uXw1aBcDeg:0:17 --group resize`

const groupOption = ['--group <name>', 'the share group of the queue'] as const

export function addCommand(program: Command): void {
  const job = program
    .command('job')
    .description('Find, list or cancel the jobs of a queue.')
    .addHelpText('after', help)
  job
    .command('get <topic> <id>')
    .description("Show a job's state, attempts, last error, progress and result")
    .requiredOption(...groupOption)
    .action(get)
  job
    .command('list <topic>')
    .description('List the jobs in one state')
    .requiredOption(...groupOption)
    .addOption(
      new Option('--state <state>', 'the state of the jobs').choices(jobStates).default('waiting'),
    )
    .option('--max <n>', 'maximum number of jobs to list', '20')
    .action(list)
  job
    .command('cancel <topic> <id>')
    .description('Cancel a job, and abort its handler if it is running')
    .requiredOption(...groupOption)
    .action(cancel)
}

async function get(
  topic: string,
  id: string,
  { group }: GroupFlag,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const [job] = await withQueue(shell, group, async (client) => {
    const found = await client.admin.queues.getJob(topic, id, { group })
    return readable(client, found === undefined ? [] : [found])
  })
  if (job === undefined) throw notFound(topic, id, group)
  const [key, value] = recordCells(job)
  const rows = Object.entries({
    ID: job.id,
    Topic: job.topic,
    State: job.state,
    Attempts: String(job.attempts),
    Sent: timeOf(job.timestampMs),
    'Next attempt': timeOf(job.nextAttemptAtMs),
    Finished: timeOf(job.finishedAtMs),
    'Last error': job.lastError,
    Progress: jsonOf(job.progress),
    Result: job.resultError ?? jsonOf(job.result),
    Key: key,
    Value: value,
  }).flatMap(([name, text]) => (text === undefined ? [] : [[name, text]]))
  await shell.printTable(jobJson(job), { head: ['FIELD', 'VALUE'], rows })
}

async function list(
  topic: string,
  { group, state, max }: GroupFlag & { readonly state: JobState; readonly max: string },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const countMax = parseInteger(max, { what: '--max', max: 1000 })
  const jobs = await withQueue(shell, group, async (client) =>
    readable(client, await client.admin.queues.listJobs(topic, { group, state, countMax })),
  )
  await shell.printTable(jobs.map(jobJson), {
    head: ['ID', 'ATTEMPTS', 'TIME', 'KEY', 'VALUE', 'LAST ERROR'],
    rows: jobs.map((job) => [
      job.id,
      String(job.attempts),
      timeOf(job.nextAttemptAtMs ?? job.finishedAtMs ?? job.timestampMs) ?? '-',
      ...recordCells(job),
      textCell(job.lastError ?? '-'),
    ]),
  })
}

async function cancel(
  topic: string,
  id: string,
  { group }: GroupFlag,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const { isCancelled, state } = await withQueue(shell, group, async ({ admin }) =>
    admin.queues.cancelJob(topic, id, { group }),
  )
  if (state === undefined) throw notFound(topic, id, group)
  if (!isCancelled)
    throw new CommandError('FAILED', `Job ${id} was not cancelled: it is already ${state}.`)
  const effect =
    state === 'running' ? ' Its handler is signaled to stop, and may still finish.' : ''
  shell.printResult(
    { topic, group, id, state },
    `Cancelled job ${id}, which was ${state}.${effect}`,
  )
}

/** Every job is waiting for a group that does not exist, so a mistyped name must not get that far. */
async function withQueue<T>(
  shell: Shell,
  group: string,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  return withClient(shell, async (client) => {
    if ((await client.admin.groups.describe(group)).type !== 'share')
      throw new CommandError(
        'FAILED',
        `${group} is not a share group. To list the groups: sluice group list`,
      )
    return work(client)
  })
}

async function readable(
  client: Client,
  jobs: readonly JobInfo[],
): Promise<readonly (JobInfo & RecordPreview)[]> {
  const previews = jobs.map((job) => ({
    ...job,
    key: job.key,
    value: job.value,
    valueBytes: job.valueBytes ?? 0,
  }))
  return withReadableFields(client, previews, { logicalTypes: true })
}

function notFound(topic: string, id: string, group: string): CommandError {
  const next = commandLine('job list', [topic], { group })
  return new CommandError(
    'FAILED',
    `${topic} has no job ${id}, or its status is no longer kept. To list jobs: ${next}`,
  )
}

function timeOf(atMs: number | undefined): string | undefined {
  const date = new Date(atMs ?? NaN)
  return Number.isNaN(date.getTime()) ? undefined : date.toISOString()
}

function jsonOf(value: unknown): string | undefined {
  return value === undefined ? undefined : JSON.stringify(value)
}
