/** Turns the options of `sluice consume` into a plan: where reading starts in each partition, and where it ends. */
import { type Isolation } from '../../../core/api/fetch.ts'
import { type SubscribeOptions } from '../../../engine/client/consumer.ts'
import { type Client } from '../../sdk/client.ts'
import { CommandError } from '../../operations/failure.ts'
import { partitionsToRead, withLeaders } from './leaderless-partitions.ts'
import { offsetsOf, remarkOnPosition } from './offsets.ts'
import { type Shell } from '../shell.ts'
import { positionOf, type StartPosition } from '../../operations/positions.ts'

/** The options that say which records are read. */
export interface RangeOptions {
  readonly from?: string
  readonly until?: string
  readonly max?: string
  readonly partition?: string
  readonly follow?: boolean
  readonly isolation: string
}

/** Those options, as far as they can be understood without the cluster. */
export interface WantedRange {
  readonly options: RangeOptions
  readonly position: StartPosition
  readonly isolation: Isolation
  /** Whether reading goes on with records that come later. */
  readonly isFollowed: boolean
  /** Whether the command may wait for records that nobody has written yet. */
  readonly mayWait: boolean
}

/** The consumer's options, and when it has read enough. */
export interface ConsumePlan {
  readonly subscribe: Pick<SubscribeOptions, 'from' | 'partitions'>
  /** The partitions in which there are records to read, each with the offset before which reading ends. */
  readonly ends: Map<number, number>
  /** Partitions that are left out, since they have no leader. */
  readonly missing: readonly number[]
}

/** How long a partition may take to find a leader before the others are read without it. */
const patienceMsMax = 5000

/** Understands the options. Throws `CommandError` for one that makes no sense. */
export function wantedRange(options: RangeOptions, shell: Shell): WantedRange {
  const { from, follow, until, max, isolation } = options
  const position = positionOf(from ?? (follow === true ? 'latest' : 'earliest'), '--from')
  remarkOnPosition(shell, position, '--from')
  if (isolation !== 'committed' && isolation !== 'uncommitted')
    throw new CommandError(
      'USAGE',
      `--isolation takes committed or uncommitted, not '${isolation}'.`,
    )
  const isFollowed =
    until === undefined && (follow === true || max !== undefined || position === 'latest')
  return { options, position, isolation, isFollowed, mayWait: isFollowed || isOffset(until) }
}

/** Looks up starts and ends, and remarks on those that are not what was asked for. */
export async function planConsume(
  client: Client,
  shell: Shell,
  range: WantedRange & { readonly topic: string; readonly signal: AbortSignal },
): Promise<ConsumePlan> {
  const { topic, signal, options, position, isFollowed, isolation } = range
  // With --follow the other partitions are read at once; with a short --timeout, while half of it is left.
  const limitMs = isFollowed ? 0 : (shell.options.timeoutMs ?? Infinity) / 2
  const wanted = { text: options.partition, patienceMs: Math.min(patienceMsMax, limitMs), signal }
  const remarks = new Set<string>()
  const { starts, ends, leaderless } = await withLeaders(async () => {
    const { led, leaderless } = await partitionsToRead(client, topic, wanted)
    const within = { partitions: led, signal }
    const tell = (text: string): void => void remarks.add(text) // each only once
    const starts = await startsOf(client, topic, { position, within, isFollowed, tell })
    const stops = isFollowed
      ? undefined
      : await stopsOf(client, topic, { options, isolation, within, tell })
    return { starts, ends: endsOf(starts, stops), leaderless }
  })
  for (const remark of remarks) shell.note(remark)
  if (ends.size === 0 && position !== 'earliest' && leaderless.length === 0)
    shell.note(
      `There are no records between --from ${options.from ?? 'latest'} and ${options.until ?? 'the end'}.`,
    )
  if (isOffset(options.until)) await noteWaiting(client, shell, { topic, ends, signal, isolation })
  if (isFollowed) for (const partition of leaderless) ends.set(partition, Infinity)
  const isWhole = isFollowed && options.partition === undefined // partitions that are added later, too
  return {
    subscribe: {
      from: startFor(position, starts),
      ...(!isWhole && { partitions: [...ends.keys()] }),
    },
    ends,
    missing: isFollowed ? [] : leaderless,
  }
}

/**
 * The offset from which each partition is read: the one that was asked for or, if the partition does not have
 * it, the nearest. Then `tell` gets a remark. For `--follow` from a position that leaders find themselves, such
 * as the end, no offset is needed: all are 0.
 */
