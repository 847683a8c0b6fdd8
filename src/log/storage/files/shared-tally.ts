/**
 * Accumulates how one table batch changes the live bytes of shared segment files. `SharedSpace.plan` turns the totals
 * into rows.
 */
import { isShared, type Extent } from '../table/extent.ts'
import { type ExtentRef } from '../table/rows.ts'

export interface LogExtent {
  readonly logId: number
  readonly extent: Extent
}

export class SharedTally {
  readonly added = new Map<number, number>()
  readonly removed = new Map<number, number>()
  /** The new extent rows of each file. */
  readonly listed = new Map<number, ExtentRef[]>()

  /** Lists an extent among the contents of its file. */
  list(logId: number, extent: Extent): void {
    if (!isShared(extent)) return
    this.listed.getOrInsert(extent.fileId, []).push({ logId, lastOffset: extent.next - 1 })
  }

  /** Counts an extent that gets a row. */
  add(extent: Extent): void {
    if (isShared(extent)) count(this.added, extent, extent.length)
  }

  /** Counts an extent whose row is removed. All but `leftBytes` of it become dead. */
  remove(extent: Extent, leftBytes = 0): void {
    if (isShared(extent)) count(this.removed, extent, extent.length - leftBytes)
  }
}

function count(tally: Map<number, number>, { fileId }: Extent, bytes: number): void {
  tally.set(fileId, (tally.get(fileId) ?? 0) + bytes)
}
