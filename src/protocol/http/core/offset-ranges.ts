/**
 * The offset ranges that a record search has yet to scan, and their encoding as a cursor such as `0:10-20,3:0-7`. The
 * client holds the cursor between steps, so nodes keep no search state and any node can resume the search.
 */

/** The half-open range [from, to) in one partition. */
export interface OffsetRange {
  readonly partition: number
  readonly from: number
  readonly to: number
}

export function encodeCursor(ranges: readonly OffsetRange[]): string {
  return ranges.map(({ partition, from, to }) => `${partition}:${from}-${to}`).join(',')
}

/** Returns undefined if the string is not a valid cursor for a topic with this partition count. */
export function decodeCursor(
  cursor: string,
  partitionCount: number,
): readonly OffsetRange[] | undefined {
  const ranges = cursor.split(',').map((part) => {
    const [, partition, from, to] = /^(\d{1,10}):(\d{1,16})-(\d{1,16})$/.exec(part) ?? []
    return { partition: Number(partition), from: Number(from), to: Number(to) }
  })
  const isValid = ({ partition, from, to }: OffsetRange): boolean =>
    partition < partitionCount && from <= to && Number.isSafeInteger(to)
  const isUnique = new Set(ranges.map(({ partition }) => partition)).size === ranges.length
  return isUnique && ranges.every(isValid) ? ranges : undefined
}

export function offsetCountOf(ranges: readonly OffsetRange[]): number {
  return ranges.reduce((sum, { from, to }) => sum + to - from, 0)
}
