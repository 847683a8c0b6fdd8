/**
 * Decodes the records of a sink to fields of JSON text, from plain JSON or any format of the schema registry. It also
 * derives column types from a registered schema.
 */
import { textOf } from '../../../../base/bytes.ts'
import { RecentMap } from '../../../../base/recent-map.ts'
import { type ChangeFormat } from '../../core/change-records.ts'
import { currentName } from '../../core/tables.ts'
import { currentKeyFields, type SourceTable } from '../../core/source-rows.ts'
import { jsonNullsHeader, jsonFields, jsonItems, jsonString } from '../../core/values.ts'
import { schemaIdAt } from '../../../../protocol/core/record/schema-id.ts'
import {
  type Client,
  type HandledRecord,
  SluiceError,
  type WriterSchema,
} from '../../../../app/sdk/index.ts'
import { stringOf } from '../topic-reader.ts'
import type { DescField } from '@bufbuild/protobuf'
import { isObject, type Json, parseJson, stringsOf } from '../../../../base/json-value.ts'
import { StepBudget } from '../../../../base/step-budget.ts'
import { messageIn, recordJson, type RecordJson, writerFile } from '../../../schemas/host/index.ts'
import { type AvroType, parseAvro, scalarNames } from '../../../schemas/core/index.ts'

export type SinkRecord = HandledRecord<Uint8Array, Uint8Array | undefined>

export interface DecodedRow {
  readonly isDelete: boolean
  /** JSON text by field name, including the key's fields. */
  readonly fields: ReadonlyMap<string, string>
  /** The column types that schemas declare. */
  readonly types: ReadonlyMap<string, string>
  readonly jsonNulls: readonly string[]
}

/** A key or value. One that is not an object has a single field, with the empty name. */
interface Decoded {
  readonly isObject: boolean
  readonly fields: Map<string, string>
  readonly types: ReadonlyMap<string, string>
}

const noTypes: ReadonlyMap<string, string> = new Map()
const lookupTimeoutMs = 15_000
/** With these, the bytes may only happen to start like a schema ID. */
const noSchemaCodes = ['SCHEMA_REGISTRY_OFF', 'SCHEMA_NOT_FOUND', 'INVALID_SCHEMA']

const timestamptz = 'timestamp with time zone'

/** The names of all three formats, which agree where they overlap. */
const namesByType = {
  boolean: ['boolean', 'bool'],
  integer: ['int', 'int32', 'sint32', 'sfixed32'],
  bigint: ['long', 'integer', 'int64', 'sint64', 'sfixed64', 'uint32', 'fixed32'],
  numeric: ['number', 'decimal', 'big-decimal', 'uint64', 'fixed64', 'confluent.type.Decimal'],
  real: ['float'],
  'double precision': ['double'],
  text: ['string', 'enum'],
  bytea: ['bytes', 'fixed'],
  uuid: ['uuid'],
  date: ['date', 'google.type.Date'],
  time: ['time', 'google.type.TimeOfDay'],
  timestamp: ['local-timestamp'],
  [timestamptz]: ['timestamp', 'google.protobuf.Timestamp'],
}

/** An error that is specific to one record, and so follows the failure policy. */
export function misfit(message: string, cause?: unknown): SluiceError {
  return new SluiceError('INVALID_RECORD', message, { cause })
}

export class RecordDecoder {
  readonly #client: Client
  readonly #format: ChangeFormat
  readonly #schemas = new RecentMap<number, WriterSchema>(1000)
  readonly #converters = new RecentMap<number, RecordJson>(1000)
  readonly #types = new RecentMap<string, ReadonlyMap<string, string>>(1000)

  constructor(client: Client, format: ChangeFormat) {
    this.#client = client
    this.#format = format
  }

