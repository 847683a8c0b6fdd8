/**
 * The bounds of a column, in a row group's footer and in Iceberg's manifest. A reader skips data by them, so a bound is
 * left out whenever engines could disagree about it.
 */
import type { ColumnMetaData } from 'hyparquet'
import { unconvertMinMax } from 'hyparquet-writer/src/unconvert.js'
import { compareBytes } from '../../../base/bytes.ts'
import { type ColumnMetrics } from '../core/rows/requests.ts'
import { unscaledBytes, unscaledOf } from '../../../base/decimal.ts'
import { type Leaf } from './parquet-schema.ts'

/** A string's bound is its UTF-8, which is ordered by code point. */
type Bound = boolean | number | bigint | Uint8Array

export interface ChunkStatistics {
  readonly null_count: bigint
  readonly nan_count?: bigint
  readonly min_value?: Bound
  readonly max_value?: Bound
  readonly is_min_value_exact?: boolean
  readonly is_max_value_exact?: boolean
}

/** A column chunk's metadata, with statistics that hold no part of a record. */
export type Chunk = Omit<ColumnMetaData, 'statistics'> & { readonly statistics: ChunkStatistics }

const boundBytesMax = 16
/** Strings and bytes that are equal in this many bytes have the same truncated bounds. */
export const comparedBytes = boundBytesMax + 4

/** Takes a chunk's least and greatest value. */
export function statisticsOf(
  { element }: Leaf,
  counts: ChunkStatistics,
  min: Bound,
  max: Bound,
): ChunkStatistics {
  // Parquet requires the bounds to cover both zeros.
  if (counts.nan_count !== undefined)
    return withBounds(counts, min === 0 ? -0 : min, max === 0 ? 0 : max)
  if (element.type !== 'BYTE_ARRAY') return withBounds(counts, min, max)
  const lower = unconvertMinMax(min, element, false, boundBytesMax)
  const upper = unconvertMinMax(max, element, true, boundBytesMax)
  // A prefix of the greatest bytes or code points cannot be rounded up.
  if (lower === undefined || upper === undefined || upper.length > boundBytesMax) return counts
  return withBounds(counts, lower, upper)
}

/** Takes Thrift's `Statistics` as stored, because the reader's own conversion rounds decimals and decodes bytes. */
export function storedStatisticsOf(leaf: Leaf, stored: StoredStatistics): ChunkStatistics {
  const { field_3: nullCount, field_5: max, field_6: min, field_9: nanCount } = stored
  const counts = { null_count: nullCount, ...(nanCount !== undefined && { nan_count: nanCount }) }
  if (min === undefined || max === undefined) return counts
  return withBounds(counts, boundOf(leaf, min), boundOf(leaf, max))
}

export interface StoredStatistics {
  readonly field_3: bigint
  readonly field_5?: Uint8Array
  readonly field_6?: Uint8Array
  readonly field_9?: bigint
}

function withBounds(counts: ChunkStatistics, min: Bound, max: Bound): ChunkStatistics {
  const isExact = !(min instanceof Uint8Array)
  const exactness = { is_min_value_exact: isExact, is_max_value_exact: isExact }
  return { ...counts, ...exactness, min_value: min, max_value: max }
}

function boundOf({ element, column }: Leaf, bytes: Uint8Array): Bound {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  switch (element.type) {
    case 'BOOLEAN':
      return bytes[0] === 1
    case 'INT32':
      return column.kind === 'decimal' ? BigInt(view.getInt32(0, true)) : view.getInt32(0, true)
    case 'INT64':
      return view.getBigInt64(0, true)
    case 'FLOAT':
      return view.getFloat32(0, true)
    case 'DOUBLE':
      return view.getFloat64(0, true)
    case 'FIXED_LEN_BYTE_ARRAY':
      return unscaledOf(bytes)
    default:
      return new Uint8Array(bytes)
  }
}

/** Combines the chunks that one column has in a file. */
export function metricsOf(leaf: Leaf, chunks: readonly Chunk[]): ColumnMetrics {
  const sum = (of: (chunk: Chunk) => bigint): number =>
    chunks.reduce((total, chunk) => total + Number(of(chunk)), 0)
  const { kind, field } = leaf.column
  const isReal = kind === 'float' || kind === 'double'
  const counts = {
    fieldId: field.id,
    valueCount: sum((chunk) => chunk.num_values),
    nullCount: sum(({ statistics }) => statistics.null_count),
    ...(isReal && { nanCount: sum(({ statistics }) => statistics.nan_count ?? 0n) }),
  }
  let lower: Bound | undefined
  let upper: Bound | undefined
  for (const { num_values: valueCount, statistics } of chunks) {
    const { min_value: min, max_value: max } = statistics
    if (statistics.null_count === valueCount) continue
    if (min === undefined || max === undefined) return counts
    if (lower === undefined || isLess(min, lower)) lower = min
    if (upper === undefined || isLess(upper, max)) upper = max
  }
  const lowerBound = lower === undefined ? undefined : serialized(leaf, lower)
  const upperBound = upper === undefined ? undefined : serialized(leaf, upper)
  return lowerBound && upperBound ? { ...counts, lowerBound, upperBound } : counts
}

function isLess(one: Bound, other: Bound): boolean {
  if (one instanceof Uint8Array && other instanceof Uint8Array) return compareBytes(one, other) < 0
  return one < other
}

/** Iceberg's single-value serialization equals Parquet's, except for decimals. */
function serialized({ column, element }: Leaf, bound: Bound): Uint8Array | undefined {
  if (column.kind === 'decimal' && typeof bound === 'bigint') return unscaledBytes(bound)
  return unconvertMinMax(bound, element, false, Infinity)
}
