/** Turns the options of `sluice consume` into a plan: the start and end offset of each partition. */
import { type Isolation } from '../../../protocol/core/api/fetch.ts'
import { type SubscribeOptions } from '../../../client/consumer/consumer.ts'
import { type Client } from '../../sdk/client.ts'
import { CommandError } from '../../operations/failure.ts'
import { partitionsToRead, retryOnLeaderChange } from './leaderless-partitions.ts'
import { offsetsOf, warnIfTimestamp } from './offsets.ts'
import { type Shell } from '../shell.ts'
import { parsePosition, type StartPosition } from '../../operations/positions.ts'

/** The options that select the records to read. */
export interface RangeOptions {
  readonly from?: string
  readonly until?: string
  readonly max?: string
  readonly partition?: string
  readonly follow?: boolean
  readonly isolation: string
}

/** The range options after parsing, before any request to the cluster. */
export interface ConsumeRange {
  readonly options: RangeOptions
  readonly position: StartPosition
  readonly isolation: Isolation
  /** Whether to keep reading new records at the end of the log. */
  readonly isFollowed: boolean
  /** Whether the command may block on records that have not been produced yet. */
  readonly mayWait: boolean
}

/** The subscription options and the end offsets. */
export interface ConsumePlan {
  readonly subscribe: Pick<SubscribeOptions, 'from' | 'partitions'>
  /** The exclusive end offset of each partition that has records to read. */
  readonly ends: Map<number, number>
  /** Partitions that are skipped because they have no leader. */
  readonly missing: readonly number[]
}

/** How long to wait for a partition's leader before the other partitions are read without it. */
const leaderWaitMsMax = 5000

/** Parses the range options. Throws `CommandError` for an invalid value. */
export function parseRange(options: RangeOptions, shell: Shell): ConsumeRange {
  const { from, follow, until, max, isolation } = options
  const position = parsePosition(from ?? (follow === true ? 'latest' : 'earliest'), '--from')
  warnIfTimestamp(shell, position, '--from')
  if (isolation !== 'committed' && isolation !== 'uncommitted')
    throw new CommandError(
      'USAGE',
      `--isolation takes committed or uncommitted, not '${isolation}'.`,
    )
  const isFollowed =
    until === undefined && (follow === true || max !== undefined || position === 'latest')
  return { options, position, isolation, isFollowed, mayWait: isFollowed || isOffset(until) }
}

/** Resolves the start and end offsets, and prints a note where they differ from the requested ones. */
export async function planConsume(
  client: Client,
  shell: Shell,
  range: ConsumeRange & { readonly topic: string; readonly signal: AbortSignal },
): Promise<ConsumePlan> {
  const { topic, signal, options, position, isFollowed, isolation } = range
  // With --follow, do not wait for leaders. With a short --timeout, wait for at most half of it.
  const limitMs = isFollowed ? 0 : (shell.options.timeoutMs ?? Infinity) / 2
  const requested = {
    text: options.partition,
    timeoutMs: Math.min(leaderWaitMsMax, limitMs),
    signal,
  }
  const notes = new Set<string>()
  const { starts, ends, leaderless } = await retryOnLeaderChange(async () => {
    const { led, leaderless } = await partitionsToRead(client, topic, requested)
    const within = { partitions: led, signal }
    const note = (text: string): void => void notes.add(text) // deduplicated across retries
    const starts = await startsOf(client, topic, { position, within, isFollowed, note })
    const stops = isFollowed
      ? undefined
      : await stopsOf(client, topic, { options, isolation, within, note })
    return { starts, ends: endsOf(starts, stops), leaderless }
  })
  for (const note of notes) shell.note(note)
  if (ends.size === 0 && position !== 'earliest' && leaderless.length === 0)
    shell.note(
      `There are no records between --from ${options.from ?? 'latest'} and ${options.until ?? 'the end'}.`,
    )
  if (isOffset(options.until)) await noteWaiting(client, shell, { topic, ends, signal, isolation })
  if (isFollowed) for (const partition of leaderless) ends.set(partition, Infinity)
  const isAllPartitions = isFollowed && options.partition === undefined // includes partitions added later
  return {
    subscribe: {
      from: startFor(position, starts),
      ...(!isAllPartitions && { partitions: [...ends.keys()] }),
    },
    ends,
    missing: isFollowed ? [] : leaderless,
  }
}

