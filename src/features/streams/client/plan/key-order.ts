/**
 * Decides whether an application sorts the fields of JSON keys (`base/json-key.ts`). Its internal topics remember the
 * decision, so that its stored keys stay reachable.
 */
import { jsonStartOf } from '../../../../base/json-key.ts'
import { applicationTopic, changelogTopic } from '../../../../cluster/ownership/core/names.ts'
import { type Topology } from '../../core/topology/topology.ts'
import { isAuthorizationError } from '../../../../client/cluster/permissions.ts'
import { existingTopic } from '../../../../client/cluster/request-any-broker.ts'
import { unsortedKeysConfig } from '../../../../config/json-key-order.ts'
import { type PlanDeps, type PlannedTask } from './task-plan.ts'

/** The config that keeps the application's order in the internal topics that it creates. */
export async function keyOrderConfig(
  topology: Topology,
  deps: PlanDeps,
): Promise<Readonly<Record<string, string>>> {
  if (topology.serdes().every(({ key }) => jsonStartOf(key) === undefined)) return {}
  if (!(await needsUnsortedKeys(topology, deps))) return {}
  return unsortedKeysConfig(await deps.admin.describeFeatures())
}

/** Whether the stores and repartition topics of these tasks keep their keys as they were written. */
export function hasUnsortedKeys(tasks: readonly PlannedTask[], { cluster }: PlanDeps): boolean {
  return tasks
    .flatMap(({ topics, changelogs }) => [
      ...topics.filter(({ name, fullName }) => name !== fullName),
      ...changelogs.values(),
    ])
    .some(({ fullName }) => cluster.cache.topic(fullName)?.sortsJsonKeys !== true)
}

/** A new application follows its inputs, because a key that it repartitions for a join must meet theirs. */
async function needsUnsortedKeys(topology: Topology, deps: PlanDeps): Promise<boolean> {
  const { applicationId } = deps
  const internal = topology.internalTopics.map(({ name }) => name)
  const stores = topology.subtopologies.flatMap((subtopology) => subtopology.stores)
  const own = await keyOrdersOf(
    [
      ...internal.map((name) => applicationTopic(applicationId, name)),
      ...stores.map((store) => changelogTopic(applicationId, store)),
    ],
    deps,
  )
  if (own.length > 0) return own.includes('unsorted')
  const inputs = topology.subtopologies
    .flatMap(({ nodes }) => nodes)
    .flatMap(({ role }) =>
      role.type === 'source' && jsonStartOf(role.serdes.key) !== undefined ? role.topic : [],
    )
    .filter((name) => !internal.includes(name))
  return (await keyOrdersOf(inputs, deps)).includes('unsorted')
}

/** Omits the topics that do not exist, and those that the planner will name as denied. */
async function keyOrdersOf(
  names: readonly string[],
  { cluster, deadline }: PlanDeps,
): Promise<readonly ('sorted' | 'unsorted')[]> {
  const orders: ('sorted' | 'unsorted')[] = []
  for (const name of new Set(names)) {
    const topic = await existingTopic(cluster, name, deadline).catch((cause: unknown) => {
      if (isAuthorizationError(cause)) return undefined
      throw cause
    })
    if (topic !== undefined) orders.push(topic.sortsJsonKeys === true ? 'sorted' : 'unsorted')
  }
  return orders
}
