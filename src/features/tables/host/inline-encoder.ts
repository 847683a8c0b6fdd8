/** Implements the `TableEncoder` port with Parquet files, in the calling thread. A node calls it from its worker thread. */
import { measure } from '../core/rows/columns.ts'
import { type EncodingParts } from '../core/rows/encoding.ts'
import { type EncodedFile, type MergeRequest } from '../core/rows/requests.ts'
import { matchesFilter } from '../core/rows/row-filter.ts'
import { builtInColumns } from '../core/schema.ts'
import { type Compressor } from '../../../ports/compressor.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { type TableEncoder } from '../ports.ts'
import { encodeBatches } from '../broker/encode-batches.ts'
import { ParquetFileReader } from './file-reader.ts'
import { ParquetFileWriter, rowGroupLimits, type StoredGroup } from './file-writer.ts'
import { parquetSchemaOf } from './parquet-schema.ts'
import { type Row } from '../../schemas/core/index.ts'
import { avroRows, jsonRows } from '../../schemas/core/rows/index.ts'
import { protobufRows } from '../../schemas/host/index.ts'

const parts: EncodingParts = {
  formats: { AVRO: avroRows, JSON: jsonRows, PROTOBUF: protobufRows },
  openFile: (schema) => new ParquetFileWriter(schema),
}

export function inlineTableEncoder(compressor: Compressor): TableEncoder {
  return {
    encode: async (request) => encodeBatches(request, compressor, parts),
    merge: async (request) => reading(() => merge(request)),
    read: async (file, schema) =>
      reading(() => {
        const reader = new ParquetFileReader(file, schema)
        return reader.groups.flatMap((group) => [...reader.rowsOf(group)])
      }),
  }
}

/** Small row groups are decoded and combined. Large ones are copied, so a row is not encoded again by every merge. */
function merge({ schema, files, partitionValue, without }: MergeRequest): EncodedFile {
  const isRemoved = (row: Row): boolean => without !== undefined && matchesFilter(without, row)
  const { root } = parquetSchemaOf(schema)
  const writer = new ParquetFileWriter(
    schema,
    files.reduce((total, { length }) => total + length, 4096),
  )
  const add = (row: Row): void => {
    if (isRemoved(row)) return
    const size = { valueCount: 0, bytes: 0 }
    measure(root, row, size)
    writer.add(row, size)
  }
  for (const file of files) {
    const reader = new ParquetFileReader(file, schema)
    for (const group of reader.groups) {
      const isKept =
        without === undefined
          ? isLarge(group)
          : ![...reader.rowsOf(group, builtInColumns.length)].some(isRemoved)
      if (reader.isCurrent && isKept) {
        writer.copyGroup(file, group)
        continue
      }
      for (const row of reader.rowsOf(group)) add(row)
    }
  }
  return { ...writer.finish(), partitionValue }
}

function isLarge({ rowCount, chunks }: StoredGroup): boolean {
  const bytes = chunks.reduce((total, chunk) => total + Number(chunk.total_uncompressed_size), 0)
  const levelCount = chunks.reduce((total, chunk) => total + Number(chunk.num_values), 0)
  const nullCount = chunks.reduce((total, chunk) => total + Number(chunk.statistics.null_count), 0)
  return (
    rowCount >= rowGroupLimits.rowCount / 4 ||
    bytes >= rowGroupLimits.bytes / 4 ||
    levelCount - nullCount >= rowGroupLimits.valueCount / 4 ||
    levelCount >= rowGroupLimits.levelCount / 4
  )
}

async function reading<T>(read: () => T): Promise<T> {
  try {
    return await Promise.resolve(read())
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause)
    throw new StorageFault('corrupt', `a Parquet file cannot be read: ${reason}`, { cause })
  }
}
