/** Says the state of mirrors, and the outcome of a promotion, to people. */
import {
  type CopyStatus,
  type MirroredTopicStatus,
  type MirrorStatus,
} from '../../core/api/mirrors.ts'
import { someOf } from '../../core/mirror/names.ts'
import { rateText } from './move-throttle.ts'
import { type Table } from './shell.ts'

/** A topic shows the first of these that one of its partitions has. */
const worstFirst: readonly CopyStatus['state'][] = [
  'stopped',
  'waiting',
  'behind',
  'promoting',
  'caught-up',
  'promoted',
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
    head: [byPartition ? 'PARTITION' : 'TOPIC', 'STATE', 'END', 'BEHIND', 'OPEN', 'FROM'],
    rows,
  }
}

/** A sentence for each thing that needs somebody. */
export function remarksOn(mirror: MirrorStatus): readonly string[] {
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
          ? `has stopped: ${message}. To take it as it is, promote it by --now. This begins it anew: sluice mirror restart --topics ${name}`
          : `waits: ${message}.`
      byMessage.set(what, [...(byMessage.get(what) ?? []), `${name}-${partition}`])
    }
  const isLimited = bytesPerSecondMax !== undefined && phase !== 'stopped'
  return [
    ...Array.from(byMessage, ([what, names]) => `${someOf(names)} ${what}`),
    ...(missing.length > 0
      ? [`Not here yet, or not with all partitions: ${someOf(missing)}.`]
      : []),
    ...problems,
    ...(isLimited ? [`The copy is held to ${rateText(bytesPerSecondMax)}.`] : []),
    ...usersRemark(users),
  ]
}

/** `isWhole`: the copies have all that the source had. */
export function promotionLines(mirror: MirrorStatus): {
  readonly lines: readonly string[]
  readonly isWhole: boolean
} {
  const { topics, torn, missing, problems } = mirror
  const losses = [
    ...topics.flatMap(lossesOf),
    ...torn.map(
      ({ producerId, abortedIn, firstOffset, committedIn, isCertain }) =>
        `${isCertain ? 'Torn' : 'Perhaps torn'}: the transaction of producer ${producerId} from offset ${firstOffset} of ${abortedIn} is aborted there, and committed in ${committedIn}.`,
    ),
    ...(missing.length > 0 ? [`Not here, or not with all partitions: ${missing.join(', ')}.`] : []),
  ]
  const names = topics.map(({ name }) => name).join(', ')
  const next = losses.length === 0 ? ' Nothing was left behind: programs can go on here.' : ''
  const lines = [
    `Promoted: ${names}.${next}`,
    ...losses,
    ...problems,
    ...usersRemark(mirror.usersWithoutPassword),
  ]
  return { lines, isWhole: losses.length === 0 }
}

function lossesOf({
  name,
  partitions,
  isCompacted,
  areGroupsBehind,
}: MirroredTopicStatus): readonly string[] {
  const keys = isCompacted
    ? ' Keys may be missing: the source may have compacted away their older records.'
    : ''
  const lines = partitions.flatMap(
    ({ partition, endOffset = 0, sourceEndOffset, openTransactionCount: count, message }) => {
      const where = `${name}-${partition}`
      const behind =
        sourceEndOffset === undefined
          ? `${where} ends at ${endOffset}, and the source did not say where it ends.${keys}`
          : `${where} lacks offsets ${endOffset} to ${sourceEndOffset - 1} of the source.${keys}`
      return [
        ...(message === undefined ? [] : [`${where} had stopped: ${message}.`]),
        ...((sourceEndOffset ?? Infinity) > endOffset ? [behind] : []),
        ...(count > 0
          ? [
              `${where}: ${count} open ${count === 1 ? 'transaction was' : 'transactions were'} aborted.`,
            ]
          : []),
      ]
    },
  )
  const groups = `Groups may be behind in ${name}: their offsets could not be copied a last time.`
  return areGroupsBehind ? [...lines, groups] : lines
}

function usersRemark(users: readonly string[]): readonly string[] {
  const [first] = users
  if (first === undefined) return []
  const name = /^[\w.@-]+$/.test(first) ? first : 'NAME'
  return [
    `Users of the source who have no password here: ${someOf(users, 20)}. This sets one: sluice user set ${name}`,
  ]
}

/** State, end, offsets behind, open transactions; `?` where a leader or the source did not say. */
function cellsOf(partitions: readonly CopyStatus[]): readonly string[] {
  const sum = (of: (one: CopyStatus) => number): string => {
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
