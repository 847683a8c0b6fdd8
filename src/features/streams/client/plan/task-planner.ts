/**
 * Plans a topology's tasks from the topics in the cluster, and creates the missing internal topics, like
 * `InternalTopicManager` in Kafka Streams. All processes of an application compute the same task list.
 */
import {
  applicationTopic,
  changelogTopic,
  droppedRecordsTopic,
  droppedRecordsTopicConfigs,
  changelogTopicConfig,
  repartitionTopicConfig,
  tasksTopic,
  tasksTopicConfigs,
} from '../../../../cluster/ownership/core/names.ts'
import { type GraphNode } from '../../core/topology/graph.ts'
import { planPartitions } from '../../core/topology/partitions.ts'
import { type StoreSpec } from '../../core/topology/stores/store.ts'
import { TopologyError } from '../../core/topology/topology-error.ts'
import { type Subtopology, type Topology } from '../../core/topology/topology.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { isAuthorizationError, requirePermissions } from '../../../../client/cluster/permissions.ts'
import { existingTopic } from '../../../../client/cluster/request-any-broker.ts'
import { awaitTopic } from '../../../../client/cluster/topic-lookup.ts'
import { mapBounded } from '../../../../runtime/semaphore.ts'
import { checkTopologyChanges } from '../changes/startup-check.ts'
import { fetchLimits } from './topic-limits.ts'
import { sampleJoinedTopics } from './joined-topics.ts'
import { ChangelogTopicCheck, checkOffsetsExist } from '../state/changelog-checks.ts'
import { type PlannedTask, type PlanDeps, type TaskPlan, type TaskTopic } from './task-plan.ts'
import { refuseGaps } from '../../core/topology/time/time-gaps.ts'
import { TimePlan } from '../../core/topology/time/time-plan.ts'
import { jsonStartOf } from '../../../../base/json-key.ts'
import { unsortedKeysConfig } from '../../../../config/json-key-order.ts'
import { isUnlimitedRetention } from '../../../../config/value.ts'

/** The maximum number of topic configurations that are described concurrently. */
const concurrentDescribeMax = 8

/**
 * Validates the topics, creates the missing internal topics and lists the tasks. The client keeps the metadata of these
 * topics up to date afterward.
 */
export async function planTasks(topology: Topology, deps: PlanDeps): Promise<TaskPlan> {
  const topicConfig = await keyOrderConfig(topology, deps)
  const plan = await planTopics(topology, { ...deps, topicConfig })
  const checks = await sampleJoinedTopics(topology, plan, deps)
  return { ...plan, ...checks, hasUnsortedKeys: hasUnsortedKeys(plan.tasks, deps) }
}

type TopicPlan = Omit<TaskPlan, 'hasUnsortedKeys' | 'joinedTopics' | 'groupedTopics'>

