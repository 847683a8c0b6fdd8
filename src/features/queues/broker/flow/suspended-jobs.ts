/**
 * Asks flows about jobs that their share coordinator has forgotten. A plain job that waits for its children is
 * unfinished: it keeps its `uniqueId`, and its schedule still skips occurrences.
 */
import { requireLevel, safeDefaultsLevel } from '../../../../cluster/metadata/core/features.ts'
import { type BrokerDeps } from '../../../../log/broker/broker-deps.ts'
import { partitionIndex } from '../../../../base/id.ts'
import { type Outcome, reject } from '../../../../protocol/core/api/error-code.ts'
import { scheduledTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { recordIdOf } from '../../../../protocol/core/record/record-id.ts'
import { flowItemCountMax } from '../../core/api/flows.ts'
import { flowPartitionOf } from '../../core/flow/flow-ids.ts'
import { type JobLocation } from '../../core/schedule/repeating/repeating.ts'
import { originIdOf } from '../share/origin-cache.ts'

const finishedStates: readonly string[] = ['completed', 'dead', 'cancelled']

export async function areUnfinishedInFlows(
  { metadata, leaderCalls }: BrokerDeps,
  jobs: readonly JobLocation[],
  deadlineAtMs: number,
): Promise<Outcome<readonly boolean[]>> {
  const results = jobs.map(() => false)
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
    return { index, query: { queue: job.group, jobId, run: 0, valueBytesMax: 0 } }
  })
  const byPartition = Map.groupBy(all, ({ query }) =>
    flowPartitionOf(query.queue, query.jobId, count),
  )
  for (const [partition, pending] of byPartition)
    while (pending.length > 0) {
      const queries = pending.slice(0, flowItemCountMax).map(({ query }) => query)
      const request = { partition: partitionIndex(partition), queries }
      const read = await leaderCalls.call(
        () => metadata.current().topics.get(topicId)?.partitions[partition]?.leader,
        () => ({ api: 'describe-flows', request }) as const,
        { deadlineAtMs },
      )
      if (read?.ok !== true)
        return (
          read ?? reject('LEADER_NOT_AVAILABLE', `${scheduledTopic}-${partition} does not respond`)
        )
      for (const [at, { index }] of pending.splice(0, read.value.results.length).entries())
        results[index] = !finishedStates.includes(read.value.results[at]?.job?.state ?? 'completed')
    }
  return { ok: true, value: results }
}
