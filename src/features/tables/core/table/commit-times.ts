/**
 * Dates a table's commits. Readers reject a history whose times go back, so one date in the future would be permanent.
 * A commit under an unconfirmed cluster time therefore takes its predecessor's time, and is dated once the time is known.
 */
import { type Moment } from '../../../../base/ages.ts'

export interface CommitTimes {
  readonly updatedAtMs: number
  /** The first of the versions whose times are too early. Nothing may expire by them. */
  readonly undatedFrom?: number | undefined
  /** The times of some earlier versions, oldest first. Rows without a timestamp expire by them. */
  readonly versionTimes: readonly { readonly version: number; readonly atMs: number }[]
}

type Now = Pick<Moment, 'wallMs' | 'unconfirmedMs'>

/** This many entries span at least twice the retention. */
const versionTimeCount = 32
const entriesPerRetention = 8
const dayMs = 86_400_000

export function firstTimes(
  version: number,
  { wallMs, unconfirmedMs }: Now,
): Omit<CommitTimes, 'versionTimes'> {
  return unconfirmedMs === undefined
    ? { updatedAtMs: Math.floor(wallMs) }
    : { updatedAtMs: 1, undatedFrom: version }
}

export function nextTimes(
  last: CommitTimes & { readonly version: number },
  now: Now,
  retentionMs: number,
): CommitTimes {
  const { version, updatedAtMs: atMs, undatedFrom, versionTimes } = last
  if (now.unconfirmedMs !== undefined)
    return { updatedAtMs: atMs + 1, undatedFrom: undatedFrom ?? version + 1, versionTimes }
  const intervalMs = retentionMs < 0 ? dayMs : retentionMs / entriesPerRetention
  const isKept =
    undatedFrom === undefined && now.wallMs - (versionTimes.at(-1)?.atMs ?? 0) >= intervalMs
  return {
    updatedAtMs: Math.max(Math.floor(now.wallMs), atMs + 1),
    undatedFrom: undefined,
    versionTimes: isKept
      ? [...versionTimes, { version, atMs }].slice(-versionTimeCount)
      : versionTimes,
  }
}

/** A time by which a version was certainly committed. */
export function committedByMs(
  { versionTimes, updatedAtMs, undatedFrom }: CommitTimes,
  version: number,
): number {
  return (
    versionTimes.find((one) => one.version >= version)?.atMs ??
    (undatedFrom === undefined ? updatedAtMs : Infinity)
  )
}
