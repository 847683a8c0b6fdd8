/**
 * Builds the `FileDescriptorProto` of a .proto file, for libraries that cannot parse the text. It contains everything
 * that records depend on, and the common options.
 *
 * Invariant: a message has the same index in the descriptor as in the text, whether or not a client counts map entries.
 * Entries are therefore listed last, and a placeholder takes the position of an entry that the text declares.
 */
import { textOf } from '../../../../base/bytes.ts'
import { SchemaError } from '../../../../base/step-budget.ts'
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
  type ProtoFile,
  type ProtoMessage,
  scalarNumbers,
} from './file.ts'
import { declaredTypes, type ProtoTypes, resolveType } from './link.ts'
import { entryName, indexOptionNumbers } from './map-entries.ts'
import { parseProto } from './parse.ts'

const labelNumbers = { optional: 1, required: 2, repeated: 3 }

/** `path` is the name under which other files import this one. Throws `SchemaError`. */
export function descriptorOf(source: SchemaSource, path: string): Uint8Array {
  return descriptorsOf(source, path).at(-1) ?? new Uint8Array(0)
}

/** The descriptors of a schema's imports, followed by its own. */
export function descriptorsOf(
  { text, imports }: SchemaSource,
  path: string,
): readonly Uint8Array[] {
  const types = new Map<string, ProtoMessage | ProtoEnum>()
  return [...imports, { name: path, text }].map((one) => {
    const file = parseProto(one.text)
    for (const [name, type] of declaredTypes(file, file.package)) types.set(name, type)
    return fileDescriptor(file, one.name, types)
  })
}

function fileDescriptor(file: ProtoFile, path: string, types: ProtoTypes): Uint8Array {
  const paths = new Set(file.imports.map((one) => one.path))
  const isProto3 = file.syntax === 'proto3'
  const messages = file.messages.map((one) =>
    messageFields(one, { scope: nameWithin(file.package, one.name), types, isProto3, paths }),
  )
  return writeFields([
    [1, path],
    [2, file.package === '' ? undefined : file.package],
    ...[...paths].map((one): WireField => [3, one]),
    ...messages.map((fields): WireField => [4, fields]),
    ...file.enums.map((one): WireField => [5, enumFields(one)]),
    [8, writeOptions('file', file.options)],
    ...file.imports.map((one): WireField => [
      10,
      one.isPublic ? [...paths].indexOf(one.path) : undefined,
    ]),
    [12, isProto3 ? file.syntax : undefined],
  ])
}

interface MessageContext {
  /** The full name of the message. */
  readonly scope: string
  readonly types: ProtoTypes
  readonly isProto3: boolean
  /** The file's imports. A built-in file is added when one of its types is used without an import. */
  readonly paths: Set<string>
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
      [7, defaultOf(field)],
      [8, writeOptions('field', field.options)],
      [9, oneofs.get(field.oneof ?? syntheticOneof(field) ?? '')],
      [10, optionIn(field.options, 'json_name') ?? camelCase(field.name)],
      [17, syntheticOneof(field) === undefined ? undefined : 1],
    ]
  })
  const nested = [
    ...message.messages.flatMap((one, index) => [
      ...placeholders(message.messages[index - 1]?.entriesBefore ?? 0, one.entriesBefore),
      messageFields(one, { ...context, scope: `${scope}.${one.name}` }),
    ]),
    ...message.fields.flatMap((one) =>
      one.keyType === undefined ? [] : [entryFields(one, context)],
    ),
  ]
  return [
    [1, message.name],
    ...fields.map((one): WireField => [2, one]),
    ...nested.map((one): WireField => [3, one]),
    ...message.enums.map((one): WireField => [4, enumFields(one)]),
    [7, messageOptions(message)],
    ...[...oneofs.keys()].map((name): WireField => [8, [[1, name]]]),
  ]
}

function messageOptions({ options, mapsBefore }: ProtoMessage): readonly WireField[] | undefined {
  // A message that still has `map_entry` is not the entry of any map.
  const standard = writeOptions(
    'message',
    options.filter(([name]) => name !== 'map_entry'),
  )
  return mapsBefore === 0
    ? standard
    : [...(standard ?? []), [indexOptionNumbers.mapsBefore, mapsBefore]]
}

function placeholders(from: number, to: number): readonly (readonly WireField[])[] {
  return Array.from({ length: to - from }, (_, index) => [
    [1, `MapEntryPlaceholder_${from + index}`],
    [7, [[indexOptionNumbers.placeholder, 1]]],
  ])
}

/** A descriptor has integer defaults in decimal, and string defaults without escapes. */
function defaultOf({ type, options }: ProtoField): string | undefined {
  const written = options.find(([name]) => name === 'default')?.[1]
  if (type === 'string' && written !== undefined) return unescaped(written.slice(1, -1))
  const [, sign = '', digits] = /^(-?)(0[xX][\da-fA-F]+|0[0-7]+)$/.exec(written ?? '') ?? []
  if (digits === undefined) return optionIn(options, 'default')
  return `${sign}${BigInt(digits.replace(/^0(?=\d)/, '0o'))}`
}

/** Octal and hexadecimal escapes are bytes of UTF-8. Text that is not valid UTF-8 keeps its escapes. */
function unescaped(literal: string): string {
  const controls: Readonly<Record<string, string>> = {
    a: '\x07',
    b: '\b',
    f: '\f',
    n: '\n',
    r: '\r',
    t: '\t',
    v: '\v',
  }
  const byteOf = (code: string): number =>
    code.startsWith('x') ? parseInt(code.slice(1), 16) : parseInt(code, 8)
  return literal.replaceAll(
    /(?:\\(?:[0-7]{1,3}|x[\da-fA-F]{1,2}))+|\\u[\da-fA-F]{4}|\\./g,
    (found) => {
      if (/^\\u./.test(found)) return String.fromCharCode(parseInt(found.slice(2), 16))
      if (!/^\\([0-7]|x.)/.test(found)) return controls[found.slice(1)] ?? found.slice(1)
      try {
        return textOf(Uint8Array.from(found.split('\\').slice(1), byteOf))
      } catch {
        return found
      }
    },
  )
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

function typeFields(
  written: string,
  { types, scope, paths }: MessageContext,
): readonly WireField[] {
  const type = resolveType(types, scope, written)
  if (type === undefined)
    throw new SchemaError(`${scope} has a field of the unknown type ${written}`)
  if (type.builtInPath !== undefined) paths.add(type.builtInPath)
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
