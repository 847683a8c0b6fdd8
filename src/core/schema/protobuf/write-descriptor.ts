/**
 * Builds the `FileDescriptorProto` of a .proto file, for libraries that cannot parse the text. It contains everything
 * that records depend on, and the common options.
 */
import { SchemaError } from '../limits.ts'
import { type SchemaSource } from '../format.ts'
import {
  camelCase,
  optionIn,
  type WireField,
  writeFields,
  writeOptions,
} from './descriptor-fields.ts'
import {
  nameWithin,
  type ProtoEnum,
  type ProtoField,
  type ProtoMessage,
  scalarNumbers,
} from './file.ts'
import { linkProto, type ProtoTypes, resolveType } from './link.ts'

const labelNumbers = { optional: 1, required: 2, repeated: 3 }

/** `path` is the name under which other files import this one. Throws `SchemaError`. */
export function descriptorOf(source: SchemaSource, path: string): Uint8Array {
  const { file, types } = linkProto(source, { isNew: false })
  const isProto3 = file.syntax === 'proto3'
  const messages = file.messages.map((one) =>
    messageFields(one, { scope: nameWithin(file.package, one.name), types, isProto3 }),
  )
  return writeFields([
    [1, path],
    [2, file.package === '' ? undefined : file.package],
    ...file.imports.map((one): WireField => [3, one.path]),
    ...messages.map((fields): WireField => [4, fields]),
    ...file.enums.map((one): WireField => [5, enumFields(one)]),
    [8, writeOptions('file', file.options)],
    ...file.imports.map(({ isPublic }, index): WireField => [10, isPublic ? index : undefined]),
    [12, isProto3 ? file.syntax : undefined],
  ])
}

interface MessageContext {
  /** The full name of the message. */
  readonly scope: string
  readonly types: ProtoTypes
  readonly isProto3: boolean
}

function messageFields(message: ProtoMessage, context: MessageContext): readonly WireField[] {
  const { scope, isProto3 } = context
  // A proto3 `optional` field has a synthetic oneof, which is listed after the real ones.
  const syntheticOneof = ({ label, name }: ProtoField): string | undefined =>
    isProto3 && label === 'optional' ? `_${name}` : undefined
  const names = [...message.fields.map(({ oneof }) => oneof), ...message.fields.map(syntheticOneof)]
  const oneofs = new Map(
    [...new Set(names)].filter((name) => name !== undefined).map((name, at) => [name, at]),
  )
  const fields = message.fields.map((field): readonly WireField[] => {
    const isMap = field.keyType !== undefined
    return [
      [1, field.name],
      [3, field.number],
      [4, labelNumbers[isMap ? 'repeated' : (field.label ?? 'optional')]],
      ...(isMap ? namedType(11, `${scope}.${entryName(field)}`) : typeFields(field.type, context)),
      [7, optionIn(field.options, 'default')],
      [8, writeOptions('field', field.options)],
      [9, oneofs.get(field.oneof ?? syntheticOneof(field) ?? '')],
      [10, optionIn(field.options, 'json_name') ?? camelCase(field.name)],
      [17, syntheticOneof(field) === undefined ? undefined : 1],
    ]
  })
  const nested = [
    ...message.messages.map((one) =>
      messageFields(one, { ...context, scope: `${scope}.${one.name}` }),
    ),
    ...message.fields.flatMap((one) =>
      one.keyType === undefined ? [] : [entryFields(one, context)],
    ),
  ]
  return [
    [1, message.name],
    ...fields.map((one): WireField => [2, one]),
    ...nested.map((one): WireField => [3, one]),
    ...message.enums.map((one): WireField => [4, enumFields(one)]),
    [7, writeOptions('message', message.options)],
    ...[...oneofs.keys()].map((name): WireField => [8, [[1, name]]]),
  ]
}

/** A map is encoded as a repeated message with a key and a value field. */
function entryFields(field: ProtoField, context: MessageContext): readonly WireField[] {
  const part = (name: string, number: number, type: string): WireField => [
    2,
    [[1, name], [3, number], [4, labelNumbers.optional], ...typeFields(type, context), [10, name]],
  ]
  return [
    [1, entryName(field)],
    part('key', 1, field.keyType ?? ''),
    part('value', 2, field.type),
    [7, [[7, 1]]],
  ]
}

function entryName({ name }: ProtoField): string {
  return `${camelCase(`_${name}`)}Entry`
}

function typeFields(written: string, { types, scope }: MessageContext): readonly WireField[] {
  const type = resolveType(types, scope, written)
  if (type === undefined)
    throw new SchemaError(`${scope} has a field of the unknown type ${written}`)
  if (type.kind === 'scalar') return [[5, scalarNumbers.get(written)]]
  return namedType(type.kind === 'enum' ? 14 : 11, type.name)
}

function namedType(kind: number, name: string): readonly WireField[] {
  return [
    [5, kind],
    [6, `.${name}`],
  ]
}

function enumFields({ name, values, options }: ProtoEnum): readonly WireField[] {
  const valueFields = (value: (typeof values)[number]): readonly WireField[] => [
    [1, value.name],
    [2, value.number],
    [3, writeOptions('value', value.options)],
  ]
  return [
    [1, name],
    ...values.map((value): WireField => [2, valueFields(value)]),
    [3, writeOptions('enum', options)],
  ]
}
