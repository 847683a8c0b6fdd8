/**
 * The inter-broker request that finds out which offsets of a partition hold a committed record. The share coordinator
 * knows the state of each offset, but only the partition leader knows which of them are jobs.
 */
import { ByteReader, ByteWriter, MalformedBytesError } from '../../../../base/bytes.ts'
import {
  copiedBytes,
  count,
  enumOf,
  flag,
  list,
  optional,
  partition,
  shape,
  topicId,
  trueOrAbsent,
  type Value,
} from '../../../../protocol/core/api/shape.ts'
import { isNode } from '../../../../protocol/core/api/guards.ts'
import { defineOperation } from '../../../../protocol/core/api/operation.ts'

/** The offsets from `from` up to `to`, exclusive. */
export interface OffsetRange {
  readonly from: number
  readonly to: number
}

const recordQuery = shape({
  partition,
  /**
   * Two zigzag varints for each range: its distance from the previous one, and its length. At most 1 MiB.
   *
   * From `packRanges`.
   */
  ranges: copiedBytes,
  /** From 1 to 2,000, selects this many records instead of counting. */
  selectCount: count,
  /** Selects the newest records instead of the oldest. */
  selectsNewest: flag,
  /** A count fails instead of reading tiered data, or much of the log. */
  isQuick: optional(trueOrAbsent),
})
export type RecordQuery = Value<typeof recordQuery>

const recordResult = shape({
  /** A repeated request continues a `pending` query. A `failed` one has met records that it cannot or may not read. */
  status: enumOf(['exact', 'pending', 'failed'], 'failed'),
  /** The offsets that were found to hold no committed record. */
  emptyCount: count,
  /** Encoded like the query's `ranges`. */
  selected: copiedBytes,
})
export type RecordResult = Value<typeof recordResult>

export const countRecords = defineOperation({
  service: 'Queues',
  handledBy: 'partition-leader',
  isRead: true,
  /** The leader reads its logs for at most `waitMsMax`. */
  request: shape({
    topicId,
    /** The queries, which are started in this order. */
    queries: list(recordQuery),
    /** How long the leader may read its logs, up to 5 s. */
    waitMsMax: count,
  }),
  /** In the order of the queries. */
  response: shape({
    /** In the order of the queries. */
    results: list(recordResult),
  }),
  permission: isNode,
  // Only brokers send it, and they retry.
  addresses: undefined,
})
export type CountRecordsRequest = Value<typeof countRecords.request>
export type CountRecordsResponse = Value<typeof countRecords.response>

/** The result of a query that has found nothing. */
export function bareResult(status: RecordResult['status']): RecordResult {
  return { status, emptyCount: 0, selected: noRanges }
}
const noRanges = new Uint8Array(0)

/** Encodes ascending ranges in about two bytes each. A queue with results can have one between any two jobs. */
export function packRanges(ranges: readonly OffsetRange[]): Uint8Array {
  const writer = new ByteWriter()
  let end = 0
  for (const { from, to } of ranges) {
    writer.varint(from - end).varint(to - from)
    end = to
  }
  return writer.finish()
}

/** Throws `MalformedBytesError` unless the ranges are ascending. */
export function unpackRanges(bytes: Uint8Array): readonly OffsetRange[] {
  const reader = new ByteReader(bytes)
  const ranges: OffsetRange[] = []
  for (let end = 0; reader.remaining > 0;) {
    const from = end + reader.varint()
    const to = from + reader.varint()
    if (from < end || to <= from || !Number.isSafeInteger(to))
      throw new MalformedBytesError('offset ranges that are not ascending')
    ranges.push({ from, to })
    end = to
  }
  return ranges
}

/** Appends to ascending ranges, and joins adjacent ones. Ignores an empty range. */
export function appendRange(ranges: OffsetRange[], from: number, to: number): void {
  const last = ranges.at(-1)
  if (from >= to) return
  if (last?.to === from) ranges[ranges.length - 1] = { from: last.from, to }
  else ranges.push({ from, to })
}
