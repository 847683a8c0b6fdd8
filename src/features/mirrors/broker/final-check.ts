/**
 * Decides whether the promotion of sealed topics can finish, and compares their partition counts and log start offsets
 * with the source. All its input was read after the topics were sealed. The controller adds the comparison of configs
 * and ACLs.
 */
import { assert } from '../../../base/assert.ts'
import { offset, partitionIndex, partitionKey } from '../../../base/id.ts'
import { type NoteCopiesRequest } from '../core/api/mirrors.ts'
import { type MirrorDifference } from '../../../protocol/core/api/mirror-state.ts'
import { type MetadataImage } from '../../../cluster/metadata/core/image/image.ts'
import { limitedReport } from '../core/stored-reports.ts'
import { type MirroredTopicRecord } from '../../../cluster/metadata/core/records/mirror.ts'
import { type SourceEnds } from '../core/status.ts'
import { type GroupSyncResult } from './group-sync.ts'
import { type SourceScan } from './source-scan.ts'

export interface FinalCheckInput {
  readonly image: MetadataImage
  /** Undefined if the scan of the source did not complete. */
  readonly scan: SourceScan | undefined
  readonly groups: GroupSyncResult
  readonly starts: ReadonlyMap<string, SourceEnds>
  readonly ends: ReadonlyMap<string, SourceEnds>
}

type FinishedPromotion = NoteCopiesRequest['promoted'][number]

/** Returns undefined while the promotion must wait for an unavailable part of either cluster. */
export function finishPromotion(
  mirrored: MirroredTopicRecord,
  input: FinalCheckInput,
): FinishedPromotion | undefined {
  const { topicId, sourceTopicId, isNow, phase } = mirrored
  const { image, scan, groups } = input
  assert(phase === 'promoting', 'only a topic that is being promoted is finished')
  const topic = image.topics.get(topicId)?.name
  if (topic === undefined) return undefined
  const sourceTopic = input.ends.get(topic)
  const isGone =
    sourceTopic === undefined || (sourceTopic.id !== undefined && sourceTopic.id !== sourceTopicId)
  const sourceEnds = isGone ? undefined : offsetsOf(sourceTopic)
  const bounds = sourceEnds && boundDifferences(mirrored, topic, input)
  const areGroupsBehind = !groups.isComplete(topic)
  const isCompared = bounds !== undefined && !areGroupsBehind
  if (!isNow && (scan === undefined || !(isCompared || isGone))) return undefined
  const finished = { topicId, sourceEnds: sourceEnds?.map(offset) ?? [], areGroupsBehind }
  if (scan === undefined) return finished
  const unknown: MirrorDifference = isGone
    ? {
        kind: 'topic',
        topic,
        message: `The source no longer shows the topic that ${topic} was mirrored from.`,
      }
    : {
        kind: 'unchecked',
        topic,
        message: `The start offsets of ${topic} were not compared with the source.`,
      }
  const found = [...scan.leftOut.differences, ...groups.differences]
  const differences = [
    ...(bounds ?? [unknown]),
    ...found.filter((one) => (one.topic ?? topic) === topic),
  ]
  const problems = [...scan.leftOut.problems, ...(areGroupsBehind ? groups.problems : [])]
  return { ...finished, report: limitedReport(topic, { differences, problems }) }
}

/** Returns undefined unless the source leader of every partition has responded. */
function offsetsOf(listed: SourceEnds | undefined): readonly number[] | undefined {
  const offsets = listed?.partitions.flatMap(({ endOffset }) => endOffset ?? []) ?? []
  return offsets.length > 0 && offsets.length === listed?.partitions.length ? offsets : undefined
}

/**
 * Compares the partition counts and the log start offsets. Returns undefined if a leader in either cluster has not
 * responded.
 */
function boundDifferences(
  { topicId }: MirroredTopicRecord,
  topic: string,
  { image, starts, groups }: FinalCheckInput,
): readonly MirrorDifference[] | undefined {
  const sourceStarts = offsetsOf(starts.get(topic))
  if (sourceStarts === undefined) return undefined
  const count = image.topics.get(topicId)?.partitions.length ?? 0
  const differences: MirrorDifference[] = []
  if (count !== sourceStarts.length) {
    const message = `${topic} has ${count} ${count === 1 ? 'partition' : 'partitions'} here and ${sourceStarts.length} at the source.`
    differences.push({ kind: 'partitions', topic, message })
  }
  for (const [index, sourceStart] of sourceStarts.slice(0, count).entries()) {
    const partition = partitionIndex(index)
    const report = groups.reports.get(partitionKey({ topicId, partition }))
    if (report === undefined) return undefined
    const { startOffset } = report
    if (startOffset === sourceStart) continue
    const message = `${topic}-${partition} starts at offset ${startOffset} here and at ${sourceStart} at the source.`
    differences.push({ kind: 'log-start', topic, partition, message })
  }
  return differences
}
