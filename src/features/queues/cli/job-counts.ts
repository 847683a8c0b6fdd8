/** Prints the job counts of queues, for `sluice job counts` and `group describe`. */
import { type QueueCountsView } from '../core/views/job-views.ts'
import { type GroupDetail } from '../../../client/admin/group-admin.ts'
import { type JobState, jobStates, listedStates } from '../client/admin/jobs/job-types.ts'
import { topicsOf } from '../client/admin/retry-ownership.ts'
import { countQueues } from '../admin/queue-counts.ts'
import { type Client } from '../../../app/sdk/client.ts'
import { type Shell } from '../../../app/cli/shell.ts'
import { withClient } from '../../../app/cli/connect.ts'

/** `group describe` adds the counts to its own result, which an unavailable queue must not hold up for long. */
const call = { timeoutMs: 5000 }

export async function noteCountsOf(shell: Shell, group: GroupDetail): Promise<void> {
  noteCounts(shell, await withClient(shell, async (client) => countsOfGroups(client, [group])))
}

export async function countsOfGroups(
  client: Client,
  groups: readonly GroupDetail[],
): Promise<readonly QueueCountsView[]> {
  const shared = groups.filter(({ type }) => type === 'share')
  return countQueues(
    client,
    shared.map((one) => ({ group: one.group, topics: topicsOf(one) })),
    call,
  )
}

export async function countsOfAllQueues(client: Client): Promise<readonly QueueCountsView[]> {
  const groups: GroupDetail[] = []
  for (const { groupId, type } of await client.admin.groups.list(call))
    if (type === 'share') groups.push(await client.admin.groups.describe(groupId, call))
  return countsOfGroups(client, groups)
}

export async function printCounts(shell: Shell, queues: readonly QueueCountsView[]): Promise<void> {
  const states = statesOf(queues)
  await shell.printTable(queues, {
    head: ['QUEUE', 'GROUP', ...states.map((state) => state.toUpperCase())],
    rows: queues.map(({ topic, group, counts }) => [
      topic,
      group,
      ...states.map((state) => (counts === null ? '-' : countText(counts, state))),
    ]),
  })
  noteCounts(
    shell,
    queues.filter(({ counts }) => counts === null),
  )
  if (queues.some(({ counts }) => counts?.hasEvicted === true))
    // @warning advice: Counts that lack evicted statuses are marked.
    shell.note(
      'A count with ~ may lack finished jobs whose statuses were evicted. Raise share.coordinator.job.status.max.bytes.',
    )
  if (queues.some(({ counts }) => counts?.approximate !== undefined && counts.hasEvicted !== true))
    shell.note(
      'A count with <= may include transaction markers and aborted or compacted jobs. Repeat the command to continue the count. If it stays, run: sluice doctor',
    )
}

function noteCounts(shell: Shell, queues: readonly QueueCountsView[]): void {
  for (const { topic, counts, problem } of queues) {
    const text =
      counts &&
      statesOf(queues)
        .map((state) => `${countText(counts, state)} ${state}`)
        .join(', ')
    // @warning advice: Some jobs of a queue could not be counted, and are shown as unknown.
    shell.note(
      text === null
        ? `The jobs in ${topic} cannot be counted: ${problem}`
        : `Jobs in ${topic}: ${text}.`,
    )
  }
}

/** Most queues have no flows. */
function statesOf(queues: readonly QueueCountsView[]): readonly JobState[] {
  return queues.some(({ counts }) => counts?.waitingChildren !== undefined)
    ? listedStates
    : jobStates
}

function countText(counts: NonNullable<QueueCountsView['counts']>, state: JobState): string {
  if (state === 'waiting-children') return String(counts.waitingChildren ?? 0)
  const mark = counts.hasEvicted === true ? '~' : '<='
  return `${counts.approximate?.includes(state) === true ? mark : ''}${counts[state]}`
}