/**
 * The start offset of each partition. An offset that is out of range is clamped and reported through `note`. When
 * following from a position that the leaders resolve themselves, such as `latest`, no lookup is needed and all offsets
 * are 0.
 */
async function startsOf(
  client: Client,
  topic: string,
  request: {
    readonly position: StartPosition
    readonly within: { readonly partitions: readonly number[]; readonly signal: AbortSignal }
    readonly isFollowed: boolean
    readonly note: (text: string) => void
  },
): Promise<ReadonlyMap<number, number>> {
  const { position, within, isFollowed, note } = request
  const isRelative = typeof position === 'object' && 'beforeEnd' in position
  if (isFollowed && typeof position !== 'number' && !isRelative)
    return new Map(within.partitions.map((partition) => [partition, 0]))
  const requested = await offsetsOf(client, topic, { position, within })
  if (typeof position !== 'number' && !isRelative) return requested
  const first = await offsetsOf(client, topic, { position: 'earliest', within })
  const last = isFollowed
    ? await offsetsOf(client, topic, { position: 'latest', within })
    : undefined
  return new Map(
    Array.from(requested, ([partition, offset]) => {
      const start = first.get(partition) ?? 0
      const end = last?.get(partition) ?? Infinity
      if (offset < start && !isRelative)
        throw new CommandError(
          'FAILED',
          `${topic}-${partition} starts at ${start}, so the record at offset ${offset} has been deleted. To read what remains, use --from earliest.`,
        )
      if (offset > end) note(`${topic}-${partition} ends at ${end}: following from there.`)
      return [partition, Math.min(Math.max(offset, start), end)]
    }),
  )
}

/**
 * The subscription's `from` option. A single position is preferred where possible, because it also applies to
 * partitions that have no leader yet.
 */
function startFor(
  position: StartPosition,
  starts: ReadonlyMap<number, number>,
): NonNullable<SubscribeOptions['from']> {
  const isRelative = typeof position === 'object' && 'beforeEnd' in position
  const isClamped = typeof position === 'number' && starts.values().some((at) => at !== position)
  return isRelative || isClamped ? ({ partition }) => starts.get(partition) ?? 'earliest' : position
}

/**
 * The exclusive end offset of each partition. With read_committed it is capped at the last stable offset, so that the
 * command does not wait for an open transaction. An explicit offset is never capped.
 */
async function stopsOf(
  client: Client,
  topic: string,
  request: {
    readonly options: RangeOptions
    readonly isolation: Isolation
    readonly within: { readonly partitions: readonly number[]; readonly signal: AbortSignal }
    readonly note: (text: string) => void
  },
): Promise<ReadonlyMap<number, number>> {
  const { options, isolation, within, note } = request
  const position = options.until === undefined ? 'latest' : parsePosition(options.until, '--until')
  const stops = await offsetsOf(client, topic, { position, within })
  if (isolation === 'uncommitted' || typeof position === 'number') return stops
  const readable = await offsetsOf(client, topic, { position: 'latest', within, isolation })
  return new Map(
    Array.from(stops, ([partition, stop]) => {
      const end = readable.get(partition) ?? stop
      if (end < stop)
        note(
          `${topic}-${partition} is read up to offset ${end}, where a transaction is open. To read further, use --isolation uncommitted.`,
        )
      return [partition, Math.min(stop, end)]
    }),
  )
}

/** The exclusive end offset of each partition that has records to read. It is Infinity when following. */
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

/** Reports that the command is waiting for an offset that does not exist yet, so that it does not appear to hang. */
async function noteWaiting(
  client: Client,
  shell: Shell,
  request: {
    readonly topic: string
    readonly ends: ReadonlyMap<number, number>
    readonly isolation: Isolation
    readonly signal: AbortSignal
  },
): Promise<void> {
  const { topic, ends, signal, isolation } = request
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
