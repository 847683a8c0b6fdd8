/**
 * Notices partitions that are added to the inputs of a running application, and decides whether its processes can switch
 * to a new plan one at a time. `LocalRunner` makes the switch.
 */
import { TopologyError } from '../../core/topology/topology-error.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { type PlanDeps, type TaskPlan, type TaskTopic } from './task-plan.ts'

/** Resolves with the input topics that have more partitions than the plan reads, or with none once `signal` aborts. */
export async function awaitAddedPartitions(
  cluster: ClusterView,
  { tasks, globalTopics }: TaskPlan,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const inputs = [...new Set([...tasks.flatMap(({ topics }) => topics), ...globalTopics])]
  await cluster.learned.until(() => grownTopics(cluster, inputs).length > 0, { signal })
  return signal.aborted ? [] : grownTopics(cluster, inputs)
}

/** Returns the topics that have more partitions in the client's metadata than in the plan. */
export function grownTopics(
  { cache }: ClusterView,
  topics: readonly TaskTopic[],
): readonly string[] {
  return topics.flatMap(({ fullName, partitionCount }) =>
    (cache.topic(fullName)?.partitions.length ?? 0) > partitionCount ? fullName : [],
  )
}

/**
 * Throws if processes with these two plans could run the same task. A consumer group assigns a task by its index in the
 * plan, whereas a streams group assigns it by ID.
 */
export async function checkTaskIndexes(
  before: TaskPlan,
  after: TaskPlan,
  { admin, applicationId }: Pick<PlanDeps, 'admin' | 'applicationId'>,
): Promise<void> {
  if (before.tasks.every(({ id }, index) => after.tasks[index]?.id === id)) return
  if ((await admin.groups.describe(applicationId)).type === 'streams') return
  throw new TopologyError(
    `Partitions were added to an input of application ${applicationId}, whose processes form a consumer group and cannot renumber their tasks while they run. Stop all of its processes, then start them again.`,
  )
}
