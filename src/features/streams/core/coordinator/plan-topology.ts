/**
 * Validates a streams group's topology against the cluster's topics, like Kafka's `InternalTopicManager`. The resulting
 * plan lists the tasks, the internal topics still to be created, and any problem that prevents the tasks from running.
 */
import { utf8 } from '../../../../base/bytes.ts'
import { crc32c } from '../../../../base/crc32c.ts'
import {
  type InternalTopicSpec,
  type SubtopologySpec,
  type TopologySpec,
  type StreamsStatus,
} from '../../../../protocol/core/api/streams-tasks.ts'
import { planPartitions } from '../topology/partitions.ts'
import { TopologyError } from '../topology/topology-error.ts'
import { type SubscriptionResolver } from '../../../../log/coordinators/core/group/subscription-resolver.ts'
import { type TaskSource } from './task-assignor.ts'

/** An internal topic that does not exist yet. */
export interface MissingTopic extends InternalTopicSpec {
  readonly partitionCount: number
}

export interface TopologyPlan {
  /** Empty while a topic is missing, or if the partition counts are incompatible and the application has never run. */
  readonly sources: readonly TaskSource[]
  /** Describes the topics that are missing or incorrectly partitioned. */
  readonly problem?: StreamsStatus
  readonly missingTopics: readonly MissingTopic[]
  /** Changes when one of the topics is created, is deleted or gains partitions. */
  readonly topicsHash: number
}

interface ResolvedSubtopology extends SubtopologySpec {
  /** All input topics, with patterns resolved. */
  readonly topics: readonly string[]
  readonly isStateful: boolean
}

export function planTopology(topology: TopologySpec, topics: SubscriptionResolver): TopologyPlan {
  const subtopologies = topology.subtopologies.map((subtopology): ResolvedSubtopology => {
    const read = sourceTopicsOf(subtopology, topics)
    // A table's source topic may double as its changelog.
    const changelogTopics = subtopology.changelogTopics.filter(({ name }) => !read.includes(name))
    return {
      ...subtopology,
      changelogTopics,
      topics: read,
      isStateful: subtopology.changelogTopics.length > 0,
    }
  })
  const internal = subtopologies.flatMap((subtopology) => subtopology.repartitionSourceTopics)
  const changelogs = subtopologies.flatMap((subtopology) => subtopology.changelogTopics)
  const named = new Set([
    ...subtopologies.flatMap((subtopology) => subtopology.topics),
    ...changelogs.map(({ name }) => name),
  ])
  const hashLines = [...named].sort().map((name) => {
    const topic = topics.byName(name)
    return `${name} ${topic?.id ?? ''} ${topic?.partitions.length ?? 0}`
  })
  const emptyPlan = {
    sources: [],
    missingTopics: [],
    topicsHash: crc32c(utf8(hashLines.join('\n'))),
  }
  const repartitionNames = new Set(internal.map(({ name }) => name))
  const absent = subtopologies
    .flatMap((subtopology) => subtopology.topics)
    .filter((name) => !repartitionNames.has(name) && topics.byName(name) === undefined)
  const withoutSources = subtopologies.find((subtopology) => subtopology.topics.length === 0)
  if (absent.length > 0 || withoutSources !== undefined) {
    const missing =
      absent.length > 0
        ? [...new Set(absent)].join(', ')
        : `any topic for subtopology ${withoutSources?.id ?? ''}`
    const detail = `The application reads ${missing}, which does not exist: create it first.`
    return { ...emptyPlan, problem: { type: 'missing-source-topics', detail } }
  }
  try {
    return { ...emptyPlan, ...planTasks(subtopologies, repartitionNames, topics) }
  } catch (cause) {
    if (!(cause instanceof TopologyError)) throw cause
    const problem = { type: 'incorrectly-partitioned-topics', detail: cause.message } as const
    return { ...emptyPlan, sources: existingTaskSources(subtopologies, topics), problem }
  }
}

/**
 * Derives the task counts from the existing internal topics, so that an application keeps running its previous tasks
 * after its source topics have grown. Returns none if no internal topic shows that the application has run.
 */
