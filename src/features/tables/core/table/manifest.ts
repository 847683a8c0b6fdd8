/** Iceberg's manifest, which lists data files of one partition spec with their partition values and column metrics. */
import { MalformedBytesError } from '../../../../base/bytes.ts'
import { type Partitioning } from '../rows/partitioning.ts'
import { type ColumnMetrics } from '../rows/requests.ts'
import { type TableSchema, schemaToJson } from '../schema.ts'
import {
  avroRecord,
  optionalField,
  readArray,
  readAvroFile,
  readOptional,
  requiredField,
  writeArray,
  writeAvroFile,
  writePresence,
} from './avro-file.ts'
import { pathOfUrl } from './layout.ts'
import { partitionFieldsOf, specIdOf } from './partition-spec.ts'
import { type Totals } from './table-metadata.ts'
import { type AvroInput, type AvroOutput } from '../../../schemas/core/index.ts'

export interface DataFile {
  readonly path: string
  readonly partitioning: Partitioning
  readonly partitionValue: number | null
  readonly rowCount: number
  readonly sizeBytes: number
  readonly columns: readonly ColumnMetrics[]
}

/** The index of a status is its number in the file. */
const statuses = ['existing', 'added', 'deleted'] as const

export interface ManifestEntry {
  readonly status: (typeof statuses)[number]
  /** The snapshot that added or deleted the file. */
  readonly snapshotId: number
  /** The version that added the file. */
  readonly version: number
  readonly file: DataFile
}

/** Each metric is a map from field ID to value. The map's value has the ID after its key's. */
const metricMaps = [
  { metric: 'valueCount', name: 'value_counts', id: 109, keyId: 119, type: 'long' },
  { metric: 'nullCount', name: 'null_value_counts', id: 110, keyId: 121, type: 'long' },
  { metric: 'nanCount', name: 'nan_value_counts', id: 137, keyId: 138, type: 'long' },
  { metric: 'lowerBound', name: 'lower_bounds', id: 125, keyId: 126, type: 'bytes' },
  { metric: 'upperBound', name: 'upper_bounds', id: 128, keyId: 129, type: 'bytes' },
] as const

export function sumFiles(files: readonly Pick<DataFile, 'rowCount' | 'sizeBytes'>[]): Totals {
  return {
    fileCount: files.length,
    rowCount: files.reduce((sum, { rowCount }) => sum + rowCount, 0),
    sizeBytes: files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
  }
}

export function encodeManifest(
  table: {
    readonly location: string
    readonly schema: TableSchema
    readonly partitioning: Partitioning
  },
  entries: readonly ManifestEntry[],
): Uint8Array {
  const { location, schema, partitioning } = table
  const metadata = {
    schema: JSON.stringify(schemaToJson(schema)),
    'schema-id': String(schema.id),
    'partition-spec': JSON.stringify(partitionFieldsOf(partitioning)),
    'partition-spec-id': String(specIdOf(partitioning)),
    'format-version': '2',
    content: 'data',
  }
  return writeAvroFile(
    { schema: entrySchema(partitioning), metadata },
    entries,
    (output, entry) => {
      const { file } = entry
      output.int(statuses.indexOf(entry.status))
      for (const value of [entry.snapshotId, entry.version, entry.version]) {
        writePresence(output, true)
        output.long(value)
      }
      output.int(0)
      output.string(`${location}/${file.path}`)
      output.string('PARQUET')
      if (partitioning !== 'none' && writePresence(output, file.partitionValue !== null))
        output.int(file.partitionValue ?? 0)
      output.long(file.rowCount)
      output.long(file.sizeBytes)
      writeMetrics(output, file.columns)
    },
  )
}

/** The metrics of the result are views of `bytes`. Throws `MalformedBytesError`. */
export function decodeManifest(
  bytes: Uint8Array,
  partitioning: Partitioning,
): readonly ManifestEntry[] {
  return readAvroFile(bytes, (input): ManifestEntry => {
    const status = statuses[input.int()]
    if (status === undefined) throw new MalformedBytesError('an entry has an unknown status')
    const optionalLong = (): number => Number(readOptional(input, () => input.long()))
    const [snapshotId, version] = [optionalLong(), optionalLong(), optionalLong(), input.int()]
    const [url] = [input.string(), input.string()]
    const value = partitioning === 'none' ? undefined : readOptional(input, () => input.int())
    const file = {
      path: pathOfUrl(url),
      partitioning,
      partitionValue: value ?? null,
      rowCount: Number(input.long()),
      sizeBytes: Number(input.long()),
      columns: readMetrics(input),
    }
    return { status, snapshotId, version, file }
  })
}

function writeMetrics(output: AvroOutput, columns: readonly ColumnMetrics[]): void {
  for (const { metric } of metricMaps) {
    writePresence(output, true)
    const measured = columns.filter((column) => column[metric] !== undefined)
    writeArray(output, measured, ({ fieldId, [metric]: value = 0 }) => {
      output.int(fieldId)
      if (typeof value === 'number') output.long(value)
      else output.bytes(value)
    })
  }
}

function readMetrics(input: AvroInput): readonly ColumnMetrics[] {
  const columns = new Map<number, ColumnMetrics>()
  for (const { metric, type } of metricMaps)
    readOptional(input, () =>
      readArray(input, () => {
        const fieldId = input.int()
        const column = columns.get(fieldId) ?? { fieldId, valueCount: 0, nullCount: 0 }
        const value = type === 'long' ? Number(input.long()) : input.bytes()
        return columns.set(fieldId, Object.assign(column, { [metric]: value }))
      }),
    )
  return [...columns.values()]
}

function entrySchema(partitioning: Partitioning): unknown {
  const valueType = partitioning === 'day' ? { type: 'int', logicalType: 'date' } : 'int'
  const partition = partitionFieldsOf(partitioning).map((field) =>
    optionalField(field['field-id'], field.name, valueType),
  )
  const metrics = metricMaps.map(({ name, id, keyId, type }) => {
    const fields = [requiredField(keyId, 'key', 'int'), requiredField(keyId + 1, 'value', type)]
    const items = avroRecord(`k${keyId}_v${keyId + 1}`, fields)
    return optionalField(id, name, { type: 'array', logicalType: 'map', items })
  })
  const dataFile = avroRecord('r2', [
    requiredField(134, 'content', 'int'),
    requiredField(100, 'file_path', 'string'),
    requiredField(101, 'file_format', 'string'),
    requiredField(102, 'partition', avroRecord('r102', partition)),
    requiredField(103, 'record_count', 'long'),
    requiredField(104, 'file_size_in_bytes', 'long'),
    ...metrics,
  ])
  return avroRecord('manifest_entry', [
    requiredField(0, 'status', 'int'),
    optionalField(1, 'snapshot_id', 'long'),
    optionalField(3, 'sequence_number', 'long'),
    optionalField(4, 'file_sequence_number', 'long'),
    requiredField(2, 'data_file', dataFile),
  ])
}
