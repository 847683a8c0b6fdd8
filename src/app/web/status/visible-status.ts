/**
 * Filters the polled cluster status for one caller, and converts it to the API's views. The poll runs with the node's
 * own unrestricted access, so its data must leave only through this module. The caller gets the topics and groups that
 * it may describe, and disk usage only if it may describe the cluster.
 */
import { type TopicId } from '../../../base/id.ts'
import { isInternalTopic } from '../../../protocol/core/api/internal-topics.ts'
import { type BrokerDescription } from '../../../protocol/core/api/metadata.ts'
import { topicResource, topicSetting } from '../../../config/effective-config.ts'
import { isProtected } from '../../../config/deletion-protection.ts'
import { groupResourcePrefix } from '../../../config/settings/group-settings.ts'
import { deadLetterKey } from '../../../cluster/ownership/core/names.ts'
import { TopicOwnership } from '../../../cluster/ownership/core/topic-ownership.ts'
import {
  type RequestOperation,
  clusterName,
  type ResourceType,
} from '../../../protocol/core/security/acl.ts'
import { type DayHistory } from '../../../protocol/http/core/day-history.ts'
import {
  type PartitionProgress,
  diagnoseStuckGroup,
} from '../../../protocol/http/core/stuck-group.ts'
import {
  type BrokerView,
  type GroupRow,
  type GroupView,
  type TopicRow,
  type TopicView,
} from '../../../protocol/http/core/views.ts'
import { tasksOf } from '../../../client/admin/group-admin.ts'
import { standbyIds } from '../../doctor/check-demotions.ts'
import { type StoreDirectory } from '../../doctor/check-object-store.ts'
import { clusterOf, type VisibleTopic, unwrap } from '../visible-topics.ts'
import { type ClusterAccess } from '../cluster-access.ts'
import { brokerStateOf } from '../../operations/node-status.ts'
import { type GroupPosition, type ClusterStatus, type PolledGroup } from './cluster-status.ts'
import { lagByTopic, totalLag } from './group-progress.ts'
import { seriesName, StatusPoller } from './status-poller.ts'

/** Throws `SluiceError` unless the caller may perform the operation on every named resource. A denial is audited. */
export async function requirePermission(
  access: ClusterAccess,
  operation: RequestOperation,
  resourceType: ResourceType,
  names: readonly string[] = [clusterName],
): Promise<void> {
  access.requireBroker()
  const rights = names.map((name) => ({ operation, resourceType, name }))
  const { results } = unwrap(await access.request('check-rights', { rights }))
  for (const { error } of results) if (error !== undefined) unwrap({ ok: false, ...error })
}

type Cluster = Awaited<ReturnType<typeof clusterOf>>

export class VisibleStatus {
  readonly cluster: Cluster
  /** The groups that the caller may describe, sorted by name. */
  readonly groups: readonly PolledGroup[]
  readonly #access: ClusterAccess
  readonly #status: ClusterStatus
  readonly #canSeeDisks: boolean
  readonly #history: DayHistory
  readonly #names: ReadonlyMap<TopicId, string>
  #readers: Map<TopicId, TopicView['readers'][number][]> | undefined

  private constructor(
    cluster: Cluster,
    status: ClusterStatus,
    groups: readonly PolledGroup[],
    { access, history }: { readonly access: ClusterAccess; readonly history: DayHistory },
  ) {
    this.#history = history
    this.cluster = cluster
    this.groups = groups
    this.#status = status
    this.#access = access
    this.#canSeeDisks = access.canDescribe('cluster', clusterName)
    this.#names = new Map(cluster.topics.map(({ id, name }) => [id, name]))
  }

  static async of(access: ClusterAccess): Promise<VisibleStatus> {
    access.requireBroker()
    const poller = access.shared.service(StatusPoller)
    const status = await poller.recent()
    access.statusAgeMs = Math.round(access.shared.started.ports.clock.nowMs() - status.atMs)
    const cluster = await clusterOf(access)
    const groups = [...status.groups.keys()]
      .filter((name) => access.canDescribe('group', name))
      .toSorted()
      .flatMap((name) => status.groups.get(name) ?? [])
    return new VisibleStatus(cluster, status, groups, { access, history: poller.history })
  }

  brokers(): readonly BrokerView[] {
    return this.cluster.brokers.map((broker) => this.broker(broker))
  }

  broker(broker: BrokerDescription): BrokerView {
    const { topics, controllerId } = this.cluster
    const { id, epoch, rack = null, endpoints } = broker
    const hosted = topics.flatMap(({ partitions }) =>
      partitions.filter(({ replicas }) => replicas.includes(id)),
    )
    const directories =
      this.#canSeeDisks && !broker.isFenced ? this.#status.directories.get(id) : undefined
    return {
      id,
      state: brokerStateOf(broker),
      epoch,
      rack,
      endpoints,
      isController: controllerId === id,
      leaderCount: hosted.filter(({ leader }) => leader === id).length,
      replicaCount: hosted.length,
      directories:
        directories?.map(({ path, state, bytes, disk }) => ({
          path,
          state,
          bytes,
          freeBytes: disk?.freeBytes ?? null,
          totalBytes: disk?.totalBytes ?? null,
        })) ?? null,
    }
  }

