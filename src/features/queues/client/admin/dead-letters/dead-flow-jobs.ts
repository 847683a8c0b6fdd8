/**
 * The dead jobs of flows, as `admin.deadLetters` sees them. They have no record in the dead-letter topic of their queue,
 * but are listed, retried and deleted with its records.
 */
import { type ClusterView } from '../../../../../client/cluster/cluster-view.ts'
import { type Deadline } from '../../../../../client/cluster/deadline.ts'
import { isAuthorizationError } from '../../../../../client/cluster/permissions.ts'
import { deadJobsTopic, queueOf } from '../../../../../cluster/ownership/core/names.ts'
import { type FlowJobView } from '../../../core/api/flows.ts'
import { flowClientOf } from '../../flows/flow-client.ts'

interface FlowCall {
  readonly cluster: ClusterView
  readonly deadline: () => Deadline
}

export interface DeadFlowJob {
  readonly job: FlowJobView
  /** The partition of `__scheduled`. */
  readonly partition: number
}

export const undeletableAdvice =
  'A dead job is kept while it has unfinished descendants. To cancel it with them: sluice job cancel QUEUE ID'

/** Returns undefined unless `name` can be the dead-letter topic of a job queue. */
export function queueOfDeadJobs(name: string): string | undefined {
  const queue = name.slice(0, name.lastIndexOf('.'))
  return deadJobsTopic(queue) === name ? queue : undefined
}

/** Yields nothing unless `name` can be the dead-letter topic of a job queue. */
export async function* deadFlowJobs(
  { cluster, deadline }: FlowCall,
  name: string,
): AsyncGenerator<readonly DeadFlowJob[]> {
  const queue = queueOfDeadJobs(name)
  if (queue === undefined) return
  const pages = flowClientOf(cluster).pages({ queue, state: 'dead' }, deadline)
  try {
    for await (const { partition, jobs } of pages) yield jobs.map((job) => ({ job, partition }))
  } catch (cause) {
    if (!isAuthorizationError(cause)) throw cause
    // @warning advice: The dead jobs of a queue's flows are left out, for lack of an ACL.
    cluster.ignored.warnAmbiguous(
      `The dead jobs in the flows of queue ${queue} are left out. To include them, grant Read on its topic and Describe on its group.`,
    )
  }
}

/** Rejects if the caller may not retry or cancel one of the jobs. */
export async function authorizeDeadFlowJobs(
  { cluster, deadline }: FlowCall,
  jobs: readonly DeadFlowJob[],
): Promise<void> {
  const checks = jobs.map(async ({ job: { topic, jobId } }) => {
    const query = { queue: queueOf(topic), jobId, valueBytesMax: 0, checksChange: true } as const
    return flowClientOf(cluster).describe(query, deadline())
  })
  await Promise.all(checks)
}

/** Returns how many of the jobs are no longer dead. A change of one also reaches its ancestors or descendants. */
export async function changeDeadFlowJobs(
  { cluster, deadline }: FlowCall,
  action: 'retry' | 'cancel',
  jobs: readonly DeadFlowJob[],
): Promise<number> {
  const changes = jobs.map(async ({ job: { topic, jobId } }) => {
    const change = { action, queue: queueOf(topic), jobId, run: 0, onlyIfDead: true } as const
    return flowClientOf(cluster).change(change, deadline())
  })
  await Promise.allSettled(changes) // No change may still be on its way when the call rejects.
  const results = await Promise.all(changes)
  const keptCount = results.filter(({ isDone, state }) => !isDone && state === 'dead').length
  // @warning waits: A dead job of a flow is not retried once its parent no longer waits for it. It is kept.
  if (keptCount > 0 && action === 'retry')
    cluster.ignored.warnAmbiguous(
      'Some jobs of flows stay dead, because their parent no longer waits for them, or another job has taken the uniqueId of their flow. Retry their parent, or delete them.',
    )
  // @warning waits: A dead job of a flow is not deleted while it has unfinished descendants. It is kept.
  if (keptCount > 0 && action === 'cancel')
    cluster.ignored.warnAmbiguous(`Some jobs of flows were not deleted. ${undeletableAdvice}`)
  return jobs.length - keptCount
}
