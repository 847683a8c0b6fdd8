/** Resolves the partitions and positions given on the command line to offsets. */
import { type Isolation } from '../../../protocol/core/api/fetch.ts'
import { type Client } from '../../sdk/client.ts'
import { CommandError } from '../../operations/failure.ts'
import { type Shell } from '../shell.ts'
import { parseInteger } from '../../operations/integers.ts'
import { type StartPosition } from '../../operations/positions.ts'

/** After this timeout, the caller looks up the leaders again. */
const listOffsetsTimeoutMs = 4000

/** Offsets in this range look like millisecond timestamps of the years 2001 to 2100. */
const timeLikeMin = 1e12
const timeLikeMax = 4.1e12

/** Resolves a position to an offset in each partition, or in the partitions of `within`. */
export async function offsetsOf(
  client: Client,
  topic: string,
  {
    position,
    within,
    isolation = 'uncommitted',
  }: {
    readonly position: StartPosition
    readonly within?: { readonly partitions: readonly number[]; readonly signal: AbortSignal }
    /** With `committed`, the end of a partition is its last stable offset. */
    readonly isolation?: Isolation
  },
): Promise<ReadonlyMap<number, number>> {
  const { admin } = client
  const options = within === undefined ? {} : { ...within, timeoutMs: listOffsetsTimeoutMs }
  const latest = await admin.listOffsets(topic, { type: 'latest' }, { ...options, isolation })
  const ends = new Map(latest.map(({ partition, offset }) => [partition, offset ?? 0]))
  if (typeof position === 'number') return new Map([...ends.keys()].map((key) => [key, position]))
  if (position === 'latest') return ends
  if (typeof position === 'object' && 'beforeEnd' in position)
    return new Map(Array.from(ends, ([key, end]) => [key, Math.max(0, end - position.beforeEnd)]))
  const spec =
    typeof position === 'object'
      ? ({ type: 'at-time', ...position } as const)
      : ({ type: 'earliest' } as const)
  const found = await admin.listOffsets(topic, spec, options)
  return new Map(
    found.map(({ partition, offset }) => [partition, offset ?? ends.get(partition) ?? 0]),
  )
}

/** The partition that `text` names, which must exist, or all partitions if `text` is undefined. */
export function partitionsOf(
  text: string | undefined,
  of: { readonly topic: string; readonly count: number },
): readonly number[] {
  if (text === undefined) return Array.from({ length: of.count }, (_, index) => index)
  const partition = parseInteger(text, { what: '--partition' })
  if (partition < of.count) return [partition]
  throw new CommandError(
    'USAGE',
    `Topic ${of.topic} has partitions 0 to ${of.count - 1}, not ${partition}.`,
  )
}

/** Warns if an offset looks like a millisecond timestamp. */
export function warnIfTimestamp(shell: Shell, position: StartPosition, option: string): void {
  const isTime = typeof position === 'number' && position >= timeLikeMin && position < timeLikeMax
  if (!isTime) return
  const time = new Date(position).toISOString()
  // @warning input: A position without `@` is an offset, although it looks like a timestamp.
  shell.note(
    `${option} ${position} is treated as an offset: use @${position} for the time ${time}.`,
  )
}
