/** The progress of mirrors and the conditions that need attention, for `sluice mirror` and the HTTP API. */
import { type MirrorPartitionStatus, type MirrorStatus } from '../core/api/mirrors.ts'
import { summarizeNames } from '../../../base/counted.ts'
import { rateText } from '../../../app/doctor/format-units.ts'

/** A topic is shown with the first of these states that any of its partitions has. */
const worstFirst: readonly MirrorPartitionStatus['state'][] = [
  'stopped',
  'waiting',
  'behind',
  'promoting',
  'caught-up',
  'promoted',
]

/** The totals of some partitions. A value is null if a leader or the source did not report it. */
export function mirrorProgress(partitions: readonly MirrorPartitionStatus[]): {
  readonly state: string
  readonly endOffset: number | null
  readonly lag: number | null
  readonly openTransactionCount: number | null
} {
  const sum = (of: (one: MirrorPartitionStatus) => number): number | null => {
    const total = partitions.reduce((all, one) => all + of(one), 0)
    return Number.isNaN(total) ? null : total
  }
  return {
    state: worstFirst.find((state) => partitions.some((one) => one.state === state)) ?? '',
    endOffset: sum(({ endOffset = NaN }) => endOffset),
    lag: sum(({ endOffset = NaN, sourceEndOffset = NaN }) =>
      Math.max(0, sourceEndOffset - endOffset),
    ),
    openTransactionCount: sum((one) => {
      if (one.state === 'promoted') return 0
      return one.endOffset === undefined ? NaN : one.openTransactionCount
    }),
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
      byMessage.getOrInsert(what, []).push(`${name}-${partition}`)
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

export function missingPasswordsNote(users: readonly string[]): readonly string[] {
  const [first] = users
  if (first === undefined) return []
  const name = /^[\w.@-]+$/.test(first) ? first : 'NAME'
  return [
    `Source users without a password on this cluster: ${summarizeNames(users, 20)}. To set one: sluice user set ${name}`,
  ]
}