async function planTopics(topology: Topology, deps: PlanDeps): Promise<TopicPlan> {
  const { applicationId } = deps
  const time = new TimePlan(topology)
  if (deps.acceptTimeGaps !== undefined) refuseGaps(time.gaps, deps.acceptTimeGaps)
  const internal = new Set(topology.internalTopics.map(({ name }) => name))
  const fullNameOf = (name: string): string =>
    internal.has(name) ? applicationTopic(applicationId, name) : name
  const found = new Map<string, TaskTopic>()
  const { subtopologies, globals } = topology
  const all = [...subtopologies, ...(globals === undefined ? [] : [globals])]
  const userTopics = (side: 'sourceTopics' | 'sinkTopics'): readonly string[] =>
    [...new Set(all.flatMap((subtopology) => subtopology[side]))].filter(
      (name) => !internal.has(name),
    )
  const named = { topics: userTopics('sourceTopics'), sinks: userTopics('sinkTopics') }
  const internalTopics = internalTopicsOf(topology, time, deps)
  const transactionalIdPrefix = deps.isTransactional ? `${applicationId}-` : undefined
  const used = { group: applicationId, deadLetter: deps.deadLetter, transactionalIdPrefix }
  await requirePermissions(
    deps.cluster,
    { ...named, ...used, internalTopics },
    deps.deadline.signal,
  )
  for (const name of new Set([...named.topics, ...named.sinks])) {
    found.set(name, await findTopic(name, name, deps))
  }
  if (deps.deadLetter !== undefined) await findTopic(deps.deadLetter, deps.deadLetter, deps)
  await checkTopologyChanges(topology, deps)
  const counts = new Map([...found].map(([name, { partitionCount }]) => [name, partitionCount]))
  for (const [name, partitionCount] of await internalCounts(topology, counts, deps)) {
    const spec = { name, fullName: fullNameOf(name), partitionCount }
    found.set(name, await ensureTopic({ ...spec, config: repartitionTopicConfig }, deps))
  }
  const topicsOf = (subtopology: Subtopology): readonly TaskTopic[] =>
    subtopology.sourceTopics.flatMap((name) => found.get(name) ?? [])
  const check = await ChangelogTopicCheck.load(subtopologies.flatMap(topicsOf), deps)
  const tasks: PlannedTask[] = []
  for (const subtopology of subtopologies) {
    const topics = topicsOf(subtopology)
    const taskCount = Math.max(...topics.map(({ partitionCount }) => partitionCount))
    const changelogs = new Map<StoreSpec, TaskTopic>()
    for (const store of storesOf(subtopology, time, deps))
      changelogs.set(store, await ensureChangelog(store, taskCount, check, deps))
    for (let partition = 0; partition < taskCount; partition++) {
      const own = topics.filter(({ partitionCount }) => partition < partitionCount)
      tasks.push({
        id: `${subtopology.id}_${partition}`,
        part: subtopology,
        partition,
        topics: own,
        changelogs,
      })
    }
  }
  // The assignor gives adjacent tasks to the same member. With this order, each member gets some tasks of every
  // subtopology, instead of one member getting all the stateful ones.
  tasks.sort((one, other) =>
    one.partition === other.partition
      ? one.part.id - other.part.id
      : one.partition - other.partition,
  )
  await removeRetentionLimits(tasks, deps)
  await checkOffsetsExist(tasks, deps)
  const ofTasks = await ensureTasksTopic(tasks.length, deps)
  const droppedTopic = await ensureDroppedTopic(topology, deps)
  const limits = await limitsOf([...named.sinks, ...internalTopics], deps)
  const globalTopics = globals ? topicsOf(globals) : []
  return { tasks, tasksTopic: ofTasks, droppedTopic, globalTopics, fullNameOf, limits, time }
}

async function limitsOf(written: readonly string[], deps: PlanDeps): Promise<TaskPlan['limits']> {
  return new Map(
    await mapBounded(concurrentDescribeMax, [...new Set(written)], async (name) => {
      return [name, await fetchLimits(name, deps.admin)] as const
    }),
  )
}

/** Stream time needs no histories, but must empty the reorder buffers. */
function storesOf(
  { stores, nodes }: Subtopology,
  { reorder, histories }: TimePlan,
  { acceptTimeGaps }: PlanDeps,
): readonly StoreSpec[] {
  const used = acceptTimeGaps === undefined ? [] : [...histories]
  return [
    ...stores,
    ...reorder.buffersAt(nodes).map(({ store }) => store),
    ...used.flatMap(([store, { node }]) => (nodes.includes(node) ? store : [])),
  ]
}

/** Returns the full names of the repartition topics and changelogs. */
function internalTopicsOf(
  { subtopologies, internalTopics }: Topology,
  time: TimePlan,
  deps: PlanDeps,
): readonly string[] {
  const { applicationId } = deps
  const stores = subtopologies.flatMap((part) => storesOf(part, time, deps))
  return [
    ...internalTopics.map(({ name }) => applicationTopic(applicationId, name)),
    ...stores.map((store) => changelogTopic(applicationId, store)),
  ]
}

/**
 * Returns the partition count of each repartition topic. An existing one keeps its count when the inputs have grown, so
 * that each key stays with the task that has its state.
 */
