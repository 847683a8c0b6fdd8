/**
 * Decides what a restore point leaves out while partitions are unavailable. State that is only consistent together is
 * left out together, and nothing is filled in from an older restore point. The rest is an ordinary cut.
 */
import { partitionIndex, type TopicId, partitionKey } from '../../../../base/id.ts'
import { type BackupStepResponse } from '../api/backup.ts'
import {
  offsetsTopic,
  scheduledTopic,
  shareStateTopic,
  transactionsTopic,
  schemasTopic,
} from '../../../../protocol/core/api/internal-topics.ts'
import { coordinatorPartition } from '../../../../log/coordinators/core/coordinator-partition.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { type TopicOwnership } from '../../../../cluster/ownership/core/topic-ownership.ts'
import { type GroupsDocument, type PointDocument, type PointGaps } from './restore-point.ts'
import { type CutTopics, ownershipOf } from './selection.ts'

type Partition = BackupStepResponse['led'][number]

/** What an attempt has learned so far. It only grows, so a later plan never includes what an earlier one left out. */
export interface Outage {
  /** The partitions that have no leader, or whose leader cannot take part. */
  readonly unavailable: readonly Partition[]
  /** The partitions in which a transaction was open or ended during the cut. */
  readonly transactional?: readonly Partition[]
  /** The share states of the cut. They link a queue to a retry topic with a custom name. */
  readonly shares?: readonly Pick<GroupsDocument['shares'][number], 'group' | 'topicId'>[]
}

export function leaderlessPartitions({ topics }: MetadataImage): readonly Partition[] {
  return [...topics.values()].flatMap(({ id: topicId, partitions }) =>
    partitions.flatMap(({ leader }, index) =>
      leader === undefined ? { topicId, partition: partitionIndex(index) } : [],
    ),
  )
}

/** Returns what the cut must leave out, or undefined if it is complete. */
export function planGaps(
  image: MetadataImage,
  cut: CutTopics,
  { unavailable, transactional = [], shares = [] }: Outage,
): PointGaps | undefined {
  const inCut = new Map([...cut.copied, ...cut.coordinators].map((topic) => [topic.id, topic]))
  const located = (partitions: readonly Partition[]) =>
    [...new Map(partitions.map((one) => [partitionKey(one), one])).values()].flatMap(
      ({ topicId, partition }) => {
        const { name, partitions: all = [] } = inCut.get(topicId) ?? {}
        return name === undefined ? [] : { topic: name, partition, partitionCount: all.length }
      },
    )
  const lost = located(unavailable).map((one) => ({
    ...one,
    reason: `${one.topic}-${one.partition} was unavailable`,
  }))
  if (lost.length === 0) return undefined
  // Without their coordinator, transactions may have a commit marker in only some of their partitions.
  const coordinator = lost.find(({ topic }) => topic === transactionsTopic)
  for (const one of coordinator === undefined ? [] : located(transactional)) {
    const reason = `${one.topic}-${one.partition} had a transaction in progress while ${coordinator?.reason}`
    lost.push({ ...one, reason })
  }
  const isShard = ({ topic }: (typeof lost)[number]): boolean =>
    cut.coordinators.some(({ name }) => name === topic)
  const coordinators = lost.filter(isShard).map((one) => ({ ...one, groups: [] }))
  const reasons = new Map(lost.filter((one) => !isShard(one)).map((one) => [one.topic, one.reason]))
  const nameOf = (id: TopicId): string => image.topics.get(id)?.name ?? ''
  addDependents(reasons, {
    ownership: ownershipOf(image),
    names: cut.copied.map(({ name }) => name),
    coordinators,
    queues: shares.map(({ group, topicId }) => ({ group, topic: nameOf(topicId) })),
  })
  const topics = cut.copied.flatMap(({ id, name }) => {
    const reason = reasons.get(name)
    return reason === undefined ? [] : { id, name, reason }
  })
  return { topics: topics.toSorted((one, other) => (one.name < other.name ? -1 : 1)), coordinators }
}

interface Dependencies {
  readonly ownership: TopicOwnership
  readonly names: readonly string[]
  readonly coordinators: PointGaps['coordinators']
  readonly queues: readonly { readonly group: string; readonly topic: string }[]
}

