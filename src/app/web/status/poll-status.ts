/**
 * Polls the status of the whole cluster: the offsets of every partition, disk usage, and the progress of every group.
 * This takes a few requests per broker and one per group. Write rates and stuck groups are derived by comparison with
 * the previous poll.
 */
import { type NodeId, type TopicId } from '../../../base/id.ts'
import { type DescribedGroup } from '../../../protocol/core/api/consumer-groups.ts'
import { type Outcome } from '../../../protocol/core/api/error-code.ts'
import { offsetsTopic, scheduledTopic } from '../../../protocol/core/api/internal-topics.ts'
import { type DescribedLogDir } from '../../../protocol/core/api/log-directories.ts'
import { coordinatorPartition } from '../../../log/coordinators/core/coordinator-partition.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { clusterOf, partitionLeadersOf, type VisibleTopic } from '../visible-topics.ts'
import { brokerTimeoutMs, offsetsAt } from '../partition-offsets.ts'
import { type ClusterAccess } from '../cluster-access.ts'
import {
  type ClusterStatus,
  type PolledGroup,
  type PolledPartition,
  type PolledTopic,
} from './cluster-status.ts'
import { type FetchedGroup, type FetchedOffset, positionsOf } from './group-progress.ts'
import { findTrailingMarkers, skipTrailingMarkers } from './trailing-markers.ts'
import { type BrokerDescription } from '../../../protocol/core/api/metadata.ts'
import { hostIdOf } from '../../../cluster/metadata/core/hosts.ts'
import { httpAddressOf } from '../../operations/http-address.ts'

/** The groups that one broker coordinates. */
interface BrokerGroups {
  readonly groups: readonly FetchedGroup[]
  /**
   * Brokers that leaderless `__consumer_offsets` partitions are waiting for. No broker lists the groups in those
   * partitions.
   */
  readonly awaitedBrokers: readonly NodeId[]
}

/** Maximum number of concurrent offset requests to one broker. */
const concurrencyMax = 32
/** While a partition or a group fails over, its last known state is kept for at most this long. */
const failoverMsMax = 30_000

export async function pollStatus(
  access: ClusterAccess,
  atMs: number,
  previous: ClusterStatus | undefined,
): Promise<ClusterStatus> {
  const cluster = await clusterOf(access)
  const live = cluster.brokers.filter(({ isFenced }) => !isFenced).map(({ id }) => id)
  // Fetch group offsets first. An offset committed after the end offsets were listed could lie beyond them.
  const found = await Promise.all(live.map(async (id) => groupsAt(access, id)))
  const [topics, consoles, backlogOf, disks] = await Promise.all([
    pollTopics(access, cluster.topics, { atMs, before: previous }),
    findConsoles(access, cluster.brokers, previous?.consoles),
    pollBacklogs(access, cluster.topics, found),
    Promise.all(
      live.map(async (id) => {
        const outcome = await access.requestBroker(
          id,
          { api: 'describe-log-dirs', request: {} },
          brokerTimeoutMs,
        )
        return outcome.ok ? [[id, outcome.value.directories] as const] : []
      }),
    ),
  ])
  const byName = new Map(Array.from(topics.values(), (topic) => [topic.name, topic]))
  const sized = ({ logs, ...directory }: DescribedLogDir): typeof directory & { bytes: number } => {
    for (const { topic, partition, bytes } of logs) {
      const polled = byName.get(topic)?.partitions[partition]
      if (polled !== undefined) polled.bytes = Math.max(polled.bytes ?? 0, bytes)
    }
    return { ...directory, bytes: logs.reduce((sum, { bytes }) => sum + bytes, 0) }
  }
  const directories = new Map(disks.flat().map(([id, own]) => [id, own.map(sized)]))
  const unresponsive = new Set(live.flatMap((id, index) => found[index]?.awaitedBrokers ?? id))
  const offsets = cluster.topics.find(({ name }) => name === offsetsTopic)
  const groups = mergeGroups(found, { offsets, topics, atMs, previous })
  const markers = await findTrailingMarkers(access, {
    topics: cluster.topics,
    groups,
    before: previous?.markers,
  })
  return {
    atMs,
    topics,
    groups: skipTrailingMarkers(groups, markers),
    backlogOf,
    unresponsiveBrokers: [...unresponsive].toSorted((one, other) => one - other),
    unreachableBrokers: live.filter(
      (id) => id !== access.shared.listen.nodeId && !directories.has(id),
    ),
    consoles,
    directories,
    markers,
  }
}

