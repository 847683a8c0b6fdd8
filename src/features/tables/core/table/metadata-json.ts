/** Converts table metadata to and from Iceberg's metadata file, in format version 2. The round trip is exact. */
import { MalformedBytesError } from '../../../../base/bytes.ts'
import { epoch, offset, topicId } from '../../../../base/id.ts'
import { lastColumnId, schemaFromJson, schemaToJson } from '../schema.ts'
import { pathOfUrl } from './layout.ts'
import { partitionFieldIdOf, partitionFieldsOf, partitionings, specIdOf } from './partition-spec.ts'
import {
  currentSchema,
  type Position,
  type Snapshot,
  type TableMetadata,
  type Totals,
} from './table-metadata.ts'

/** The keys of a snapshot's summary for the number of files, rows and bytes. */
const summaryKeys = {
  added: ['added-data-files', 'added-records', 'added-files-size'],
  removed: ['deleted-data-files', 'deleted-records', 'removed-files-size'],
  total: ['total-data-files', 'total-records', 'total-files-size'],
} as const

export function formatMetadata(metadata: TableMetadata): string {
  const { location, snapshots } = metadata
  const [schema, current] = [currentSchema(metadata), snapshots.at(-1)]
  return JSON.stringify({
    'format-version': 2,
    'table-uuid': metadata.uuid,
    location,
    'last-sequence-number': current?.version ?? 0,
    'last-updated-ms': metadata.updatedAtMs,
    'last-column-id': lastColumnId(schema),
    'current-schema-id': schema.id,
    schemas: metadata.schemas.map(schemaToJson),
    'default-spec-id': specIdOf(metadata.partitioning),
    'partition-specs': metadata.partitionings.map((one) => ({
      'spec-id': specIdOf(one),
      fields: partitionFieldsOf(one),
    })),
    'last-partition-id': Math.max(...metadata.partitionings.map(partitionFieldIdOf)),
    'default-sort-order-id': 0,
    'sort-orders': [{ 'order-id': 0, fields: [] }],
    properties: propertiesOf(metadata),
    'current-snapshot-id': current?.id ?? -1,
    refs: current === undefined ? {} : { main: { 'snapshot-id': current.id, type: 'branch' } },
    snapshots: snapshots.map((snapshot) => snapshotToJson(snapshot, location)),
    'snapshot-log': snapshots.map(({ id, atMs }) => ({ 'snapshot-id': id, 'timestamp-ms': atMs })),
    'metadata-log': metadata.history.map(({ path, atMs }) => ({
      'metadata-file': `${location}/${path}`,
      'timestamp-ms': atMs,
    })),
  })
}

function propertiesOf(metadata: TableMetadata): Readonly<Record<string, string>> {
  return {
    // Prevents an engine's maintenance procedures from deleting files.
    'gc.enabled': 'false',
    'sluice.format': String(metadata.format),
    'sluice.version': String(metadata.version),
    'sluice.topic': metadata.topic,
    'sluice.topic.id': metadata.topicId,
    'sluice.writer.epoch': String(metadata.epoch),
    'sluice.mode': metadata.mode,
    'sluice.key': metadata.key,
    'sluice.offsets': JSON.stringify(Object.fromEntries(metadata.positions)),
    'sluice.invalid.rows': String(metadata.invalidRowCount),
    'sluice.skipped.offsets': String(metadata.skippedOffsetCount),
    'sluice.generation': metadata.generation,
    'sluice.version.times': JSON.stringify({ times: metadata.versionTimes }),
    ...(metadata.retentionMs >= 0 && { 'sluice.retention.ms': String(metadata.retentionMs) }),
    ...(metadata.undatedFrom !== undefined && {
      'sluice.undated.from': String(metadata.undatedFrom),
    }),
    ...(metadata.rebuild && { 'sluice.rebuild': formatMetadata(metadata.rebuild) }),
    ...(metadata.isDeleted && { 'sluice.deleted': 'true' }),
  }
}

function snapshotToJson(snapshot: Snapshot, location: string): unknown {
  const counts = (['added', 'removed', 'total'] as const).flatMap((part) => {
    const [files, rows, bytes] = summaryKeys[part]
    const { fileCount, rowCount, sizeBytes } = snapshot[part]
    if (fileCount === 0 && part !== 'total') return []
    return Object.entries({
      [files]: `${fileCount}`,
      [rows]: `${rowCount}`,
      [bytes]: `${sizeBytes}`,
    })
  })
  return {
    'snapshot-id': snapshot.id,
    'parent-snapshot-id': snapshot.parentId,
    'sequence-number': snapshot.version,
    'timestamp-ms': snapshot.atMs,
    'manifest-list': `${location}/${snapshot.manifestList}`,
    'schema-id': snapshot.schemaId,
    summary: {
      operation: snapshot.operation,
      ...Object.fromEntries(counts),
      'total-delete-files': '0',
      'total-position-deletes': '0',
      'total-equality-deletes': '0',
    },
  }
}