/** Adds the topics that would be inconsistent without what `reasons` and `coordinators` lack. */
function addDependents(
  reasons: Map<string, string>,
  { ownership, names, coordinators, queues }: Dependencies,
): void {
  const add = (name: string, reason: string | undefined): void => {
    if (reason !== undefined && !reasons.has(name)) reasons.set(name, reason)
  }
  const shardOf = (topic: string, group: string): string | undefined =>
    coordinators.find((one) => one.topic === topic && isInShard(group, one))?.reason
  for (const name of names) {
    const { role, groups = [] } = ownership.ownerOf(name) ?? {}
    // State without its offsets would count the input twice.
    for (const id of ownership.possibleApplicationsOf(name)) add(name, shardOf(offsetsTopic, id))
    if (role !== 'retry') continue
    // A job that waits for its next attempt exists only as a scheduled record.
    add(name, reasons.get(scheduledTopic))
    for (const group of groups) add(name, shardOf(shareStateTopic, group))
  }
  // The iterator also visits the entries that are added meanwhile.
  for (const [name, reason] of reasons) {
    for (const other of ownership.unitOf(name)) add(other, reason)
    if (ownership.ownerOf(name)?.role !== 'retry') continue
    const readers = new Set(queues.flatMap(({ group, topic }) => (topic === name ? group : [])))
    for (const { group, topic } of queues) if (readers.has(group)) add(topic, reason)
  }
}

/** Names the groups of each missing coordinator shard, as far as an earlier restore point knows them. */
export function withGroupNames(gaps: PointGaps, earlier: readonly GroupsDocument[]): PointGaps {
  const byTopic = new Map([
    [offsetsTopic, earlier.flatMap(({ offsets }) => offsets.map(({ group }) => group))],
    [shareStateTopic, earlier.flatMap(({ shares }) => shares.map(({ group }) => group))],
  ])
  const coordinators = gaps.coordinators.map((shard) => {
    const known = [...new Set(byTopic.get(shard.topic))]
    return { ...shard, groups: known.filter((group) => isInShard(group, shard)).toSorted() }
  })
  return { ...gaps, coordinators }
}

/** Adds to each missing topic the last restore point that has it, given the newest readable one. */
export function withLastPoints(
  gaps: PointGaps,
  previous: { readonly name: string; readonly document: PointDocument } | undefined,
): PointGaps {
  const { topics: had = [], partial } = previous?.document ?? {}
  const lastPoints = new Map([
    ...(partial?.topics ?? []).map(({ id, lastPoint }) => [id, lastPoint] as const),
    ...had.map(({ id }) => [id, previous?.name] as const),
  ])
  const topics = gaps.topics.map((topic) => {
    const lastPoint = lastPoints.get(topic.id)
    return lastPoint === undefined ? topic : { ...topic, lastPoint }
  })
  return { ...gaps, topics }
}

/** The names of the older restore points that have the topics which this one lacks. */
export function lastPointsOf({ partial }: PointDocument): ReadonlySet<string> {
  return new Set(partial?.topics.flatMap(({ lastPoint }) => lastPoint ?? []))
}

/** Returns one sentence for each missing topic, then for each missing shard. `seriesId` completes the IDs of other restore points. */
export function describeGaps({ partial }: PointDocument, seriesId = 'SERIES'): readonly string[] {
  const topics = (partial?.topics ?? []).map(({ name, reason, lastPoint }) => {
    const last =
      lastPoint === undefined
        ? 'No earlier restore point has it.'
        : `The last restore point that has it is ${seriesId}/${parseInt(lastPoint)}.`
    return `${topicLabels.get(name) ?? `Topic ${name}`} is missing, because ${reason}. ${last}`
  })
  const shards = (partial?.coordinators ?? []).map(({ topic, partition, reason, groups }) => {
    if (topic === transactionsTopic)
      return `Topics with a transaction in progress are left out, because ${reason}.`
    const state = topic === offsetsTopic ? 'committed offsets' : 'queue states'
    const known = groups.length === 0 ? '' : ` They include ${groups.join(', ')}.`
    return `The groups in ${topic}-${partition} have no ${state}, because ${reason}.${known}`
  })
  return [...topics, ...shards]
}

const topicLabels = new Map([
  [scheduledTopic, `Topic ${scheduledTopic}, with all scheduled records and schedules,`],
  [schemasTopic, `Topic ${schemasTopic}, with all schemas,`],
])

function isInShard(group: string, shard: PointGaps['coordinators'][number]): boolean {
  return coordinatorPartition(group, shard.partitionCount) === shard.partition
}
