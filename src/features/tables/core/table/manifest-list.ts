/** Iceberg's manifest list, which names the manifests of one snapshot with a summary of each. */
import { MalformedBytesError } from '../../../../base/bytes.ts'
import { type Partitioning } from '../rows/partitioning.ts'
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
import { type ManifestEntry, sumFiles } from './manifest.ts'
import { partitionings, specIdOf } from './partition-spec.ts'
import { type AvroInput, type AvroOutput } from '../../../schemas/core/index.ts'

type ByStatus = Readonly<Record<ManifestEntry['status'], number>>

/** The partition values of a manifest's files. */
interface ValueRange {
  readonly hasNull: boolean
  readonly min: number | undefined
  readonly max: number | undefined
}

export interface ManifestSummary {
  readonly path: string
  readonly sizeBytes: number
  readonly partitioning: Partitioning
  /** The snapshot that added the manifest, and its version. */
  readonly snapshotId: number
  readonly version: number
  /** The lowest version that added one of its live files. */
  readonly versionMin: number
  readonly fileCounts: ByStatus
  readonly rowCounts: ByStatus
  /** Undefined without partitioning. */
  readonly values: ValueRange | undefined
}

const statusOrder = ['added', 'existing', 'deleted'] as const

const valueRangeSchema = avroRecord('r508', [
  requiredField(509, 'contains_null', 'boolean'),
  optionalField(518, 'contains_nan', 'boolean'),
  optionalField(510, 'lower_bound', 'bytes'),
  optionalField(511, 'upper_bound', 'bytes'),
])

const schema = avroRecord('manifest_file', [
  requiredField(500, 'manifest_path', 'string'),
  requiredField(501, 'manifest_length', 'long'),
  requiredField(502, 'partition_spec_id', 'int'),
  requiredField(517, 'content', 'int'),
  requiredField(515, 'sequence_number', 'long'),
  requiredField(516, 'min_sequence_number', 'long'),
  requiredField(503, 'added_snapshot_id', 'long'),
  ...statusOrder.map((status, at) => requiredField(504 + at, `${status}_files_count`, 'int')),
  ...statusOrder.map((status, at) => requiredField(512 + at, `${status}_rows_count`, 'long')),
  optionalField(507, 'partitions', { type: 'array', items: valueRangeSchema, 'element-id': 508 }),
])

export function summarizeManifest(
  manifest: Pick<ManifestSummary, 'path' | 'sizeBytes' | 'partitioning' | 'snapshotId' | 'version'>,
  entries: readonly ManifestEntry[],
): ManifestSummary {
  const byStatus = (key: 'fileCount' | 'rowCount'): ByStatus => {
    const sum = (wanted: ManifestEntry['status']): number =>
      sumFiles(entries.filter(({ status }) => status === wanted).map(({ file }) => file))[key]
    return { added: sum('added'), existing: sum('existing'), deleted: sum('deleted') }
  }
  const live = entries.filter(({ status }) => status !== 'deleted')
  const values = entries.flatMap(({ file }) => file.partitionValue ?? []).toSorted((a, b) => a - b)
  const range = { hasNull: values.length < entries.length, min: values[0], max: values.at(-1) }
  return {
    ...manifest,
    versionMin: live.reduce((min, { version }) => Math.min(min, version), manifest.version),
    fileCounts: byStatus('fileCount'),
    rowCounts: byStatus('rowCount'),
    values: manifest.partitioning === 'none' ? undefined : range,
  }
}

export function liveFileCount({ fileCounts }: ManifestSummary): number {
  return fileCounts.added + fileCounts.existing
}

export function encodeManifestList(
  snapshot: { readonly location: string; readonly id: number; readonly version: number },
  manifests: readonly ManifestSummary[],
): Uint8Array {
  const metadata = {
    'snapshot-id': String(snapshot.id),
    'sequence-number': String(snapshot.version),
    'format-version': '2',
  }
  return writeAvroFile({ schema, metadata }, manifests, (output, manifest) => {
    const { sizeBytes, partitioning, version, versionMin, snapshotId, values } = manifest
    output.string(`${snapshot.location}/${manifest.path}`)
    // An int and a long have the same encoding.
    for (const value of [sizeBytes, specIdOf(partitioning), 0, version, versionMin, snapshotId])
      output.long(value)
    for (const counts of [manifest.fileCounts, manifest.rowCounts])
      for (const status of statusOrder) output.long(counts[status])
    writePresence(output, true)
    writeArray(output, values === undefined ? [] : [values], (range) => {
      writeRange(output, range)
    })
  })
}

/** Throws `MalformedBytesError`. */
export function decodeManifestList(bytes: Uint8Array): readonly ManifestSummary[] {
  return readAvroFile(bytes, (input): ManifestSummary => {
    const long = (): number => Number(input.long())
    const byStatus = (): ByStatus => ({ added: long(), existing: long(), deleted: long() })
    const [url, sizeBytes, partitioning] = [input.string(), long(), partitionings[long()], long()]
    if (partitioning === undefined) throw new MalformedBytesError('an unknown partition spec')
    return {
      path: pathOfUrl(url),
      sizeBytes,
      partitioning,
      version: long(),
      versionMin: long(),
      snapshotId: long(),
      fileCounts: byStatus(),
      rowCounts: byStatus(),
      values: readOptional(input, () => readArray(input, () => readRange(input)))?.[0],
    }
  })
}

function writeRange(output: AvroOutput, { hasNull, min, max }: ValueRange): void {
  output.boolean(hasNull)
  writePresence(output, true)
  output.boolean(false)
  for (const bound of [min, max]) {
    if (!writePresence(output, bound !== undefined)) continue
    const bytes = new Uint8Array(4)
    new DataView(bytes.buffer).setInt32(0, bound ?? 0, true)
    output.bytes(bytes)
  }
}

function readRange(input: AvroInput): ValueRange {
  const [hasNull] = [input.boolean(), readOptional(input, () => input.boolean())]
  const bound = (): number | undefined =>
    readOptional(input, () => {
      const bytes = input.bytes()
      return new DataView(bytes.buffer, bytes.byteOffset, bytes.length).getInt32(0, true)
    })
  return { hasNull, min: bound(), max: bound() }
}
