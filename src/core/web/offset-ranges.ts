/**
 * The offsets of a topic that are still to be read, and their form as a cursor: `0:10-20,3:0-7`. A caller holds it between the steps of a search, so a
 * node remembers nothing, and any node can go on.
 */

/** The offsets of a partition from one on, and before another. */
export interface OffsetRange {
  readonly partition: number
  readonly from: number
  readonly to: number
}

export function cursorOf(ranges: readonly OffsetRange[]): string {
  return ranges.map(({ partition, from, to }) => `${partition}:${from}-${to}`).join(',')
}

/** Undefined for a text that is no cursor of a topic with so many partitions. */
export function rangesIn(
  cursor: string,
  partitionCount: number,
): readonly OffsetRange[] | undefined {
  const ranges = cursor.split(',').map((part) => {
    const [, partition, from, to] = /^(\d{1,10}):(\d{1,16})-(\d{1,16})$/.exec(part) ?? []
    return { partition: Number(partition), from: Number(from), to: Number(to) }
  })
  const isSound = ({ partition, from, to }: OffsetRange): boolean =>
    partition < partitionCount && from <= to && Number.isSafeInteger(to)
  const isOnce = new Set(ranges.map(({ partition }) => partition)).size === ranges.length
  return isOnce && ranges.every(isSound) ? ranges : undefined
}

export function offsetCountOf(ranges: readonly OffsetRange[]): number {
  return ranges.reduce((sum, { from, to }) => sum + to - from, 0)
}
