/**
 * Iceberg's type model, limited to the types that Sluice writes, and the columns that every table has. A schema is
 * plain data. No change reuses a field ID, and only a rebuild with another key type replaces a field. Its conversion to
 * and from Iceberg's JSON is exact.
 */
import { parseJson, stringsOf } from '../../../base/json-value.ts'
import { SchemaError } from '../../../base/step-budget.ts'
import { primitiveKinds, type PrimitiveType } from '../../schemas/core/index.ts'

/** Every field, list element and map value is optional. A map's key is required. */
export type IcebergType =
  | PrimitiveType
  | { readonly kind: 'struct'; readonly fields: readonly Field[] }
  | { readonly kind: 'list'; readonly element: Field }
  | { readonly kind: 'map'; readonly key: Field; readonly value: Field }

export interface Field {
  readonly id: number
  readonly name: string
  readonly type: IcebergType
  /** The keys of the schema fields that fill this one, unless `name` is the only key. Stored as Iceberg's `doc`. */
  readonly sources?: readonly string[]
}

export interface TableSchema {
  /** Iceberg's `schema-id`. Each change increments it. */
  readonly id: number
  readonly fields: readonly Field[]
}

export type ValueMode = 'bytes' | 'string' | 'schema'
export type KeyMode = 'bytes' | 'string'

/** The field ID of `_kafka_timestamp`, which is the source of the partition field. */
export const timestampFieldId = 3

/** The names of the columns that every table starts with, in order. */
export const builtInColumns = [
  '_kafka_partition',
  '_kafka_offset',
  '_kafka_timestamp',
  '_kafka_key',
  '_kafka_headers',
  '_kafka_error',
  '_kafka_raw_key',
  '_kafka_raw_value',
] as const

/** Built-in columns that an existing table can gain. They are appended, so their positions vary. */
export const tombstoneColumn = '_kafka_tombstone'
export const keyFieldsColumn = '_kafka_key_fields'

const sourcePrefix = 'Source fields: '

/** The schema of a new table in format 1. */
export function initialSchema(modes: {
  readonly mode: ValueMode
  readonly key: KeyMode
}): TableSchema {
  const header: IcebergType = {
    kind: 'struct',
    fields: [
      { id: 10, name: 'key', type: { kind: 'string' } },
      { id: 11, name: 'value', type: { kind: 'binary' } },
    ],
  }
  const types: Record<(typeof builtInColumns)[number], IcebergType> = {
    _kafka_partition: { kind: 'int' },
    _kafka_offset: { kind: 'long' },
    _kafka_timestamp: { kind: 'timestamptz' },
    _kafka_key: typeOfMode(modes.key),
    _kafka_headers: { kind: 'list', element: { id: 9, name: 'element', type: header } },
    _kafka_error: { kind: 'string' },
    _kafka_raw_key: { kind: 'binary' },
    _kafka_raw_value: { kind: 'binary' },
  }
  const fields: Field[] = builtInColumns.map((name, at) => ({
    id: at + 1,
    name,
    type: types[name],
  }))
  if (modes.mode !== 'schema') fields.push({ id: 12, name: 'value', type: typeOfMode(modes.mode) })
  return { id: 0, fields }
}

/** The schema in format 2. */
export function withTombstones(schema: TableSchema): TableSchema {
  if (schema.fields.some(({ name }) => name === tombstoneColumn)) return schema
  const field: Field = {
    id: lastColumnId(schema) + 1,
    name: tombstoneColumn,
    type: { kind: 'boolean' },
  }
  return { id: schema.id + 1, fields: [...schema.fields, field] }
}

/** Iceberg cannot change a column between bytes and strings, so the key gets a new ID. For a table without files. */
export function withKeyType(schema: TableSchema, key: KeyMode): TableSchema {
  const [at, type] = [builtInColumns.indexOf('_kafka_key'), typeOfMode(key)]
  if (schema.fields[at]?.type.kind === type.kind) return schema
  const field = { id: lastColumnId(schema) + 1, name: '_kafka_key', type }
  return { id: schema.id + 1, fields: schema.fields.with(at, field) }
}

export function typeOfMode(mode: KeyMode): PrimitiveType {
  return { kind: mode === 'bytes' ? 'binary' : 'string' }
}

