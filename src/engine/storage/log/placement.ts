/**
 * Groups the appends that are written to a segment file into extents. An extent combines consecutive appends of one
 * leader epoch, up to 1 MiB.
 */
import { type Extent } from '../table/extent.ts'
import { runOf } from './run.ts'
import { type TailEntry } from './tail.ts'

/** The limit on a single read of adjacent extents. A larger extent would have no benefit. */
export const extentBytesMax = 1024 * 1024

/** Lays out entries consecutively from `position`, and returns the resulting extents. */
export function extentsOf(
  entries: readonly TailEntry[],
  { segmentId, fileId, position }: Pick<Extent, 'segmentId' | 'fileId' | 'position'>,
): readonly Extent[] {
  const extents: Extent[] = []
  let group: TailEntry[] = []
  let bytes = 0
  let at = position
  const close = (): void => {
    const [head] = group
    if (head === undefined) return
    const run =
      group.length === 1
        ? head.run
        : runOf(
            group.map((entry) => entry.bytes),
            head.run.first,
          )
    extents.push({ ...run, segmentId, fileId, position: at })
    at += run.length
    group = []
    bytes = 0
  }
  for (const entry of entries) {
    const { length } = entry.bytes
    const isNewEpoch = group[0] !== undefined && group[0].run.epoch !== entry.run.epoch
    if (isNewEpoch || bytes + length > extentBytesMax) close()
    group.push(entry)
    bytes += length
  }
  close()
  return extents
}

/** Returns the maximum timestamp of the entries, or -1 if there is none. */
export function maxTimestampOf(entries: readonly TailEntry[]): number {
  return entries.reduce((newest, { run }) => Math.max(newest, run.maxTimestampMs), -1)
}
