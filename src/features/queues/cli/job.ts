/** `sluice job …`: finds, lists, counts, retries and cancels the individual jobs of a queue. */
import { type Command, Option } from 'commander'
import { commandLine } from '../../../base/command-line.ts'
import { type JobInfo, type JobState, listedStates } from '../client/admin/jobs/job-types.ts'
import { CommandError } from '../../../app/operations/failure.ts'
import { parseInteger } from '../../../app/operations/integers.ts'
import { jobJson, jobSelectorOf } from '../admin/job-json.ts'
import {
  type RecordPreview,
  withReadableFields,
} from '../../../app/operations/readable-previews.ts'
import { type Client } from '../../../app/sdk/client.ts'
import { withClient } from '../../../app/cli/connect.ts'
import { recordCells, textCell } from '../../../app/cli/records/record-cells.ts'
import { Shell } from '../../../app/cli/shell.ts'
import { blockerOf } from '../admin/job-blocker.ts'
import { flowTable } from './flow-table.ts'
import { countsOfAllQueues, countsOfGroups, printCounts } from './job-counts.ts'

interface GroupFlag {
  readonly group?: string
}

interface JobFlags extends GroupFlag {
  readonly unique?: boolean
}

const help = `
A job's ID is the id that add or send returned, the id in a handler, or an ID from sluice job list.
With --unique, it is the uniqueId with which the job was added.

Examples:
  sluice job counts
  sluice job list mails --state dead
  sluice job show books f2.Zk3v9QeLT2y8uXw1aBcDeg.0
  sluice job retry mails 2-1517
  sluice job cancel syncs sync-ann --unique
  sluice job get jobs Zk3v9QeLT2y8uXw1aBcDeg:0:17 --group resize
  sluice job cancel jobs Zk3v9QeLT2y8uXw1aBcDeg:0:17 --group resize`

const groupOption = [
  '--group <name>',
  'the share group of the queue (default: the topic, as with client.jobs)',
] as const

const uniqueOption = ['--unique', "the ID is the job's uniqueId"] as const

export function addCommand(program: Command): void {
  const job = program
    .command('job')
    .description('Find, list, count, retry or cancel the jobs of a queue.')
    .addHelpText('after', help)
  job
    .command('get <topic> <id>')
    .description("Show a job's state, attempts, last error, progress and result")
    .option(...groupOption)
    .option(...uniqueOption)
    .action(get)
  job
    .command('show <topic> <id>')
    .description("Draw a job's flow as a tree, with the state of each job")
    .option(...groupOption)
    .action(show)
  job
    .command('list <topic>')
    .description('List the jobs in one state')
    .option(...groupOption)
    .addOption(
      new Option('--state <state>', 'the state of the jobs')
        .choices(listedStates)
        .default('waiting'),
    )
    .option('--key <text>', 'only jobs with this key, among the first 1000 of each priority level')
    .option('--max <n>', 'maximum number of jobs to list', '20')
    .action(list)
  job
    .command('counts [topic]')
    .description('Count the jobs in each state, for one queue or for all')
    .option(...groupOption)
    .action(counts)
  job
    .command('retry <topic> <id>')
    .description('Run a scheduled, retrying or dead job now')
    .option(...groupOption)
    .option(
      '--dead-letter <topic>',
      'the deadLetter topic of its workers (default: TOPIC.GROUP.dead or TOPIC.dead)',
    )
    .option('--all-groups', 'retry a dead job even if other groups receive it again')
    .option(...uniqueOption)
    .action(retry)
  job
    .command('cancel <topic> <id>')
    .description('Cancel a job, and abort its handler if it is running')
    .option(...groupOption)
    .option(...uniqueOption)
    .action(cancel)
}

async function get(
  topic: string,
  id: string,
  { group = topic, unique }: JobFlags,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const { job, blockedBy } = await withQueue(shell, group, async (client) => {
    const found = await client.admin.queues.getJob(topic, jobSelectorOf(id, unique), { group })
    const [shown] = await readable(client, found === undefined ? [] : [found])
    return {
      job: shown,
      blockedBy: found && (await blockerOf(client.admin, { topic, group }, found)),
    }
  })
  if (job === undefined) throw notFound(topic, id, group)
  const [key, value] = recordCells(job)
  const rows = Object.entries({
    ID: job.id,
    Topic: job.topic,
    State: job.state,
    'Blocked by': blockedBy,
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
  await shell.printTable({ ...jobJson(job), blockedBy }, { head: ['FIELD', 'VALUE'], rows })
}

async function show(
  topic: string,
  id: string,
  { group = topic }: GroupFlag,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const flow = await withQueue(shell, group, async ({ admin: { queues } }) => {
    const outline = await queues.getFlow(topic, id, { group })
    const job = outline === undefined ? await queues.getJob(topic, id, { group }) : undefined
    if (job === undefined) return outline
    const counts = { childCount: 0, unfinishedCount: 0, failedCount: 0, omittedCount: 0 }
    const { state, lastError } = job
    return [
      {
        depth: 0,
        id,
        queue: topic,
        state,
        isOptional: false,
        ...counts,
        ...(lastError !== undefined && { lastError }),
      },
    ]
  })
  if (flow === undefined) throw notFound(topic, id, group)
  await shell.printTable(flow, flowTable(flow))
}

async function list(
  topic: string,
  {
    group = topic,
    state,
    max,
    key,
  }: GroupFlag & { readonly key?: string; readonly state: JobState; readonly max: string },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const countMax = parseInteger(max, { what: '--max', max: 1000 })
  const jobs = await withQueue(shell, group, async (client) =>
    readable(client, await client.admin.queues.listJobs(topic, { group, state, countMax, key })),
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

async function counts(
  topic: string | undefined,
  flags: GroupFlag,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const group = flags.group ?? topic
  const queues =
    group === undefined
      ? await withClient(shell, countsOfAllQueues)
      : await withQueue(shell, group, async (client) =>
          topic === undefined
            ? countsOfGroups(client, [await client.admin.groups.describe(group)])
            : [
                {
                  topic,
                  group,
                  counts: await client.admin.queues.countJobs(topic, { group }),
                  problem: null,
                },
              ],
        )
  await printCounts(shell, queues)
}

async function retry(
  topic: string,
  id: string,
  {
    group = topic,
    deadLetter,
    allGroups,
    unique,
  }: JobFlags & { readonly deadLetter?: string; readonly allGroups?: boolean },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const { isRetried, state } = await withQueue(shell, group, async ({ admin }) =>
    admin.queues.retryJob(topic, jobSelectorOf(id, unique), { group, deadLetter, allGroups }),
  )
  if (state === undefined) throw notFound(topic, id, group)
  if (!isRetried)
    throw new CommandError(
      'FAILED',
      state === 'dead'
        ? `Job ${id} stays dead, because an unfinished job has its uniqueId, or its parent no longer waits for it. Retry it once that job has finished, or retry its parent.`
        : `Job ${id} is ${state}. Only a scheduled, retrying or dead job can be retried.`,
    )
  shell.printResult({ topic, group, id, state }, `Retried job ${id}, which was ${state}.`)
}

async function cancel(
  topic: string,
  id: string,
  { group = topic, unique }: JobFlags,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const { isCancelled, state } = await withQueue(shell, group, async ({ admin }) =>
    admin.queues.cancelJob(topic, jobSelectorOf(id, unique), { group }),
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
        `Group ${group} is not a share group. To list the groups: sluice group list`,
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
