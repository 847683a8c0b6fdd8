/** Maps the top-level fields of a registered schema to PostgreSQL types. Anything nested is `jsonb`. */
import type { DescField } from '@bufbuild/protobuf'
import { parseAvro } from '../../../schemas/core/avro/parse.ts'
import { type AvroType } from '../../../schemas/core/avro/types.ts'
import { isObject, type Json, parseJson, stringsOf } from '../../../../base/json-value.ts'
import { StepBudget } from '../../../../base/step-budget.ts'
import { scalarNames } from '../../../schemas/core/protobuf/file.ts'
import { messageIn, writerFile } from '../../../schemas/host/protobuf-library.ts'
import { type WriterSchema } from '../../../../app/sdk/index.ts'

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

function typeNamed(name = ''): string {
  return Object.entries(namesByType).find(([, names]) => names.includes(name))?.[0] ?? 'jsonb'
}

function arrayOf(type: string): string {
  return type === 'jsonb' || type.endsWith('[]') ? 'jsonb' : `${type}[]`
}

/** A schema without fields has its type under the empty name. */
export function schemaColumnsOf(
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
