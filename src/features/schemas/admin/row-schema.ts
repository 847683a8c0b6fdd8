/** The latest schema of a topic's key or value subject, which gives CSV cells their types and encodes rows. */
import { avroRows } from '../core/rows/avro-rows.ts'
import { jsonRows } from '../core/rows/json-rows.ts'
import { jsonText, type SourceType } from '../core/rows/record-reader.ts'
import { isObject, itemsOf, type Json, parseJson } from '../../../base/json-value.ts'
import { schemaHeaderBytes } from '../../../protocol/core/record/schema-id.ts'
import { protobufRows } from '../host/protobuf/protobuf-rows.ts'
import { recordJson } from '../host/record-json.ts'
import { schemaCacheOf } from '../client/schema-cache.ts'
import { CommandError } from '../../../app/operations/failure.ts'
import { latestSchemaId } from './subjects.ts'
import {
  type CellType,
  type RowSchema,
  type TopicSchemas,
} from '../../../app/operations/record-schemas.ts'
import { SluiceError } from '../../../client/errors.ts'

const formats = { AVRO: avroRows, JSON: jsonRows, PROTOBUF: protobufRows }
const lookupTimeoutMs = 30_000
/** The header of a record of the first Protobuf message. */
const firstMessage = new Uint8Array(schemaHeaderBytes + 1)

export async function rowSchemaOf(
  { client, topic, logicalTypes }: TopicSchemas,
  side: 'key' | 'value',
): Promise<RowSchema | undefined> {
  const schemaId = await latestSchemaId(client, topic, side)
  if (schemaId === undefined) return undefined
  const cluster = client.connection()
  const cache = schemaCacheOf(cluster)
  await cache.load(schemaId, { atMs: cluster.ports.clock.nowMs() + lookupTimeoutMs })
  const writer = cache.get(schemaId)
  if (typeof writer !== 'object')
    throw new CommandError('FAILED', `The ${side} schema of ${topic} cannot be read: ${writer}`)
  const {
    schema: { type, text },
    imports,
  } = writer
  const { fields } = formats[type]({ text, imports })(firstMessage)
  const converter = recordJson(schemaId, writer, { logicalTypes })
  return {
    types: new Map(fields.map((field) => [field.name, cellTypeOf(field.type)])),
    omitsNulls: type === 'JSON',
    nullable: new Set(
      type === 'PROTOBUF' ? fields.map(({ name }) => name) : nullableFieldsOf(parseJson(text)),
    ),
    encode: (json) => {
      try {
        return converter.write({ parsed: json }, undefined, false, side === 'key')
      } catch (cause) {
        const why = cause instanceof Error ? cause.message : String(cause)
        throw new SluiceError('INVALID_RECORD', `it does not match the schema ${schemaId}: ${why}`)
      }
    },
  }
}

/** Avro's unions with null, and JSON Schema's optional properties. */
function nullableFieldsOf(schema: Json): readonly string[] {
  const properties = propertyOf(schema, 'properties')
  const required = itemsOf(propertyOf(schema, 'required'))
  if (isObject(properties)) return [...properties.keys()].filter((name) => !required.includes(name))
  return itemsOf(propertyOf(schema, 'fields'))
    .filter((field) => itemsOf(propertyOf(field, 'type')).includes('null'))
    .map((field) => propertyOf(field, 'name'))
    .filter((name) => typeof name === 'string')
}

function cellTypeOf(type: SourceType): CellType {
  if (type === jsonText || ['struct', 'list', 'map'].includes(type.kind)) return 'any'
  if ('parsed' in type || ['date', 'timestamp', 'timestamptz'].includes(type.kind)) return 'text'
  if (type.kind === 'int' || type.kind === 'long') return 'integer'
  if (type.kind === 'boolean') return 'boolean'
  return type.kind === 'string' || type.kind === 'binary' ? 'string' : 'number'
}

function propertyOf(json: Json, name: string): Json | undefined {
  return isObject(json) ? json.get(name) : undefined
}