/** The fields directly inside a type. */
export function childrenOf(type: IcebergType): readonly Field[] {
  if (type.kind === 'struct') return type.fields
  if (type.kind === 'list') return [type.element]
  return type.kind === 'map' ? [type.key, type.value] : []
}

/** Iceberg's `last-column-id`. Fields are never removed, so it is the highest ID in the schema. */
export function lastColumnId({ fields }: Pick<TableSchema, 'fields'>): number {
  return fields.reduce(
    (last, { id, type }) => Math.max(last, id, lastColumnId({ fields: childrenOf(type) })),
    0,
  )
}

/** Formats a type for people, such as `list<decimal(9, 2)>`. A primitive type has the same text in Iceberg's JSON. */
export function formatType(type: IcebergType): string {
  if (type.kind === 'decimal') return `decimal(${type.precision}, ${type.scale})`
  const parts = childrenOf(type).map(
    (field) => (type.kind === 'struct' ? `${field.name}: ` : '') + formatType(field.type),
  )
  return parts.length === 0 ? type.kind : `${type.kind}<${parts.join(', ')}>`
}

/** Returns a value for `JSON.stringify`, as in Iceberg's table metadata and manifests. */
export function schemaToJson(schema: TableSchema): Readonly<Record<string, unknown>> {
  return { type: 'struct', 'schema-id': schema.id, fields: schema.fields.map(fieldToJson) }
}

function fieldToJson({ id, name, type, sources }: Field): unknown {
  const doc = sources === undefined ? {} : { doc: sourcePrefix + JSON.stringify(sources) }
  return { id, name, required: false, type: typeToJson(type), ...doc }
}

function typeToJson(type: IcebergType): unknown {
  if (type.kind === 'struct') return { type: 'struct', fields: type.fields.map(fieldToJson) }
  if (type.kind === 'list')
    return {
      type: 'list',
      'element-id': type.element.id,
      element: typeToJson(type.element.type),
      'element-required': false,
    }
  if (type.kind !== 'map') return formatType(type)
  return {
    type: 'map',
    'key-id': type.key.id,
    key: typeToJson(type.key.type),
    'value-id': type.value.id,
    value: typeToJson(type.value.type),
    'value-required': false,
  }
}

/** Takes the result of `JSON.parse`. Returns undefined unless it is a schema with the types that Sluice writes. */
export function schemaFromJson(json: unknown): TableSchema | undefined {
  const id = member(json, 'schema-id')
  const type = typeFromJson(json)
  return typeof id === 'number' && type?.kind === 'struct' ? { id, fields: type.fields } : undefined
}

function typeFromJson(json: unknown): IcebergType | undefined {
  if (typeof json === 'string') {
    const decimal = /^decimal\((\d+), ?(\d+)\)$/.exec(json)
    if (decimal !== null)
      return { kind: 'decimal', precision: Number(decimal[1]), scale: Number(decimal[2]) }
    const kind = primitiveKinds.find((one) => one === json)
    return kind === undefined ? undefined : { kind }
  }
  const child = (name: string): Field | undefined =>
    fieldFromJson({ id: member(json, `${name}-id`), name, type: member(json, name) })
  const kind = member(json, 'type')
  if (kind === 'list') {
    const element = child('element')
    return element === undefined ? undefined : { kind, element }
  }
  if (kind === 'map') {
    const [key, value] = [child('key'), child('value')]
    return key === undefined || value === undefined ? undefined : { kind, key, value }
  }
  const list = member(json, 'fields')
  if (kind !== 'struct' || !Array.isArray(list)) return undefined
  const fields = list.map(fieldFromJson)
  return fields.every((field) => field !== undefined) ? { kind, fields } : undefined
}

function fieldFromJson(json: unknown): Field | undefined {
  const [id, name, doc] = [member(json, 'id'), member(json, 'name'), member(json, 'doc')]
  const type = typeFromJson(member(json, 'type'))
  if (typeof id !== 'number' || typeof name !== 'string' || type === undefined) return undefined
  if (typeof doc !== 'string' || !doc.startsWith(sourcePrefix)) return { id, name, type }
  try {
    return { id, name, type, sources: stringsOf(parseJson(doc.slice(sourcePrefix.length))) }
  } catch (cause) {
    if (cause instanceof SchemaError) return undefined
    throw cause
  }
}

function member(json: unknown, name: string): unknown {
  return typeof json === 'object' && json !== null ? Reflect.get(json, name) : undefined
}