async function internalCounts(
  topology: Topology,
  userCounts: ReadonlyMap<string, number>,
  { cluster, applicationId, deadline }: PlanDeps,
): Promise<ReadonlyMap<string, number>> {
  const counts = new Map(userCounts)
  for (const { name } of topology.internalTopics) {
    const topic = await existingTopic(cluster, applicationTopic(applicationId, name), deadline)
    if (topic !== undefined) counts.set(name, topic.partitions.length)
  }
  try {
    return planPartitions(topology, counts)
  } catch (cause) {
    if (!(cause instanceof TopologyError)) throw cause
    // A join needs another count. `checkPartitionCount` then names the topic and the remedy.
    return planPartitions(topology, userCounts)
  }
}

/** Creates the tasks topic, or adds partitions to it if the topology has grown. Surplus partitions have no task. */
async function ensureTasksTopic(taskCount: number, deps: PlanDeps): Promise<TaskTopic> {
  const { admin, applicationId } = deps
  const name = tasksTopic(applicationId)
  const config = tasksTopicConfigs
  await admin.createTopic(name, { partitions: taskCount, ifNotExists: true, config })
  const topic = await findTopic(name, name, deps)
  if (topic.partitionCount >= taskCount) return topic
  await admin.createPartitions(name, taskCount, { force: true }).catch((cause: unknown) => {
    // Another process has added them first.
    if (!(cause instanceof SluiceError && cause.code === 'INVALID_PARTITIONS')) throw cause
  })
  return { ...topic, partitionCount: taskCount }
}

/** Returns undefined if the application needs no topic for dropped records. */
async function ensureDroppedTopic(topology: Topology, deps: PlanDeps): Promise<string | undefined> {
  const mayDrop = ({ role, kind, table, time, stores }: GraphNode): boolean =>
    (role.type === 'source' && role.timestamp !== undefined) ||
    kind === 'process' ||
    table !== undefined ||
    time.globalTopic !== undefined ||
    stores().length > 0
  if (!deps.keepsDropped || !topology.subtopologies.some(({ nodes }) => nodes.some(mayDrop)))
    return undefined
  const name = droppedRecordsTopic(deps.applicationId)
  const { cluster, admin, deadline } = deps
  try {
    await requirePermissions(cluster, { sinks: [name] }, deadline.signal)
    const config = droppedRecordsTopicConfigs
    if ((await existingTopic(cluster, name, deadline)) === undefined)
      await admin.createTopic(name, { partitions: 1, config, ifNotExists: true })
  } catch (cause) {
    if (!(cause instanceof SluiceError) || !isAuthorizationError(cause)) throw cause
    const message = `${cause.message}\nThe application keeps its late and other dropped records in ${name}. Grant create and write on that topic, or set droppedRecords: 'discard'`
    throw new SluiceError(cause.code, message, { cause })
  }
  await findTopic(name, name, deps)
  return name
}

async function ensureChangelog(
  store: StoreSpec,
  partitionCount: number,
  check: ChangelogTopicCheck,
  deps: PlanDeps,
): Promise<TaskTopic> {
  const name = changelogTopic(deps.applicationId, store)
  const spec = { name, fullName: name, partitionCount, config: changelogTopicConfig }
  if (!check.isRequired(name)) return ensureTopic(spec, deps)
  const existing = await findTopic(name, name, deps).catch((cause: unknown) => {
    if (isUnknownTopic(cause)) return undefined
    throw cause
  })
  return checkPartitionCount(check.check(store, name, existing), partitionCount, deps)
}

async function ensureTopic(
  spec: Omit<TaskTopic, 'id'> & { readonly config: Readonly<Record<string, string>> },
  deps: PlanDeps,
): Promise<TaskTopic> {
  const { name, fullName, partitionCount, config } = spec
  const options = {
    partitions: partitionCount,
    config: { ...config, ...deps.topicConfig },
    ifNotExists: true,
  }
  await deps.admin.createTopic(fullName, options)
  return checkPartitionCount(await findTopic(name, fullName, deps), partitionCount, deps)
}

