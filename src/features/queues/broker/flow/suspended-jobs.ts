/**
 * Asks flows about jobs that their share coordinator has forgotten. A plain job that waits for its children is
 * unfinished: it keeps its `uniqueId`, and its schedule still skips occurrences.
 */
import { requireLevel, safeDefaultsLevel } from '../../../../cluster/metadata/core/features.ts'
import { type BrokerDeps } from '../../../../log/broker/broker-deps.ts'
import { partitionIndex, type PartitionIndex } from '../../../../base/id.ts'
import { type ItemError, type Outcome, reject } from '../../../../protocol/core/api/error-code.ts'
import { scheduledTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { recordIdOf } from '../../../../protocol/core/record/record-id.ts'
import { flowItemCountMax, type FlowJobView } from '../../core/api/flows.ts'
import { flowPartitionOf } from '../../core/flow/flow-ids.ts'
import { type JobLocation } from '../../core/schedule/repeating/repeating.ts'
import { originIdOf } from '../share/origin-cache.ts'

/** Undefined for a job that is in no flow. */
export async function viewsInFlows(
  deps: BrokerDeps,
  jobs: readonly JobLocation[],
  deadlineAtMs: number,
): Promise<Outcome<readonly (FlowJobView | undefined)[]>> {
  const read = await callFlows(deps, jobs, async ({ partition, leader, items }) => {
    const queries = items.map(({ queue, jobId }) => ({ queue, jobId, run: 0, valueBytesMax: 0 }))
    const call = { api: 'describe-flows', request: { partition, queries } } as const
    return deps.leaderCalls.call(leader, () => call, { deadlineAtMs })
  })
  return read.ok ? { ok: true, value: read.value.map((found) => found?.job) } : read
}

export async function areInOpenFlows(
  deps: BrokerDeps,
  jobs: readonly JobLocation[],
  deadlineAtMs: number,
): Promise<Outcome<readonly boolean[]>> {
  const read = await viewsInFlows(deps, jobs, deadlineAtMs)
  if (!read.ok) return read
  const states = read.value.map((view) => view?.state ?? 'completed')
  return { ok: true, value: states.map((state) => state !== 'completed' && state !== 'cancelled') }
}

/** Keeps jobs from being retried after these runs. Returns false for one that has continued meanwhile. */
export async function supersede(
  deps: BrokerDeps,
  jobs: readonly (JobLocation & { readonly run: number })[],
  deadlineAtMs: number,
): Promise<Outcome<readonly boolean[]>> {
  const changed = await callFlows(deps, jobs, async ({ partition, leader, items }) => {
    const changes = items.map(
      ({ queue, jobId, job: { run } }) => ({ action: 'supersede', queue, jobId, run }) as const,
    )
    const call = { api: 'change-flows', request: { partition, changes } } as const
    return deps.leaderCalls.call(leader, () => call, { deadlineAtMs })
  })
  if (!changed.ok) return changed
  return { ok: true, value: changed.value.map((one) => one?.state === undefined || one.isDone) }
}

/** Some jobs whose flows are in one partition of `__scheduled`. */
interface Batch<Job> {
  readonly partition: PartitionIndex
  readonly leader: Parameters<BrokerDeps['leaderCalls']['call']>[0]
  readonly items: readonly { readonly job: Job; readonly queue: string; readonly jobId: string }[]
}

/** The results are undefined in a cluster that cannot have flows. */
async function callFlows<Job extends JobLocation, Result extends { readonly error?: ItemError }>(
  { metadata }: BrokerDeps,
  jobs: readonly Job[],
  send: (
    batch: Batch<Job>,
  ) => Promise<Outcome<{ readonly results: readonly Result[] }> | undefined>,
): Promise<Outcome<readonly (Result | undefined)[]>> {
  const results = jobs.map((): Result | undefined => undefined)
  const image = metadata.current()
  const topicId = image.topicIds.get(scheduledTopic)
  const count = topicId === undefined ? undefined : image.topics.get(topicId)?.partitions.length
  if (
    topicId === undefined ||
    count === undefined ||
    requireLevel(image, safeDefaultsLevel, 'A flow')
  )
    return { ok: true, value: results }
  const all = jobs.map((job, index) => {
    const jobId = job.id ?? recordIdOf(originIdOf(image, job) ?? '', job.partition, job.offset)
    return { index, job, queue: job.group, jobId }
  })
  const byPartition = Map.groupBy(all, ({ queue, jobId }) => flowPartitionOf(queue, jobId, count))
  for (const [partition, pending] of byPartition)
    while (pending.length > 0) {
      const sent = await send({
        partition: partitionIndex(partition),
        leader: () => metadata.current().topics.get(topicId)?.partitions[partition]?.leader,
        items: pending.slice(0, flowItemCountMax),
      })
      if (sent?.ok !== true)
        return (
          sent ?? reject('LEADER_NOT_AVAILABLE', `${scheduledTopic}-${partition} does not respond`)
        )
      const error = sent.value.results.find((result) => result.error !== undefined)?.error
      if (error !== undefined) return reject(error.code, error.message)
      for (const [at, { index }] of pending.splice(0, sent.value.results.length).entries())
        results[index] = sent.value.results[at]
    }
  return { ok: true, value: results }
}