  /** The record key is decoded only if the value lacks a column of `key`, so it may otherwise have any format. */
  async rowOf(
    record: SinkRecord,
    key: readonly string[],
    source?: SourceTable,
  ): Promise<DecodedRow> {
    const value = await this.#valueOf(record, key.length === 0)
    // The mode `insert` also keeps the fields of columns that the source has dropped since.
    const nameOf = (field: string): string | undefined =>
      source === undefined
        ? field
        : (currentName(source.columns, field) ?? (key.length === 0 ? field : undefined))
    const fields =
      source === undefined && value !== undefined ? value.fields : new Map<string, string>()
    for (const [field, json] of source === undefined ? [] : (value?.fields ?? [])) {
      const name = nameOf(field)
      if (name !== undefined) fields.set(name, json)
    }
    let types = value?.types ?? noTypes
    const missing = key.filter((name) => !fields.has(name))
    if (missing.length > 0) {
      const decoded = await this.#keyOf(record, source)
      // A tombstone for another key could delete a row that it does not stand for.
      const isMatch =
        decoded?.fields.size === key.length &&
        (!decoded.isObject || key.every((name) => decoded.fields.has(name)))
      if (!isMatch)
        throw misfit(
          `the value lacks ${missing.join(', ')}, and the record key does not consist of the key columns (${key.join(', ')})`,
        )
      for (const name of missing) {
        const field = decoded.isObject ? name : ''
        fields.set(name, decoded.fields.get(field) ?? 'null')
        const type = decoded.types.get(field)
        if (type !== undefined) types = new Map([[name, type], ...types])
      }
    }
    if (key.some((name) => fields.get(name) === 'null'))
      throw misfit(`a key column (${key.join(', ')}) is null`)
    const nulls = stringOf(record.headers.find((header) => header.name === jsonNullsHeader)?.value)
    return {
      isDelete: value === undefined,
      fields,
      types,
      jsonNulls:
        nulls !== undefined && isJson(nulls)
          ? jsonItems(nulls).flatMap((item) => nameOf(jsonString(item)) ?? [])
          : [],
    }
  }

  /** Empty unless the record key is an object. */
  async keyNamesOf(record: SinkRecord, source?: SourceTable): Promise<readonly string[]> {
    const decoded = await this.#keyOf(record, source)
    return decoded?.isObject === true ? [...decoded.fields.keys()] : []
  }

  async #keyOf({ key }: SinkRecord, source?: SourceTable): Promise<Decoded | undefined> {
    const decoded = key && (await this.#decode(key, 'key'))
    return decoded && source
      ? { ...decoded, fields: currentKeyFields(source, decoded.fields) }
      : decoded
  }

