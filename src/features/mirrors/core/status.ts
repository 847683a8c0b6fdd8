/**
 * Builds a mirror's status from the metadata image, the reports of its partition leaders and the source's end offsets.
 */
import {
  offset,
  partitionIndex,
  type PartitionIndex,
  type TopicId,
  partitionKey,
} from '../../../base/id.ts'
import {
  type MirrorPartitionReport,
  type MirrorPartitionStatus,
  type MirroredTopicStatus,
  type MirrorStatus,
  type TornTransaction,
} from './api/mirrors.ts'
import { type UnfinishedTransaction } from '../../../protocol/core/api/mirror-state.ts'
import { type NodeConfigContext, topicConfig } from '../../../config/effective-config.ts'
import { isCompacted } from '../../../config/settings/topic-settings.ts'
import { type MetadataImage } from '../../../cluster/metadata/core/image/image.ts'
import { mirrorStateAt, topicsOfMirror } from '../../../cluster/metadata/core/image/mirrors.ts'
import { missingTopicsOf, promotionReportOf } from './stored-reports.ts'
import {
  type MirroredTopicRecord,
  type MirrorRecord,
} from '../../../cluster/metadata/core/records/mirror.ts'

/** The current state of a source topic. A partition whose leader did not respond has no end offset. */
export interface SourceEnds {
  readonly id: string | undefined
  readonly partitions: readonly { readonly leaderEpoch: number; readonly endOffset?: number }[]
}

export interface StatusContext {
  readonly image: MetadataImage
  readonly nodeConfig: NodeConfigContext
  readonly mirror: MirrorRecord
  /** Reports from current leaders only, keyed by `partitionKey`. */
  readonly reports: ReadonlyMap<string, MirrorPartitionReport>
  /**
   * The source topics that are mirrored or match the mirror's patterns, by name. Undefined if the source did not
   * respond or was not queried.
   */
  readonly source: ReadonlyMap<string, SourceEnds> | undefined
  readonly problems: readonly string[]
}

interface TopicIdPartition {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
}

export function mirrorStatus(context: StatusContext): MirrorStatus {
  const { image, mirror, source } = context
  const { sourceId, phase, settings, promotedNames, users } = mirror
  const { from, bytesPerSecondMax } = settings
  const topics = topicsOfMirror(image.mirrors, sourceId)
    .map((topic) => topicStatus(context, topic))
    .toSorted((one, other) => (one.name < other.name ? -1 : 1))
  const counts = new Map(topics.map(({ name, partitions }) => [name, partitions.length]))
  const missing = [...(source ?? [])]
    .filter(([name, { partitions }]) => (counts.get(name) ?? 0) < partitions.length)
    .flatMap(([name]) => (promotedNames.includes(name) ? [] : [name]))
  // Without a fresh list of the source's topics, the last stored list of missing topics is used.
  const isListed = source !== undefined && phase === 'running'
  const stored = isListed
    ? []
    : missingTopicsOf(image, sourceId).filter(({ name }) => !counts.has(name))
  return {
    sourceId,
    from,
    pattern: settings.topics,
    phase,
    ...(bytesPerSecondMax !== undefined && { bytesPerSecondMax }),
    topics,
    missing: [...missing, ...stored.map(({ name }) => name)],
    problems: [...new Set([...context.problems, ...stored.map(({ reason }) => reason)])],
    usersWithoutPassword: users.filter((name) => !image.users.has(name)),
    torn: tornTransactionsOf(context),
  }
}

/**
 * Lists the transactions that promotions of the mirror's topics aborted. The order is deterministic for a given image.
 */
export function abortedTransactionsOf(
  image: MetadataImage,
  sourceId: string,
): readonly (TopicIdPartition & { readonly cut: UnfinishedTransaction })[] {
  return topicsOfMirror(image.mirrors, sourceId).flatMap(({ topicId }) =>
    [...(image.mirrors.copies.get(topicId)?.entries() ?? [])].flatMap(([partition, { cut }]) =>
      (cut?.aborted ?? []).map((aborted) => ({ cut: aborted, topicId, partition })),
    ),
  )
}

function tornTransactionsOf({ image, mirror, reports }: StatusContext): readonly TornTransaction[] {
  const aborted = abortedTransactionsOf(image, mirror.sourceId)
  const nameOf = ({ topicId, partition }: TopicIdPartition): string =>
    `${image.topics.get(topicId)?.name ?? topicId}-${partition}`
  return [...reports.values()].flatMap((report) =>
    report.commits.flatMap(({ index, isCertain }) => {
      const transaction = aborted[index]
      if (transaction === undefined || partitionKey(transaction) === partitionKey(report)) return []
      const { producerId, first: firstOffset } = transaction.cut
      const partitionNames = { abortedIn: nameOf(transaction), committedIn: nameOf(report) }
      return [{ producerId, firstOffset, isCertain, ...partitionNames }]
    }),
  )
}

function topicStatus(context: StatusContext, mirrored: MirroredTopicRecord): MirroredTopicStatus {
  const { name = '', partitions = [] } = context.image.topics.get(mirrored.topicId) ?? {}
  const report = promotionReportOf(context.image, mirrored)
  return {
    ...(report !== undefined && { report }),
    name,
    phase: mirrored.phase,
    isCompacted: isCompacted(topicConfig(context.image, context.nodeConfig, name)),
    areGroupsBehind: mirrored.areGroupsBehind,
    partitions: partitions.map((_, index) =>
      partitionStatus(context, mirrored, { name, partition: partitionIndex(index) }),
    ),
  }
}

function partitionStatus(
  { image, mirror, reports, source }: StatusContext,
  { topicId, phase, sourceEnds, sourceTopicId }: MirroredTopicRecord,
  { name, partition }: { readonly name: string; readonly partition: PartitionIndex },
): MirrorPartitionStatus {
  const { halt, cut } = mirrorStateAt(image.mirrors, { topicId, partition })
  const report = reports.get(partitionKey({ topicId, partition }))
  const sourceTopic = source?.get(name)
  const sourcePartition =
    sourceTopic?.id === sourceTopicId ? sourceTopic?.partitions[partition] : undefined
  const sourceEnd = phase === 'promoted' ? sourceEnds[partition] : sourcePartition?.endOffset
  const endOffset = cut?.endOffset ?? report?.highWatermark
  const common = {
    partition,
    ...(endOffset !== undefined && { endOffset }),
    ...(sourceEnd !== undefined && { sourceEndOffset: offset(sourceEnd) }),
    openTransactionCount: cut?.aborted.length ?? report?.openTransactionCount ?? 0,
  }
  const waiting = (message: string): MirrorPartitionStatus => ({
    ...common,
    state: 'waiting',
    message,
  })
  if (phase !== 'copying') {
    const problem = report === undefined ? noLeader : report.problem
    const message = phase === 'promoted' ? halt?.message : problem
    return { ...common, state: phase, ...(message !== undefined && { message }) }
  }
  if (halt !== undefined) return { ...common, state: 'stopped', message: halt.message }
  if (mirror.phase === 'stopped') return waiting('the mirror is stopped')
  if (report === undefined) return waiting(noLeader)
  if (report.problem !== undefined) return waiting(report.problem)
  if (sourceEnd === undefined) return waiting('the end offset of the source is unknown')
  // Equal end offsets prove nothing if the source's leader has changed since the histories were compared.
  const isCompared = report.sourceEpoch === sourcePartition?.leaderEpoch
  return {
    ...common,
    state: isCompared && report.highWatermark >= sourceEnd ? 'caught-up' : 'behind',
  }
}

const noLeader = 'its leader in this cluster is not responding'