/**
 * Adds to the reported groups only those old groups whose coordinator may be missing or has just moved. A broker can be
 * down for days, and deleted groups of other coordinators must still disappear.
 */
function mergeGroups(
  found: readonly (BrokerGroups | undefined)[],
  poll: Pick<ClusterStatus, 'topics' | 'atMs'> & {
    readonly offsets: VisibleTopic | undefined
    readonly previous: ClusterStatus | undefined
  },
): ClusterStatus['groups'] {
  const { topics, atMs, previous } = poll
  const shards = poll.offsets?.partitions ?? []
  const shardOf = (group: string): (typeof shards)[number] | undefined =>
    shards.length === 0 ? undefined : shards[coordinatorPartition(group, shards.length)]
  const groups = new Map<string, PolledGroup>()
  for (const [name, group] of previous?.groups ?? []) {
    const shard = shardOf(name)
    const isLeaderless = shard !== undefined && shard.leader === undefined
    const hasMoved =
      shard?.leaderEpoch !== group.seen.coordinatorEpoch && atMs - group.seen.atMs < failoverMsMax
    if (found.includes(undefined) || isLeaderless || hasMoved)
      groups.set(name, { ...group, isStale: true })
  }
  for (const group of found.flatMap((each) => each?.groups ?? [])) {
    const { groupId } = group.described
    const positions = positionsOf(group, topics, { atMs, before: previous?.groups.get(groupId) })
    const seen = { atMs, coordinatorEpoch: shardOf(groupId)?.leaderEpoch }
    groups.set(groupId, { described: group.described, positions, seen })
  }
  return groups
}

/** Sends no request if no share group needs the counts, or if the poll would have to wait for a leader. */
async function pollBacklogs(
  access: ClusterAccess,
  topics: readonly VisibleTopic[],
  found: readonly (BrokerGroups | undefined)[],
): Promise<ClusterStatus['backlogOf']> {
  const partitions = topics.find(({ name }) => name === scheduledTopic)?.partitions
  if (partitions === undefined) return () => []
  const groups = found.flatMap((each) => each?.groups ?? [])
  if (!groups.some(({ described }) => described.type === 'share')) return undefined
  if (partitions.some(({ leader }) => leader === undefined)) return undefined
  return access.shared.hooks.shareGroups?.readBacklogs(access, brokerTimeoutMs)
}

async function pollTopics(
  access: ClusterAccess,
  topics: readonly VisibleTopic[],
  { atMs, before: previous }: { readonly atMs: number; readonly before: ClusterStatus | undefined },
): Promise<ReadonlyMap<TopicId, PolledTopic>> {
  const positions = topics.flatMap(partitionLeadersOf)
  // List the end offsets first. A lower last stable offset then means an open transaction, not records that arrived in
  // between.
  const ends = await offsetsAt(access, positions, { type: 'latest' })
  const [starts, stables] = await Promise.all([
    offsetsAt(access, positions, { type: 'earliest' }),
    offsetsAt(access, positions, { type: 'latest' }, 'committed'),
  ])
  const known = (outcome: Outcome<number> | undefined): number | undefined =>
    outcome?.ok === true ? outcome.value : undefined
  let index = -1
  const polled = topics.map(({ id, name, partitions: all }) => {
    const earlier = previous?.topics.get(id)?.partitions
    const unanswered: number[] = []
    const partitions = all.map(({ partition, leader }): PolledPartition => {
      index += 1
      const [start, stable, end] = [starts, stables, ends].map((each) => known(each[index]))
      const was = earlier?.[partition]
      const isFailingOver = leader !== undefined && (end === undefined || start === undefined)
      if (isFailingOver && was !== undefined) unanswered.push(partition)
      return isFailingOver && was?.end !== undefined && atMs - was.seenAtMs < failoverMsMax
        ? { ...was, bytes: undefined }
        : { start, stable, end, seenAtMs: atMs, bytes: undefined }
    })
    // A new partition counts from its start offset. One that was leaderless in the previous poll counts from now.
    const written = partitions.reduce((sum, { start, end = 0 }, at) => {
      const was = earlier?.[at] === undefined ? start : earlier[at].end
      return sum + Math.max(0, end - (was ?? end))
    }, 0)
    const rate =
      previous === undefined || unanswered.length > 0
        ? undefined
        : (written * 1000) / Math.max(1, atMs - previous.atMs)
    return [id, { name, partitions, rate }] as const
  })
  return new Map(polled)
}

