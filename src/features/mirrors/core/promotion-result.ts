/** Collects everything that differs from the source after a promotion into the one list that the SDK returns and the CLI prints. */
import {
  type MirrorPartitionStatus,
  type MirroredTopicStatus,
  type MirrorStatus,
  type TornTransaction,
} from './api/mirrors.ts'
import { type MirrorDifference } from '../../../protocol/core/api/mirror-state.ts'

/** The status of the promoted topics, and how they differ from the source. */
export interface PromotionResult extends MirrorStatus {
  /** Empty only if both clusters were compared after mirroring ended and found equal. */
  readonly differences: readonly MirrorDifference[]
}

/**
 * `earlierProblems` are the mirror's problems before the promotion. They are included if a topic has no promotion
 * report.
 */
export function promotionResult(
  mirror: MirrorStatus,
  earlierProblems: readonly string[],
): PromotionResult {
  const { topics, torn, missing } = mirror
  const reports = topics.flatMap(({ report }) => report ?? [])
  const reported = reports.flatMap(({ differences }) => differences)
  const hasPartitionDifference = (name: string): boolean =>
    reported.some(({ kind, topic }) => kind === 'partitions' && topic === name)
  const all = [
    ...topics.flatMap(topicDifferences),
    ...torn.map(tornDifference),
    ...missing.filter((name) => !hasPartitionDifference(name)).map(missingDifference),
    ...reported,
  ]
  const earlier = (reports.length < topics.length ? earlierProblems : [])
    .filter((problem) => !mirror.problems.includes(problem))
    .map((problem) => `Before the promotion: ${problem}`)
  const problems = [
    ...mirror.problems,
    ...reported.map(({ message }) => message),
    ...reports.flatMap((report) => report.problems),
    ...earlier,
  ]
  // ACL and share group differences appear in every topic's report, so duplicates are removed.
  const differences = [...new Map(all.map((one) => [one.message, one])).values()]
  return { ...mirror, differences, problems: [...new Set(problems)] }
}

function topicDifferences(status: MirroredTopicStatus): readonly MirrorDifference[] {
  const { name: topic, partitions, areGroupsBehind, report } = status
  const differences = partitions.flatMap((partition) => partitionDifferences(status, partition))
  if (areGroupsBehind) {
    const message = `Committed offsets for ${topic} may be stale: their final synchronization failed.`
    differences.push({ kind: 'offset', topic, message })
  }
  if (report === undefined) {
    const message = `The settings, ACLs and committed offsets of ${topic} were not compared with the source.`
    differences.push({ kind: 'unchecked', topic, message })
  }
  return differences
}

function partitionDifferences(
  { name: topic, isCompacted }: MirroredTopicStatus,
  {
    partition,
    endOffset,
    sourceEndOffset,
    openTransactionCount: count,
    message: halt,
  }: MirrorPartitionStatus,
): MirrorDifference[] {
  const differences: MirrorDifference[] = []
  const add = (kind: MirrorDifference['kind'], text: string): void => {
    differences.push({ kind, topic, partition, message: `${topic}-${partition}${text}` })
  }
  const end = endOffset ?? 0
  const keys = isCompacted
    ? ' Keys may be missing: the source may have compacted away their older records.'
    : ''
  if (halt !== undefined) add('records', ` had stopped: ${halt}.`)
  if (sourceEndOffset === undefined)
    add('records', ` ends at ${end}, and the end offset of the source is unknown.${keys}`)
  else if (sourceEndOffset > end)
    add('records', ` lacks offsets ${end} to ${sourceEndOffset - 1} of the source.${keys}`)
  else if (sourceEndOffset < end)
    add('records', ` has offsets ${sourceEndOffset} to ${end - 1}, which the source has lost.`)
  if (count > 0)
    add(
      'transaction',
      `: ${count} open ${count === 1 ? 'transaction was' : 'transactions were'} aborted.`,
    )
  return differences
}

function tornDifference(torn: TornTransaction): MirrorDifference {
  const { producerId, abortedIn, firstOffset, committedIn, isCertain } = torn
  const message = `${isCertain ? 'Partial' : 'Possibly partial'} commit: the transaction of producer ${producerId} from offset ${firstOffset} of ${abortedIn} is aborted there, and committed in ${committedIn}.`
  return { kind: 'transaction', message }
}

function missingDifference(topic: string): MirrorDifference {
  const message = `Topic ${topic} of the source is not mirrored here, or only some of its partitions are.`
  return { kind: 'topic', topic, message }
}
