/**
 * Groups the appends that are written to a segment file into extents. An extent combines consecutive appends of one
 * leader epoch, up to 1 MiB. A corrupt append gets a separate extent, so that its neighbours stay readable.
 */
import { type Writable } from '../../../base/writable.ts'
import { type Extent } from '../table/extent.ts'
import { extendRun } from './run.ts'
import { type TailEntry } from './tail.ts'

/** The limit on a single read of adjacent extents. A larger extent would have no benefit. */
export const extentBytesMax = 1024 * 1024

/** Lays out entries consecutively from `position`, and returns the resulting extents. */
export function extentsOf(
  entries: readonly TailEntry[],
  { segmentId, fileId, position }: Pick<Extent, 'segmentId' | 'fileId' | 'position'>,
): readonly Extent[] {
  const extents: Writable<Extent>[] = []
  let nextPosition = position
  let followsCorrupt = false
  for (const { run, bytes, isCorrupt } of entries) {
    const last = isCorrupt || followsCorrupt ? undefined : extents.at(-1)
    followsCorrupt = isCorrupt
    if (last?.epoch !== run.epoch || last.length + run.length > extentBytesMax)
      extents.push({ ...run, segmentId, fileId, position: nextPosition })
    else extendRun(last, run, bytes)
    nextPosition += run.length
  }
  return extents
}

/** Returns the maximum timestamp of the entries, or -1 if there is none. */
export function maxTimestampOf(entries: readonly TailEntry[]): number {
  return entries.reduce((newest, { run }) => Math.max(newest, run.maxTimestampMs), -1)
}