/** The groups that a broker coordinates, or undefined if a request fails. */
async function groupsAt(access: ClusterAccess, id: NodeId): Promise<BrokerGroups | undefined> {
  const listed = await access.requestBroker(
    id,
    { api: 'list-groups', request: { knowsShareGroups: true } },
    brokerTimeoutMs,
  )
  if (!listed.ok) return undefined
  const { awaitedBrokers = [] } = listed.value
  const groupIds = listed.value.groups.map(({ groupId }) => groupId)
  if (groupIds.length === 0) return { groups: [], awaitedBrokers }
  const described = await access.requestBroker(
    id,
    { api: 'describe-groups', request: { groupIds } },
    brokerTimeoutMs,
  )
  if (!described.ok) return undefined
  const failures: unknown[] = []
  const groups = described.value.groups.filter(({ error }) => error === undefined)
  const found = await mapBounded(concurrencyMax, groups, async (group): Promise<FetchedGroup> => {
    const outcome = failures.length > 0 ? undefined : await offsetsOf(access, id, group)
    if (outcome?.ok === false && outcome.code !== 'GROUP_ID_NOT_FOUND') failures.push(outcome)
    return { described: group, offsets: outcome?.ok === true ? outcome.value : [] }
  })
  return failures.length > 0 ? undefined : { groups: found, awaitedBrokers }
}

async function offsetsOf(
  access: ClusterAccess,
  id: NodeId,
  { groupId, type }: DescribedGroup,
): Promise<Outcome<readonly FetchedOffset[]>> {
  const { shareGroups, streams } = access.shared.hooks
  if (type === 'share' && shareGroups !== undefined)
    return shareGroups.offsetsOf(access, { groupId, coordinator: id }, brokerTimeoutMs)
  const request = { groupId, partitions: 'all', isStableRequired: false } as const
  const outcome = await access.requestBroker(id, { api: 'fetch-offsets', request }, brokerTimeoutMs)
  if (!outcome.ok) return outcome
  const value = outcome.value.partitions.map(({ topicId, partition, committed }) => ({
    topicId,
    partition,
    committed: committed?.offset,
    ...(streams?.isReport(committed?.metadata) === true && { metadata: committed?.metadata }),
  }))
  return { ok: true, value }
}

/**
 * Finds the HTTP address of each broker, so that a console whose node is down can link to another. The address is not in
 * the metadata, so it is read from the configuration of each broker.
 */
async function findConsoles(
  access: ClusterAccess,
  brokers: readonly BrokerDescription[],
  before: ClusterStatus['consoles'] | undefined,
): Promise<ClusterStatus['consoles']> {
  const serving = brokers.filter((broker) => !broker.isFenced && hostIdOf(broker) === broker.id)
  const found = serving.map(async ({ id, epoch, endpoints: [advertised] }) => {
    const known = before?.get(id)
    if (known?.epoch === epoch) return [[id, known] as const]
    const request = { resources: [{ type: 'broker', name: String(id) }] } as const
    const call = { api: 'describe-configs', request } as const
    const outcome = await access.requestBroker(id, call, brokerTimeoutMs)
    if (!outcome.ok) return []
    const setting = outcome.value.resources[0]?.entries.find(({ key }) => key === 'http.listener')
    const address = httpAddressOf(setting?.value ?? '', advertised?.host)
    return [[id, { epoch, ...(address !== undefined && { address }) }] as const]
  })
  return new Map((await Promise.all(found)).flat())
}