function checkPartitionCount(topic: TaskTopic, partitionCount: number, deps: PlanDeps): TaskTopic {
  if (topic.partitionCount === partitionCount) return topic
  throw new TopologyError(
    `${topic.fullName} has ${topic.partitionCount} partitions, but this topology needs ${partitionCount}: a different topology ran as ${deps.applicationId}, or partitions were added to its topics, which separates keys from their state. Use another application ID, or reset the application: sluice streams reset ${deps.applicationId}`,
  )
}

async function findTopic(name: string, fullName: string, deps: PlanDeps): Promise<TaskTopic> {
  deps.cluster.use(fullName)
  try {
    const { id, partitions } = await awaitTopic(deps.cluster, fullName, deps.deadline)
    if (id !== undefined) return { name, fullName, id, partitionCount: partitions.length }
    throw new SluiceError('UNKNOWN_TOPIC_OR_PARTITION', fullName)
  } catch (cause) {
    deps.cluster.release(fullName)
    if (!isUnknownTopic(cause)) throw cause
    const message = `the topology reads or writes the topic ${fullName}, which does not exist: create it first`
    throw new SluiceError('UNKNOWN_TOPIC_OR_PARTITION', message, { cause })
  }
}

function isUnknownTopic(cause: unknown): boolean {
  return cause instanceof SluiceError && cause.code === 'UNKNOWN_TOPIC_OR_PARTITION'
}

/**
 * The config that keeps the application's order of JSON key fields (`base/json-key.ts`) in the internal topics that it
 * creates, so that its stored keys stay reachable.
 */
async function keyOrderConfig(
  topology: Topology,
  deps: PlanDeps,
): Promise<Readonly<Record<string, string>>> {
  if (topology.serdes().every(({ key }) => jsonStartOf(key) === undefined)) return {}
  if (!(await needsUnsortedKeys(topology, deps))) return {}
  return unsortedKeysConfig(await deps.admin.describeFeatures())
}

/** Whether the stores and repartition topics of these tasks keep their keys as they were written. */
function hasUnsortedKeys(tasks: readonly PlannedTask[], { cluster }: PlanDeps): boolean {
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

/**
 * Keeps retention from deleting state. Releases up to 0.5 gave the changelogs of windows and joins a retention by the
 * clock, and let repartition topics inherit the cluster's size limit. Each start corrects such topics.
 */
async function removeRetentionLimits(tasks: readonly PlannedTask[], deps: PlanDeps): Promise<void> {
  const entryOf = async (name: string, wanted: string) =>
    (await deps.admin.describeConfig({ type: 'topic', name })).find(({ key }) => key === wanted)
  // Partition 0 has all topics of its subtopology.
  for (const { topics, changelogs } of tasks.filter(({ partition }) => partition === 0)) {
    for (const [store, { fullName }] of changelogs) {
      if (store.retentionMs === undefined) continue
      if ((await entryOf(fullName, 'cleanup.policy'))?.value.includes('delete') !== true) continue
      await correct(fullName, ['cleanup.policy', 'compact'], deps)
    }
    for (const { fullName } of topics.filter((topic) => topic.name !== topic.fullName)) {
      const limit = await entryOf(fullName, 'retention.bytes')
      // A limit on the topic itself is an administrator's choice.
      if (limit === undefined || limit.source === 'topic' || isUnlimitedRetention(limit.value))
        continue
      await correct(fullName, ['retention.bytes', '-1'], deps)
    }
  }
}

async function correct(
  name: string,
  [key, value]: readonly [string, string],
  { admin, applicationId }: PlanDeps,
): Promise<void> {
  try {
    await admin.alterConfig({ type: 'topic', name }, { [key]: value })
  } catch (cause) {
    if (!isAuthorizationError(cause)) throw cause
    throw new TopologyError(
      `Application ${applicationId} cannot start, because retention could delete its state in ${name}, and it lacks the permission to change that. Run: sluice topic alter ${name} --config ${key}=${value}`,
      { cause },
    )
  }
}
