/**
 * A partition's start mark (`features/tiered-storage/core/settings/store-marks.ts`) is `SEQUENCE:LOG-START-OFFSET:LEADER-EPOCH`. Otherwise only the
 * manifest knows which remote records are deleted, and a store that returns to an older state would serve them again.
 */
import { offset, type Offset } from '../../../../base/id.ts'
import { markLevel } from '../settings/store-marks.ts'
import { type Manifest, withStart } from './manifest.ts'

/** Returns undefined if `mark` already has the manifest's start. An unclean election can lower it, hence the sequence. */
export function nextStartMark(
  mark: string | undefined,
  { start, leaderEpoch }: Manifest,
): string | undefined {
  const [, marked = 0, markedEpoch = 0] = partsOf(mark)
  const isCovered =
    marked === start || markedEpoch > leaderEpoch || (markedEpoch === leaderEpoch && marked > start)
  return isCovered ? undefined : `${markLevel(mark) + 1}:${start}:${leaderEpoch}`
}

/** Repeats the deletions that a manifest lacks. One of a later epoch has them, or has rightly reused their offsets. */
export function withMarkedStart(
  found: Manifest,
  mark: string | undefined,
  localStart: Offset,
): Manifest {
  const [, start = 0, leaderEpoch = -1] = partsOf(mark)
  return found.leaderEpoch > leaderEpoch
    ? found
    : withStart(found, offset(Math.min(start, localStart)))
}

function partsOf(mark = ''): readonly number[] {
  return /^\d+:\d+:\d+$/.test(mark) ? mark.split(':').map(Number) : []
}