/** Reads a file that `formatMetadata` wrote. Throws `MalformedBytesError` for any other. */
export function parseMetadata(text: string): TableMetadata {
  const root = JsonFields.parse(text)
  const properties = root.object('properties')
  const format = properties.integer('sluice.format')
  if (format !== 1 && format !== 2)
    throw new MalformedBytesError('a newer release of Sluice wrote it')
  const specOf = (id: number): TableMetadata['partitioning'] =>
    partitionings[id] ?? malformed('spec-id')
  const positions = JsonFields.parse(properties.text('sluice.offsets'))
  const times = properties.has('sluice.version.times')
    ? JsonFields.parse(properties.text('sluice.version.times')).list('times')
    : []
  return {
    format,
    generation: properties.has('sluice.generation')
      ? properties.text('sluice.generation')
      : root.text('table-uuid'),
    versionTimes: times.map((one) => ({
      version: one.integer('version'),
      atMs: one.integer('atMs'),
    })),
    retentionMs: properties.optionalInteger('sluice.retention.ms') ?? -1,
    undatedFrom: properties.optionalInteger('sluice.undated.from'),
    rebuild: properties.has('sluice.rebuild')
      ? parseMetadata(properties.text('sluice.rebuild'))
      : undefined,
    version: properties.integer('sluice.version'),
    uuid: root.text('table-uuid'),
    location: root.text('location'),
    topicId: topicId(properties.text('sluice.topic.id')),
    topic: properties.text('sluice.topic'),
    epoch: properties.integer('sluice.writer.epoch'),
    isDeleted: properties.has('sluice.deleted'),
    updatedAtMs: root.integer('last-updated-ms'),
    mode: properties.word('sluice.mode', ['bytes', 'string', 'schema']),
    key: properties.word('sluice.key', ['bytes', 'string']),
    partitioning: specOf(root.integer('default-spec-id')),
    partitionings: root.list('partition-specs').map((spec) => specOf(spec.integer('spec-id'))),
    schemas: root.list('schemas').map(({ json }) => schemaFromJson(json) ?? malformed('schemas')),
    snapshots: root.list('snapshots').map(snapshotFromJson),
    history: root.list('metadata-log').map((entry) => ({
      path: pathOfUrl(entry.text('metadata-file')),
      atMs: entry.integer('timestamp-ms'),
    })),
    positions: new Map(
      Object.keys(positions.json).map((key) => [
        Number(key),
        positionFromJson(positions.object(key)),
      ]),
    ),
    invalidRowCount: properties.integer('sluice.invalid.rows'),
    skippedOffsetCount: properties.integer('sluice.skipped.offsets'),
  }
}

function snapshotFromJson(fields: JsonFields): Snapshot {
  const summary = fields.object('summary')
  const totals = ([files, rows, bytes]: readonly [string, string, string]): Totals => ({
    fileCount: summary.optionalInteger(files) ?? 0,
    rowCount: summary.optionalInteger(rows) ?? 0,
    sizeBytes: summary.optionalInteger(bytes) ?? 0,
  })
  return {
    id: fields.integer('snapshot-id'),
    parentId: fields.optionalInteger('parent-snapshot-id'),
    version: fields.integer('sequence-number'),
    atMs: fields.integer('timestamp-ms'),
    operation: summary.word('operation', ['append', 'replace', 'delete', 'overwrite']),
    manifestList: pathOfUrl(fields.text('manifest-list')),
    schemaId: fields.integer('schema-id'),
    added: totals(summaryKeys.added),
    removed: totals(summaryKeys.removed),
    total: totals(summaryKeys.total),
  }
}

function positionFromJson(fields: JsonFields): Position {
  const pause = fields.has('pause') ? fields.object('pause') : undefined
  return {
    next: offset(fields.integer('next')),
    epoch: fields.has('epoch') ? epoch(fields.integer('epoch')) : undefined,
    pause: pause && {
      kind: pause.word('kind', ['diverged', 'invalid']),
      reason: pause.text('reason'),
      ...(pause.has('error') && { error: pause.text('error') }),
    },
  }
}

/** The members of a JSON object, each checked as it is read. */
class JsonFields {
  readonly json: object

  constructor(json: unknown, name: string) {
    this.json = typeof json === 'object' && json !== null ? json : malformed(name)
  }

  static parse(text: string): JsonFields {
    try {
      return new JsonFields(JSON.parse(text), 'JSON')
    } catch {
      return malformed('JSON')
    }
  }

  has(name: string): boolean {
    return Object.hasOwn(this.json, name)
  }

  text(name: string): string {
    const value = this.#get(name)
    return typeof value === 'string' ? value : malformed(name)
  }

  word<const W extends string>(name: string, words: readonly W[]): W {
    return words.find((word) => word === this.#get(name)) ?? malformed(name)
  }

  /** Properties and summaries hold their numbers as strings. */
  integer(name: string): number {
    const value = Number(this.#get(name))
    return Number.isSafeInteger(value) && value >= 0 ? value : malformed(name)
  }

  optionalInteger(name: string): number | undefined {
    return this.has(name) ? this.integer(name) : undefined
  }

  object(name: string): JsonFields {
    return new JsonFields(this.#get(name), name)
  }

  list(name: string): readonly JsonFields[] {
    const value = this.#get(name)
    return Array.isArray(value) ? value.map((item) => new JsonFields(item, name)) : malformed(name)
  }

  #get(name: string): unknown {
    return Reflect.get(this.json, name)
  }
}

function malformed(name: string): never {
  throw new MalformedBytesError(`its ${name} is missing or invalid`)
}