function existingTaskSources(
  subtopologies: readonly ResolvedSubtopology[],
  topics: SubscriptionResolver,
): readonly TaskSource[] {
  const countOf = (name: string): number => topics.byName(name)?.partitions.length ?? 0
  const hasInternalTopics = subtopologies.some(
    ({ changelogTopics, repartitionSourceTopics }) =>
      changelogTopics.length + repartitionSourceTopics.length > 0,
  )
  if (!hasInternalTopics) return []
  const sources = subtopologies.map(({ id, topics: names, isStateful, ...subtopology }) => {
    const internal = [...subtopology.changelogTopics, ...subtopology.repartitionSourceTopics]
    const counts = internal.map(({ name }) => countOf(name))
    const taskCount = internal.length > 0 ? Math.min(...counts) : Math.max(...names.map(countOf))
    return { id, taskCount, isStateful }
  })
  return sources.some(({ taskCount }) => taskCount === 0) ? [] : sources
}

/** Throws `TopologyError` if a topic does not have the required partition count. */
function planTasks(
  subtopologies: readonly ResolvedSubtopology[],
  repartitionNames: ReadonlySet<string>,
  topics: SubscriptionResolver,
): Omit<TopologyPlan, 'topicsHash'> {
  const counts = countPartitions(subtopologies, repartitionNames, topics)
  const sources = subtopologies.map(({ id, topics: names, isStateful }) => ({
    id,
    taskCount: Math.max(...names.map((name) => counts.get(name) ?? 0)),
    isStateful,
  }))
  const required = subtopologies.flatMap(({ repartitionSourceTopics, changelogTopics }, index) => [
    ...repartitionSourceTopics.map((topic) => ({
      ...topic,
      partitionCount: counts.get(topic.name) ?? 1,
    })),
    ...changelogTopics.map((topic) => ({
      ...topic,
      partitionCount: sources[index]?.taskCount ?? 1,
    })),
  ])
  for (const { name, partitionCount } of required) {
    const count = topics.byName(name)?.partitions.length ?? partitionCount
    if (count === partitionCount) continue
    throw new TopologyError(
      `${name} has ${count} partitions, but this topology needs ${partitionCount}: use another application ID, or reset the application`,
    )
  }
  const missingTopics = required.filter(({ name }) => topics.byName(name) === undefined)
  if (missingTopics.length === 0) return { sources, missingTopics }
  const names = missingTopics.map(({ name }) => name).join(', ')
  const detail = `Internal topics of the application are being created: ${names}.`
  return { sources: [], missingTopics, problem: { type: 'missing-internal-topics', detail } }
}

/** Returns the actual partition count of each source topic and the required count of each repartition topic. */
function countPartitions(
  subtopologies: readonly ResolvedSubtopology[],
  repartitionNames: ReadonlySet<string>,
  topics: SubscriptionResolver,
): ReadonlyMap<string, number> {
  const existing = new Map(
    subtopologies
      .flatMap((subtopology) => subtopology.topics)
      .filter((name) => !repartitionNames.has(name))
      .map((name) => [name, topics.byName(name)?.partitions.length ?? 0]),
  )
  const planned = planPartitions(
    {
      internalTopics: subtopologies.flatMap(({ repartitionSourceTopics }) =>
        repartitionSourceTopics.map(({ name, partitionCount }) => ({ name, partitionCount })),
      ),
      coPartitions: subtopologies.flatMap(({ id, copartitionGroups }) =>
        copartitionGroups.map((group) => ({
          operator: `subtopology ${id}`,
          topics: [
            ...group.topics,
            ...group.patterns.flatMap((pattern) => topics.namesMatching(pattern)),
          ],
        })),
      ),
      subtopologies: subtopologies.map((subtopology) => ({
        sourceTopics: subtopology.topics,
        sinkTopics: subtopology.repartitionSinkTopics,
      })),
    },
    existing,
  )
  return new Map([...existing, ...planned])
}

/** Returns all input topics of a subtopology, with patterns resolved. */
export function sourceTopicsOf(
  subtopology: SubtopologySpec,
  topics: SubscriptionResolver,
): readonly string[] {
  const matching = subtopology.sourcePatterns.flatMap((pattern) => topics.namesMatching(pattern))
  const internal = subtopology.repartitionSourceTopics.map(({ name }) => name)
  return [...new Set([...subtopology.sourceTopics, ...matching, ...internal])]
}