async function startsOf(
  client: Client,
  topic: string,
  of: {
    readonly position: StartPosition
    readonly within: { readonly partitions: readonly number[]; readonly signal: AbortSignal }
    readonly isFollowed: boolean
    readonly tell: (text: string) => void
  },
): Promise<ReadonlyMap<number, number>> {
  const { position, within, isFollowed, tell } = of
  const isCounted = typeof position === 'object' && 'beforeEnd' in position
  if (isFollowed && typeof position !== 'number' && !isCounted)
    return new Map(within.partitions.map((partition) => [partition, 0]))
  const wanted = await offsetsOf(client, topic, { position, within })
  if (typeof position !== 'number' && !isCounted) return wanted
  const first = await offsetsOf(client, topic, { position: 'earliest', within })
  const last = isFollowed
    ? await offsetsOf(client, topic, { position: 'latest', within })
    : undefined
  return new Map(
    Array.from(wanted, ([partition, offset]) => {
      const start = first.get(partition) ?? 0
      const end = last?.get(partition) ?? Infinity
      if (offset < start && !isCounted)
        tell(`${topic}-${partition} starts at ${start}: earlier records have been deleted.`)
      if (offset > end) tell(`${topic}-${partition} ends at ${end}: following from there.`)
      return [partition, Math.min(Math.max(offset, start), end)]
    }),
  )
}

/**
 * Where to begin. One position for all partitions is better where it is possible: partitions that have no leader
 * yet start there, too.
 */
function startFor(
  position: StartPosition,
  starts: ReadonlyMap<number, number>,
): NonNullable<SubscribeOptions['from']> {
  const isCounted = typeof position === 'object' && 'beforeEnd' in position
  const isMoved = typeof position === 'number' && [...starts.values()].some((at) => at !== position)
  return isCounted || isMoved ? ({ partition }) => starts.get(partition) ?? 'earliest' : position
}

/**
 * The offset before which reading of each partition ends. Unless it is an offset that was asked for, that is
 * not behind an open transaction: the command would wait for its end.
 */
async function stopsOf(
  client: Client,
  topic: string,
  of: {
    readonly options: RangeOptions
    readonly isolation: Isolation
    readonly within: { readonly partitions: readonly number[]; readonly signal: AbortSignal }
    readonly tell: (text: string) => void
  },
): Promise<ReadonlyMap<number, number>> {
  const { options, isolation, within, tell } = of
  const position = options.until === undefined ? 'latest' : positionOf(options.until, '--until')
  const stops = await offsetsOf(client, topic, { position, within })
  if (isolation === 'uncommitted' || typeof position === 'number') return stops
  const readable = await offsetsOf(client, topic, { position: 'latest', within, isolation })
  return new Map(
    Array.from(stops, ([partition, stop]) => {
      const end = readable.get(partition) ?? stop
      if (end < stop)
        tell(
          `${topic}-${partition} is read up to offset ${end}, where a transaction is open. To read further, use --isolation uncommitted.`,
        )
      return [partition, Math.min(stop, end)]
    }),
  )
}

/**
 * The partitions in which there are records to read, with the offset before which reading ends; Infinity when
 * they are followed.
 */
function endsOf(
  starts: ReadonlyMap<number, number>,
  stops: ReadonlyMap<number, number> | undefined,
): Map<number, number> {
  const ends = Array.from(starts, ([partition, start]) => ({
    partition,
    start,
    end: stops === undefined ? Infinity : (stops.get(partition) ?? 0),
  }))
  return new Map(
    ends.filter(({ start, end }) => start < end).map(({ partition, end }) => [partition, end]),
  )
}

/** Says that the command waits for an offset that does not exist yet, so that it does not look as if it hung. */
async function noteWaiting(
  client: Client,
  shell: Shell,
  of: {
    readonly topic: string
    readonly ends: ReadonlyMap<number, number>
    readonly isolation: Isolation
    readonly signal: AbortSignal
  },
): Promise<void> {
  const { topic, ends, signal, isolation } = of
  const within = { partitions: [...ends.keys()], signal }
  const present = await offsetsOf(client, topic, { position: 'latest', within, isolation })
  for (const [partition, end] of ends) {
    const last = present.get(partition) ?? 0
    if (last < end)
      shell.note(`${topic}-${partition} ends at ${last}: waiting for it to reach ${end}.`)
  }
}

function isOffset(until: string | undefined): boolean {
  return /^\d+$/.test(until ?? '')
}