  /** The log directories of all responding brokers. */
  directories(): readonly StoreDirectory[] {
    if (!this.#canSeeDisks) return []
    return [...this.#status.directories].flatMap(([broker, own]) =>
      own.map((directory) => ({ ...directory, broker })),
    )
  }

  topicRow(topic: VisibleTopic): TopicRow {
    const { partitions } = topic
    const standbys = standbyIds(this.cluster.brokers)
    return {
      ...this.#topicSummary(topic),
      partitions: partitions.length,
      trend: this.#history.trend([seriesName('rate', { topic: topic.name })], this.#status.atMs),
      leaderlessCount: partitions.filter(({ leader }) => leader === undefined).length,
      outOfSyncCount: partitions.filter(({ isr, replicas }) =>
        replicas.some((id) => !isr.includes(id) && !standbys.includes(id)),
      ).length,
    }
  }

  topic(topic: VisibleTopic): TopicView {
    const polled = this.#status.topics.get(topic.id)?.partitions
    const demoted = this.cluster.brokers.filter((one) => brokerStateOf(one) === 'demoted')
    const partitions = topic.partitions.map((described) => {
      const { partition, leader = null, leaderEpoch, replicas, isr, elr } = described
      const { start = null, end = null, stable = null, bytes = null } = polled?.[partition] ?? {}
      return {
        partition,
        leader,
        leaderEpoch,
        replicas,
        isr,
        elr,
        demotedReplicas: replicas.filter((id) => demoted.some((one) => one.id === id)),
        addingReplicas: described.addingReplicas ?? [],
        removingReplicas: described.removingReplicas ?? [],
        startOffset: start,
        highWatermark: end,
        lastStableOffset: stable === null ? null : Math.min(stable, end ?? stable),
        bytes: this.#canSeeDisks ? bytes : null,
      }
    })
    return { ...this.#topicSummary(topic), owner: this.#ownerOf(topic.name), partitions }
  }

  groupRow(group: PolledGroup): GroupRow {
    const { groupId, protocolType, members } = group.described
    const topics = new Set(group.positions.flatMap(({ topicId }) => this.#names.get(topicId) ?? []))
    const names = [...topics].map((topic) => seriesName('lag', { group: groupId, topic }))
    const trend = this.#history.trend(names, this.#status.atMs)
    return {
      ...this.#groupSummary(group),
      protocolType,
      memberCount: members.length,
      trend,
      topics: [...topics].toSorted(),
    }
  }

  group(group: PolledGroup): GroupView {
    const { assignor: protocol, members } = group.described
    const partitions = this.#progressOf(group).map(
      ({ topic, partition, position, end = null, stuckMs }) => {
        const { committed = null, lag = null, memberId: member = null, shared = null } = position
        return { topic, partition, committed, end, lag, member, stuckMs, shared }
      },
    )
    const offsets = this.#progressOf(group).map(({ topic, partition, position }) => {
      return { topic, partition, metadata: position.metadata ?? '' }
    })
    const { streams: hooks } = this.#access.shared.hooks
    const application = hooks?.describe(group.described, offsets, new Set(this.#names.values()))
    const { watermarks = [], operators = [], topology = [] } = application ?? {}
    return {
      ...this.#groupSummary(group),
      watermarks,
      operators,
      protocol,
      members: members.map(({ memberId: id, clientId, host, assignment, streams }) => ({
        id,
        clientId,
        host,
        assignment: assignment.flatMap(({ topicId, partitions: own }) => {
          const topic = this.#names.get(topicId)
          return topic === undefined ? [] : own.map((partition) => ({ topic, partition }))
        }),
        tasks: streams === undefined ? [] : tasksOf(streams.tasks),
      })),
      partitions: partitions.toSorted((one, other) =>
        one.topic === other.topic
          ? one.partition - other.partition
          : one.topic.localeCompare(other.topic),
      ),
      topology,
    }
  }

  #topicSummary({ id, name, partitions }: VisibleTopic): Omit<TopicView, 'partitions' | 'owner'> {
    const polled = this.#status.topics.get(id)
    const sumOf = (values: readonly (number | undefined)[] = [undefined]): number | null =>
      values.includes(undefined) ? null : values.reduce<number>((sum, value = 0) => sum + value, 0)
    return {
      name,
      id,
      isInternal: isInternalTopic(name),
      replicationFactor: partitions[0]?.replicas.length ?? 0,
      recordCount: sumOf(
        polled?.partitions.map(({ start, end }) =>
          start === undefined || end === undefined ? undefined : end - start,
        ),
      ),
      bytes: this.#canSeeDisks ? sumOf(polled?.partitions.map(({ bytes }) => bytes)) : null,
      rate: polled?.rate ?? null,
      readers: this.#readersByTopic().get(id) ?? [],
      ...this.#configOf(name),
    }
  }

  #ownerOf(topic: string): string | null {
    const ownership = this.ownership()
    return ownership.ownerOf(topic) === undefined ? null : ownership.describe(topic)
  }

  /** Only the topics and groups that the caller may describe are evidence, so that no other name is disclosed. */
  ownership(): TopicOwnership {
    const { started } = this.#access.shared
    const { configs } = started.node.internals().metadata.current()
    return new TopicOwnership({
      topics: this.cluster.topics.map(({ name }) => ({
        name,
        configs: configs.get(topicResource(name)) ?? {},
      })),
      groups: this.groups.map(({ described, positions }) => ({
        id: described.groupId,
        type: described.type,
        topology: described.topology,
        topics: positions.flatMap(({ topicId }) => this.#names.get(topicId) ?? []),
        deadLetterTopic: configs.get(groupResourcePrefix + described.groupId)?.[deadLetterKey],
      })),
      auditTopic: started.settings['audit.log.topic'],
    })
  }

  #configOf(name: string): Pick<TopicView, 'retention' | 'isProtected'> {
    if (!this.#access.canDescribe('topic', name, 'describe-configs'))
      return { retention: null, isProtected: null }
    const { started, listen, hooks } = this.#access.shared
    const image = started.node.internals().metadata.current()
    const node = { nodeId: listen.nodeId, settings: started.settings }
    const retention = {
      cleanupPolicy: topicSetting(image, node, { name, key: 'cleanup.policy' }),
      ms: topicSetting(image, node, { name, key: 'retention.ms' }),
      bytes: topicSetting(image, node, { name, key: 'retention.bytes' }),
      isTiered: hooks.isTiered?.(image, name) === true,
    }
    return { retention, isProtected: isProtected(image.configs.get(topicResource(name))) }
  }

  #isPaused({ groupId, type }: PolledGroup['described']): boolean | null {
    if (type !== 'share') return false
    if (!this.#access.canDescribe('group', groupId, 'describe-configs')) return null
    const { started, hooks } = this.#access.shared
    const { configs } = started.node.internals().metadata.current()
    return hooks.shareGroups?.isPaused(configs.get(groupResourcePrefix + groupId) ?? {}) === true
  }

  #readersByTopic(): ReadonlyMap<TopicId, TopicView['readers']> {
    if (this.#readers !== undefined) return this.#readers
    this.#readers = new Map()
    for (const group of this.groups)
      for (const [topicId, total] of lagByTopic(group)) {
        this.#readers.getOrInsert(topicId, []).push({ group: group.described.groupId, ...total })
      }
    return this.#readers
  }

  #groupSummary(
    group: PolledGroup,
  ): Pick<
    GroupView,
    | 'group'
    | 'type'
    | 'state'
    | 'isPaused'
    | 'lag'
    | 'isLagKnown'
    | 'stuck'
    | 'shared'
    | 'scheduled'
  > {
    const { groupId, type, state, members } = group.described
    const progress = this.#progressOf(group)
    const sumOf = (count: (position: GroupPosition) => number | undefined): number =>
      progress.reduce((sum, { position }) => sum + (count(position) ?? 0), 0)
    const shared =
      type === 'share'
        ? {
            inFlight: sumOf((position) => position.shared?.inFlight),
            retrying: sumOf((position) => position.shared?.retrying),
            dead: sumOf((position) => position.shared?.dead),
          }
        : null
    const topics = progress.map(({ topic }) => topic)
    const scheduled = type === 'share' ? (this.#status.backlogOf?.(topics) ?? null) : []
    const lag = totalLag(
      group,
      progress.map(({ position }) => position),
    )
    const isPaused = this.#isPaused(group.described)
    const summary = { group: groupId, type, isPaused, ...lag, shared, scheduled }
    // With only the log start offset unknown, the records before the end may all be deleted.
    const measured = progress.filter(
      ({ end, position }) => end === undefined || position.lag !== undefined,
    )
    const stuck = diagnoseStuckGroup({ state, memberCount: members.length }, measured) ?? null
    return {
      ...summary,
      state: group.isStale === true ? 'Unknown' : state,
      stuck: isPaused === true ? null : stuck,
    }
  }

  #progressOf({
    described,
    positions,
  }: PolledGroup): readonly (PartitionProgress & { readonly position: GroupPosition })[] {
    const { streams } = this.#access.shared.hooks
    const clients = new Map(described.members.map(({ memberId, clientId }) => [memberId, clientId]))
    return positions.flatMap((position) => {
      const { topicId, partition, offset, memberId = '' } = position
      const topic = this.#names.get(topicId)
      const { end, stable: lastStableOffset } =
        this.#status.topics.get(topicId)?.partitions[partition] ?? {}
      const stuckMs = Math.round(position.stuckMs)
      const owner = clients.get(memberId)
      const awaitsWatermark =
        stuckMs > 0 && streams?.awaitsWatermark(position.metadata ?? '') === true
      return topic === undefined
        ? []
        : {
            topic,
            partition,
            offset,
            end,
            lastStableOffset,
            owner,
            stuckMs,
            awaitsWatermark,
            position,
          }
    })
  }
}
