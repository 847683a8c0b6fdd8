/** Converts a table schema to and from the JSON of Iceberg's table metadata and manifests. The round trip is exact. */
import { parseJson, stringsOf } from '../../../base/json-value.ts'
import { SchemaError } from '../../../base/step-budget.ts'
import { type Field, formatType, type IcebergType, type TableSchema } from './schema.ts'
import { primitiveKinds } from '../../schemas/core/rows/cells.ts'

const sourcePrefix = 'Source fields: '

/** Returns a value for `JSON.stringify`. */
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
