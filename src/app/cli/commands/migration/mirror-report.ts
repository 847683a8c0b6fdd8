/** Formats the status of mirrors and the result of a promotion as tables and notes. */
import {
  type MirrorPartitionStatus,
  type MirrorDifference,
  type MirrorStatus,
} from '../../../../core/api/mirrors.ts'
import { summarizeNames } from '../../../../core/mirror/names.ts'
import { type PromotionResult } from '../../../../core/mirror/promotion-result.ts'
import { rateText } from '../cluster/reassign-throttle.ts'
import { type Table } from '../../shell.ts'

/** A topic is shown with the first of these states that any of its partitions has. */
const worstFirst: readonly MirrorPartitionStatus['state'][] = [
  'stopped',
  'waiting',
  'behind',
  'promoting',
  'caught-up',
  'promoted',
]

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

/** One note for each condition that needs the operator's attention. */
export function mirrorNotes(mirror: MirrorStatus): readonly string[] {
  const {
    topics,
    missing,
    problems,
    usersWithoutPassword: users,
    bytesPerSecondMax,
    phase,
  } = mirror
  const byMessage = new Map<string, string[]>()
  for (const { name, partitions } of topics)
    for (const { partition, state, message } of partitions) {
      if (message === undefined || state === 'promoted') continue
      const what =
        state === 'stopped'
          ? `has stopped: ${message}. To keep it as it is, promote it with --now. To mirror it again from the start: sluice mirror restart --topics ${name}`
          : `is waiting: ${message}.`
      byMessage.set(what, [...(byMessage.get(what) ?? []), `${name}-${partition}`])
    }
  const isLimited = bytesPerSecondMax !== undefined && phase !== 'stopped'
  return [
    ...Array.from(byMessage, ([what, names]) => `${summarizeNames(names)} ${what}`),
    ...(missing.length > 0
      ? [`Not created yet, or missing partitions: ${summarizeNames(missing)}.`]
      : []),
    ...problems,
    ...(isLimited ? [`The mirror is throttled to ${rateText(bytesPerSecondMax)}.`] : []),
    ...missingPasswordsNote(users),
  ]
}

/** `isComplete` is true if no record, topic, partition or committed offset differs from the source. */
export function promotionLines(result: PromotionResult): {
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
    isComplete: !differences.some(({ kind }) => dataKinds.includes(kind)),
  }
}

function missingPasswordsNote(users: readonly string[]): readonly string[] {
  const [first] = users
  if (first === undefined) return []
  const name = /^[\w.@-]+$/.test(first) ? first : 'NAME'
  return [
    `Source users without a password on this cluster: ${summarizeNames(users, 20)}. To set one: sluice user set ${name}`,
  ]
}

/**
 * The STATE, END, LAG and OPEN (transactions) cells. A cell is `?` if a leader or the source did not report the value.
 */
function cellsOf(partitions: readonly MirrorPartitionStatus[]): readonly string[] {
  const sum = (of: (one: MirrorPartitionStatus) => number): string => {
    const total = partitions.reduce((all, one) => all + of(one), 0)
    return Number.isNaN(total) ? '?' : String(total)
  }
  return [
    worstFirst.find((state) => partitions.some((one) => one.state === state)) ?? '',
    sum(({ endOffset = NaN }) => endOffset),
    sum(({ endOffset = NaN, sourceEndOffset = NaN }) => Math.max(0, sourceEndOffset - endOffset)),
    sum(({ openTransactionCount, state }) => (state === 'promoted' ? 0 : openTransactionCount)),
  ]
}
