/**
 * Converts a `FileDescriptorProto` to .proto text. The Python, Go, .NET and JavaScript clients do not have the text of
 * their schema, so they register a base64 descriptor. Services, extensions and custom options are dropped, because no
 * record depends on them.
 */
import { fromBase64 } from '../../../../base/base64.ts'
import { MalformedBytesError } from '../../../../base/bytes.ts'
import { depthMax, SchemaError } from '../../../../base/step-budget.ts'
import { camelCase, readOptions, WireFields } from './descriptor-fields.ts'
import {
  type ProtoEnum,
  type ProtoField,
  type ProtoFile,
  type ProtoMessage,
  scalarNames,
} from './file.ts'
import { withMapFields } from './map-entries.ts'
import { printProto } from './print.ts'

/**
 * Returns the .proto text of a schema that was sent as text or as a descriptor. Valid .proto text always has a
 * character outside base64.
 *
 * Most serializers that send a descriptor count its map entries in message indexes, so the text declares the entries
 * that precede a nested message. Those that set `normalize`, such as the SDK, do not count them.
 */
export function protoText(given: string, normalize = false): string {
  const bytes = /^[\w+/]+=*$/.test(given) ? fromBase64(given) : undefined
  if (bytes === undefined) return given
  try {
    return printProto(fileOf(new WireFields(bytes), normalize))
  } catch (cause) {
    if (!(cause instanceof MalformedBytesError)) throw cause
    throw new SchemaError('it is neither .proto text nor a base64-encoded file descriptor')
  }
}

function fileOf(fields: WireFields, normalize: boolean): ProtoFile {
  if (fields.text(12) === 'editions')
    throw new SchemaError('editions are not supported: use proto2 or proto3')
  const syntax = fields.text(12) === 'proto3' ? 'proto3' : 'proto2'
  const publicImports = new Set(fields.numbers(10))
  return {
    syntax,
    package: fields.text(2) ?? '',
    imports: fields.texts(3).map((path, index) => ({ path, isPublic: publicImports.has(index) })),
    messages: fields.messages(4).map((one) => messageOf(one, { syntax, normalize }, 0)),
    enums: fields.messages(5).map(enumOf),
    options: readOptions('file', fields.message(8)),
    others: [],
  }
}

function messageOf(
  fields: WireFields,
  file: { readonly syntax: ProtoFile['syntax']; readonly normalize: boolean },
  depth: number,
): ProtoMessage {
  if (depth > depthMax)
    throw new SchemaError(`messages are nested more than ${depthMax} levels deep`)
  const oneofs = fields.messages(8).map((one) => one.text(1))
  const fieldOf = (field: WireFields): ProtoField => {
    const isOptional = field.number(17) === 1
    const oneof = isOptional ? undefined : oneofs[field.number(9) ?? -1]
    const single =
      isOptional || (file.syntax === 'proto2' && oneof === undefined) ? 'optional' : undefined
    const label = ({ 2: 'required', 3: 'repeated' } as const)[field.number(4) ?? 1] ?? single
    return {
      name: field.text(1) ?? '',
      number: field.number(3) ?? 0,
      label,
      type: typeName(field),
      keyType: undefined,
      oneof,
      options: [...ownOptions(field), ...readOptions('field', field.message(8))],
    }
  }
  const declared: ProtoMessage = {
    name: fields.text(1) ?? '',
    fields: fields.messages(2).map(fieldOf),
    messages: fields.messages(3).map((one) => messageOf(one, file, depth + 1)),
    enums: fields.messages(4).map(enumOf),
    options: readOptions('message', fields.message(7)),
    others: reservedOf(fields.messages(9), fields.texts(10), 1),
    mapsBefore: 0,
    entriesBefore: 0,
  }
  const folded = withMapFields(declared)
  if (!file.normalize && folded.messages.some((one) => one.entriesBefore > 0)) return declared
  const messages = folded.messages.map((one) => ({
    ...one,
    mapsBefore: one.entriesBefore,
    entriesBefore: 0,
  }))
  return { ...folded, messages }
}

function typeName(field: WireFields): string {
  if (field.number(5) === 10) throw new SchemaError('groups are not supported: use a message')
  return scalarNames.get(field.number(5) ?? 0) ?? field.text(6) ?? ''
}

/** The two options, `default` and `json_name`, that a descriptor stores as separate fields. */
function ownOptions(field: WireFields): ProtoField['options'] {
  const [fallback, jsonName] = [field.text(7), field.text(10)]
  const options: [string, string][] = []
  const isText = ['string', 'bytes'].includes(typeName(field))
  if (fallback !== undefined)
    options.push(['default', isText ? JSON.stringify(fallback) : fallback])
  if (jsonName !== undefined && jsonName !== camelCase(field.text(1) ?? ''))
    options.push(['json_name', JSON.stringify(jsonName)])
  return options
}

function enumOf(fields: WireFields): ProtoEnum {
  return {
    name: fields.text(1) ?? '',
    values: fields.messages(2).map((value) => ({
      name: value.text(1) ?? '',
      number: value.number(2) ?? 0,
      options: readOptions('value', value.message(3)),
    })),
    options: readOptions('enum', fields.message(3)),
    others: reservedOf(fields.messages(4), fields.texts(5), 0),
  }
}

/** The end of a reserved range is exclusive for a message and inclusive for an enum. */
function reservedOf(
  ranges: readonly WireFields[],
  names: readonly string[],
  endAdjustment: number,
): string[] {
  const numbers = ranges.map((range) => {
    const [from, to] = [range.number(1) ?? 0, (range.number(2) ?? 0) - endAdjustment]
    return from === to ? `${from}` : `${from} to ${to}`
  })
  const lists = [numbers, names.map((name) => JSON.stringify(name))]
  return lists.filter(({ length }) => length > 0).map((list) => `reserved ${list.join(' , ')} ;`)
}
