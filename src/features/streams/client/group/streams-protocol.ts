/**
 * The member side of the streams rebalance protocol (KIP-1071). It builds StreamsGroupHeartbeat requests for
 * `Membership`, and translates the assignments in the responses to task indexes.
 */
import { partitionIndex, type PartitionIndex } from '../../../../base/id.ts'
import { type Outcome, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { outputTopicsTag } from '../../core/api/output-topics-tag.ts'
import {
  type TaskList,
  type TaskSets,
  type TopologySpec,
  type StreamsStatus,
} from '../../../../protocol/core/api/streams-tasks.ts'
import {
  changelogTopic,
  changelogTopicConfig,
  repartitionTopicConfig,
} from '../../../../cluster/ownership/core/names.ts'
import { type Topology } from '../../core/topology/topology.ts'
import {
  type CoordinatorCallOptions,
  type CoordinatorClient,
} from '../../../../client/cluster/coordinator-client.ts'
import {
  type HeartbeatResult,
  type HeartbeatFields,
  type MemberProtocol,
} from '../../../../client/group/membership.ts'
import { type ReportedOffsets } from './task-offset-tracker.ts'
import { type PlannedTask } from '../plan/task-plan.ts'

/** The tasks assigned to one member, as indexes in the plan. */
export interface TaskAssignment {
  readonly active: ReadonlySet<number>
  /** The standby tasks, including the warm-up tasks. */
  readonly standby: ReadonlySet<number>
  /** The warm-up tasks: standbys that become active here once they have caught up. */
  readonly warmup: ReadonlySet<number>
}

/** Receives a member's assignments and reports the tasks that it owns. */
export interface AssignmentListener {
  /** Returns the active tasks: those that are assigned, and those that are revoked but not yet released. */
  readonly owned: () => ReadonlySet<number>
  readonly assign: (tasks: TaskAssignment, recoveryLagMax: number) => void
  /** Called when the coordinator knows of added partitions before this process does. */
  readonly onUnknownTasks: () => void
  readonly lost: (rejection: Rejection) => void
  /** Receives the statuses in each heartbeat response. */
  readonly onStatuses: (statuses: readonly StreamsStatus[]) => void
}

/** The member's metadata for its heartbeats. */
export interface ProcessOptions {
  readonly topology: TopologySpec
  readonly clientTags?: Readonly<Record<string, string>>
  readonly tasks: readonly PlannedTask[]
  readonly processId: string
  readonly standbyCount: number
  readonly rebalanceTimeoutMs: number
  readonly offsets: () => ReportedOffsets
}

export class StreamsProtocol implements MemberProtocol {
  readonly #calls: CoordinatorClient
  readonly #listener: AssignmentListener
  readonly #options: ProcessOptions
  readonly #indexes: ReadonlyMap<string, number>
  /** Standby tasks are reported as released as soon as they are revoked, because no other member waits for them. */
  #standbys: Omit<TaskSets, 'active'> = { standby: [], warmup: [] }
  #reportedOffsets = ''
  #hasAssignment = false

  constructor(calls: CoordinatorClient, listener: AssignmentListener, options: ProcessOptions) {
    this.#calls = calls
    this.#listener = listener
    this.#options = options
    this.#indexes = new Map(options.tasks.map(({ id }, index) => [id, index]))
  }

  ownedText(): string {
    return JSON.stringify(this.#owned())
  }

  async heartbeat(
    report: HeartbeatFields,
    { isFull, isOwnedNew }: { readonly isFull: boolean; readonly isOwnedNew: boolean },
    until: CoordinatorCallOptions,
  ): Promise<Outcome<HeartbeatResult>> {
    const { topology, processId, standbyCount, rebalanceTimeoutMs, clientTags = {} } = this.#options
    const offsets = this.#options.offsets()
    const offsetsText = JSON.stringify(offsets)
    const request = {
      ...report,
      ...(isFull && { topology, processId, standbyCount, rebalanceTimeoutMs, clientTags }),
      ...(isOwnedNew && { owned: this.#owned() }),
      ...((isFull || offsetsText !== this.#reportedOffsets) && offsets),
    }
    const outcome = await this.#calls.request('streams-group-heartbeat', request, until)
    if (!outcome.ok) return outcome
    this.#reportedOffsets = offsetsText
    const { assignment, statuses, recoveryLagMax, ...response } = outcome.value
    const apply = (): boolean => {
      this.#listener.onStatuses(statuses)
      // The coordinator may learn of newly created internal topics slightly later than this process.
      const isEarly =
        !this.#hasAssignment && statuses.some(({ type }) => type.startsWith('missing-'))
      if (assignment !== undefined && !isEarly) this.#applyAssignment(assignment, recoveryLagMax)
      return !isEarly
    }
    return { ok: true, value: { ...response, apply } }
  }

  lost(rejection: Rejection): void {
    this.#standbys = { standby: [], warmup: [] }
    this.#listener.lost(rejection)
  }

  #applyAssignment({ active, standby, warmup }: TaskSets, recoveryLagMax: number): void {
    this.#standbys = { standby, warmup }
    this.#hasAssignment = true
    const share = {
      active: this.#indexesOf(active),
      standby: this.#indexesOf([...standby, ...warmup]),
      warmup: this.#indexesOf(warmup),
    }
    if (active.flatMap(({ partitions }) => partitions).length > share.active.size)
      this.#listener.onUnknownTasks()
    this.#listener.assign(share, recoveryLagMax)
  }

  /** Ignores unknown tasks. They belong to added partitions, and run once `LocalRunner` has planned them. */
  #indexesOf(lists: readonly TaskList[]): ReadonlySet<number> {
    const indexes = lists.flatMap(({ subtopologyId, partitions }) =>
      partitions.flatMap((partition) => this.#indexes.get(`${subtopologyId}_${partition}`) ?? []),
    )
    return new Set(indexes)
  }

  #owned(): TaskSets {
    const active = new Map<string, PartitionIndex[]>()
    for (const index of [...this.#listener.owned()].sort((one, other) => one - other)) {
      const task = this.#options.tasks[index]
      if (task === undefined) continue
      const id = String(task.part.id)
      active.getOrInsert(id, []).push(partitionIndex(task.partition))
    }
    const lists = Array.from(active, ([subtopologyId, partitions]) => ({
      subtopologyId,
      partitions,
    }))
    return { active: lists, ...this.#standbys }
  }
}

/**
 * Describes a topology to the group coordinator. Internal topics get their full names, and the partition counts that they
 * have in `tasks`: the coordinator would derive larger ones after an input has grown.
 */
export function topologySpec(
  topology: Topology,
  applicationId: string,
  tasks: readonly PlannedTask[] = [],
): TopologySpec {
  const planned = new Map(tasks.flatMap(({ topics }) => topics.map((topic) => [topic.name, topic])))
  const internal = new Map(topology.internalTopics.map((topic) => [topic.name, topic]))
  const fullNameOf = (name: string): string =>
    internal.has(name) ? `${applicationId}-${name}` : name
  const subtopologies = topology.subtopologies.map((subtopology) => ({
    id: String(subtopology.id),
    sourceTopics: subtopology.sourceTopics.filter((name) => !internal.has(name)),
    sourcePatterns: [],
    repartitionSinkTopics: subtopology.sinkTopics
      .filter((name) => internal.has(name))
      .map(fullNameOf),
    repartitionSourceTopics: subtopology.sourceTopics.flatMap((name) => {
      const partitionCount = (planned.get(name) ?? internal.get(name))?.partitionCount
      const topic = { name: fullNameOf(name), configs: repartitionTopicConfig }
      return internal.has(name)
        ? [{ ...topic, ...(partitionCount !== undefined && { partitionCount }) }]
        : []
    }),
    changelogTopics: Array.from(
      tasks.find(({ part }) => part === subtopology)?.changelogs.keys() ?? subtopology.stores,
      (store) => ({
        name: changelogTopic(applicationId, store),
        configs: changelogTopicConfig,
      }),
    ),
    copartitionGroups: topology.coPartitions
      .filter(({ topics }) => topics.every((name) => subtopology.sourceTopics.includes(name)))
      .map(({ topics }) => ({ topics: topics.map(fullNameOf), patterns: [] })),
  }))
  return { epoch: 0, subtopologies }
}

/** The member's tags, which name the user topics that each subtopology writes. */
export function clientTagsOf({
  subtopologies,
  internalTopics,
}: Topology): Readonly<Record<string, string>> {
  const outputs = subtopologies.flatMap(({ id, sinkTopics }) =>
    sinkTopics
      .filter((topic) => !internalTopics.some(({ name }) => name === topic))
      .map((topic) => [String(id), topic] as const),
  )
  return outputTopicsTag(outputs)
}
