/** Formats the status of mirrors and the result of a promotion as tables and notes. */
import { type MirrorPartitionStatus, type MirrorStatus } from '../core/api/mirrors.ts'
import { type MirrorDifference } from '../../../protocol/core/api/mirror-state.ts'
import { isMissingPosition } from '../core/missing-positions.ts'
import { type PromotionResult } from '../core/promotion-result.ts'
import { mirrorProgress, missingPasswordsNote } from '../admin/mirror-status.ts'
import { type Table } from '../../../app/cli/shell.ts'

/** The kinds of difference that make an application miss records or process them again. */
const dataKinds: readonly MirrorDifference['kind'][] = [
  'records',
  'transaction',
  'topic',
  'partitions',
  'offset',
]

export function statusTable(mirrors: readonly MirrorStatus[], byPartition: boolean): Table {
  const rows = mirrors.flatMap(({ from, topics }) =>
    topics.flatMap(({ name, partitions }) =>
      byPartition
        ? partitions.map((one) => [`${name}-${one.partition}`, ...cellsOf([one]), from])
        : [[name, ...cellsOf(partitions), from]],
    ),
  )
  return {
    head: [byPartition ? 'PARTITION' : 'TOPIC', 'STATE', 'END', 'LAG', 'OPEN', 'FROM'],
    rows,
  }
}

/**
 * `isComplete` is true if no record, topic, partition or committed offset differs from the source. `isForced` accepts
 * the groups whose positions cannot be mirrored.
 */
export function promotionLines(
  result: PromotionResult,
  isForced = false,
): {
  readonly lines: readonly string[]
  readonly isComplete: boolean
} {
  const { topics, differences, problems, usersWithoutPassword } = result
  const differing = differences.map(({ message }) => message)
  const notes = [
    ...problems.filter((problem) => !differing.includes(problem)),
    ...missingPasswordsNote(usersWithoutPassword),
  ]
  const exceptions = notes.length > 0 ? ', except as noted below' : ''
  const verdict =
    differences.length > 0
      ? 'These differ from the source or could not be compared:'
      : `Nothing was left behind${exceptions}. Applications can switch to this cluster.`
  const names = topics.map(({ name }) => name).join(', ')
  return {
    lines: [`Promoted: ${names}. ${verdict}`, ...differing, ...notes],
    isComplete: !differences.some(
      ({ kind, message }) => dataKinds.includes(kind) || (!isForced && isMissingPosition(message)),
    ),
  }
}

/**
 * The STATE, END, LAG and OPEN (transactions) cells. A cell is `?` if a leader or the source did not report the value.
 */
function cellsOf(partitions: readonly MirrorPartitionStatus[]): readonly string[] {
  const { state, endOffset, lag, openTransactionCount } = mirrorProgress(partitions)
  return [state, ...[endOffset, lag, openTransactionCount].map((value) => String(value ?? '?'))]
}
