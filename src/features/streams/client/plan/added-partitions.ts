/** Notices partitions that are added to the inputs of a running application. `LocalRunner` then switches to a new plan. */
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { type TaskPlan, type TaskTopic } from './task-plan.ts'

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