  /** Undefined for a delete. */
  async #valueOf({ key, value }: SinkRecord, isInsert: boolean): Promise<Decoded | undefined> {
    if (value === undefined) return undefined
    // The schema of an envelope would be needed to interpret the bytes in its row.
    if (this.#format === 'debezium' && schemaIdAt(value) !== undefined)
      throw misfit("Debezium's envelope is supported only as plain JSON")
    const decoded = await this.#decode(value, 'value')
    if (!decoded.isObject)
      throw misfit('the value is not an object, so it has no fields for the columns')
    if (this.#format === 'row') return decoded
    if (decoded.fields.get('op') === '"d"') return undefined
    if (decoded.fields.get('op') === '"u"' && key === undefined && isInsert)
      throw misfit(
        'an update without a key cannot be applied in the mode insert. To copy such a table from a source, use --source',
      )
    const after = decodedOf(decoded.fields.get('after') ?? 'null', noTypes)
    if (after.isObject) return after
    throw misfit("the value is not Debezium's envelope of an insert, an update or a delete")
  }

  async #decode(bytes: Uint8Array, side: 'key' | 'value'): Promise<Decoded> {
    const id = schemaIdAt(bytes)
    const known =
      id === undefined
        ? undefined
        : { id, writer: this.#schemas.get(id) ?? (await this.#loadSchema(id)) }
    try {
      if (known !== undefined) return this.#decodeWithSchema(bytes, known.id, known.writer)
      const text = textOf(bytes)
      if (side === 'value') JSON.parse(text)
      else if (!/^[{"]/.test(text) || !isJson(text)) return decodedOf(JSON.stringify(text), noTypes)
      return decodedOf(text.trim(), noTypes)
    } catch (cause) {
      throw misfit(
        `the ${side} cannot be decoded: ${cause instanceof Error ? cause.message : String(cause)}`,
        cause,
      )
    }
  }

  /** An unavailable registry is not the fault of a record. */
  async #loadSchema(id: number): Promise<WriterSchema> {
    if (id <= 0) throw misfit('the record is neither JSON nor in a format of the schema registry')
    try {
      const writer = await this.#client.admin.schemas.resolve(id, { timeoutMs: lookupTimeoutMs })
      this.#schemas.set(id, writer)
      return writer
    } catch (error) {
      throw error instanceof SluiceError && noSchemaCodes.includes(error.code)
        ? misfit(`the record is not JSON, and has no schema: ${error.message}`)
        : error
    }
  }

  #decodeWithSchema(bytes: Uint8Array, id: number, writer: WriterSchema): Decoded {
    const converter = this.#converters.get(id) ?? recordJson(id, writer, { logicalTypes: true })
    this.#converters.set(id, converter)
    const { json, message } = converter.read(bytes)
    const name = `${id} ${message ?? ''}`
    const types = this.#types.get(name) ?? schemaColumnsOf(writer, message)
    this.#types.set(name, types)
    const decoded = decodedOf(json, types)
    for (const [field, text] of decoded.fields)
      if (types.get(field)?.startsWith('bytea') === true)
        decoded.fields.set(
          field,
          byteaJson(text, writer.schema.type === 'AVRO' ? 'latin1' : 'base64'),
        )
    return decoded
  }
}

function decodedOf(json: string, types: Decoded['types']): Decoded {
  const isObject = json.startsWith('{')
  return { isObject, fields: isObject ? jsonFields(json) : new Map([['', json]]), types }
}

function byteaJson(json: string, encoding: BufferEncoding): string {
  if (json.startsWith('['))
    return `[${jsonItems(json)
      .map((item) => byteaJson(item, encoding))
      .join()}]`
  return json === 'null'
    ? json
    : `"\\\\x${Buffer.from(jsonString(json), encoding).toString('hex')}"`
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}

function typeNamed(name = ''): string {
  return Object.entries(namesByType).find(([, names]) => names.includes(name))?.[0] ?? 'jsonb'
}

function arrayOf(type: string): string {
  return type === 'jsonb' || type.endsWith('[]') ? 'jsonb' : `${type}[]`
}

/**
 * Maps the top-level fields of a registered schema to PostgreSQL types. Anything nested is `jsonb`. A schema without
 * fields has its type under the empty name.
 */
function schemaColumnsOf(
  writer: WriterSchema,
  message: string | undefined,
): ReadonlyMap<string, string> {
  const { schema, imports } = writer
  if (schema.type === 'PROTOBUF')
    return new Map(
      messageIn(writerFile(writer), message).fields.map((field) => [
        field.name,
        protobufType(field),
      ]),
    )
  if (schema.type === 'JSON') return jsonSchemaColumns(parseJson(schema.text))
  const root = withoutNull(
    parseAvro({ text: schema.text, imports }, { budget: new StepBudget(), isNew: false }),
  )
  const fields = root.type === 'record' ? root.fields : [{ name: '', schema: root }]
  return new Map(fields.map((field) => [field.name, avroType(field.schema)]))
}

function withoutNull(type: AvroType): AvroType {
  const branches =
    type.type === 'union' ? type.branches.filter((branch) => branch.type !== 'null') : []
  return branches.length === 1 ? (branches[0] ?? type) : type
}

function avroType(nullable: AvroType): string {
  const type = withoutNull(nullable)
  return type.type === 'array'
    ? arrayOf(avroType(type.of))
    : typeNamed(type.logical?.kind ?? type.type)
}

function protobufType(field: DescField): string {
  if (field.fieldKind === 'map') return 'jsonb'
  const isWrapper = field.message?.file.name === 'google/protobuf/wrappers'
  const scalar = isWrapper ? field.message.fields[0]?.scalar : field.scalar
  const type = typeNamed(
    scalar === undefined ? (field.message?.typeName ?? 'enum') : scalarNames.get(scalar),
  )
  return field.fieldKind === 'list' ? arrayOf(type) : type
}

/** A property without a `type`, such as a reference, gets the type of its first value. */
function jsonSchemaColumns(schema: Json): ReadonlyMap<string, string> {
  const properties = isObject(schema) ? schema.get('properties') : undefined
  const columns = new Map<string, string>()
  for (const [name, property] of isObject(properties) ? properties : []) {
    const declared = isObject(property) ? property.get('type') : undefined
    const types =
      typeof declared === 'string'
        ? [declared]
        : stringsOf(declared).filter((type) => type !== 'null')
    if (types.length > 0) columns.set(name, types.length === 1 ? typeNamed(types[0]) : 'jsonb')
  }
  return columns
}
