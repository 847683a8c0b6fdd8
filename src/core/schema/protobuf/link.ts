/**
 * Resolves the type names in a .proto file and validates its fields. Like `protoc`, it searches from the innermost
 * scope outwards.
 */
import { quoted, SchemaError } from '../limits.ts'
import { type SchemaSource } from '../format.ts'
import {
  isBuiltIn,
  nameWithin,
  type ProtoEnum,
  type ProtoField,
  type ProtoFile,
  type ProtoMessage,
  type ProtoScope,
  scalarNumbers,
} from './file.ts'
import { parseProto } from './parse.ts'

/** Messages and enums by full name. */
export type ProtoTypes = ReadonlyMap<string, ProtoMessage | ProtoEnum>

/** A file with all the types that it can refer to. */
export interface LinkedFile {
  readonly file: ProtoFile
  readonly types: ProtoTypes
}

/** The resolved type of a field. */
export interface FieldType {
  readonly kind: 'scalar' | 'enum' | 'message'
  readonly name: string
}

/** The enums in the built-in files. All other types in those files are messages. */
const builtInEnums =
  /^google\.(protobuf\.(NullValue|Syntax)|type\.(DayOfWeek|Month|CalendarPeriod))$/
const numberMax = 2 ** 29 - 1

/** Throws `SchemaError`. */
export function linkProto(
  { text, imports }: SchemaSource,
  { isNew }: { readonly isNew: boolean },
): LinkedFile {
  const file = parseProto(text)
  const types = typesIn([...imports.map((each) => parseProto(each.text)), file])
  const linked = { file, types }
  if (!isNew) return linked
  for (const { path } of file.imports)
    if (!isBuiltIn(path) && !imports.some(({ name }) => name === path))
      throw new SchemaError(
        `it imports ${quoted(path)}: register that file, and list it in the references`,
      )
  const seen = new Set<string>()
  for (const [name, type] of declaredTypes(file, file.package)) {
    if (seen.has(name)) throw new SchemaError(`${name} is defined twice`)
    seen.add(name)
    if ('fields' in type) checkFields(linked, name, type)
    else if (type.values.length === 0) throw new SchemaError(`${name} is an enum without values`)
  }
  return linked
}

export function typesIn(files: readonly ProtoFile[]): ProtoTypes {
  return new Map(files.flatMap((file) => declaredTypes(file, file.package)))
}

/** All messages and enums in a scope, including nested ones, with their full names. */
export function declaredTypes(
  scope: ProtoScope,
  name: string,
): readonly (readonly [string, ProtoMessage | ProtoEnum])[] {
  return [...scope.messages, ...scope.enums].flatMap((type) => {
    const full = nameWithin(name, type.name)
    return [[full, type] as const, ...('fields' in type ? declaredTypes(type, full) : [])]
  })
}

/** Resolves a type name that is used in the message `scope`. Returns undefined if the type is unknown. */
export function resolveType(
  types: ProtoTypes,
  scope: string,
  written: string,
): FieldType | undefined {
  if (scalarNumbers.has(written)) return { kind: 'scalar', name: written }
  const parts = written.startsWith('.') ? [] : scope.split('.')
  const bare = written.replace(/^\./, '')
  for (let count = parts.length; count >= 0; count--) {
    const name = nameWithin(parts.slice(0, count).join('.'), bare)
    const type = types.get(name)
    if (type !== undefined) return { kind: 'fields' in type ? 'message' : 'enum', name }
  }
  if (!/^(google\.(protobuf|type)|confluent)\./.test(bare)) return undefined
  return { kind: builtInEnums.test(bare) ? 'enum' : 'message', name: bare }
}

function checkFields({ file, types }: LinkedFile, scope: string, message: ProtoMessage): void {
  const taken = new Map<string | number, string>()
  const reserved = reservedIn(message)
  const problemOf = ({
    name,
    number,
    type,
    label,
    keyType,
    oneof,
  }: ProtoField): string | undefined => {
    const other = taken.get(number)
    if (taken.has(name)) return 'is defined twice'
    if (other !== undefined) return `has the number ${number}, which ${other} already uses`
    if (number < 1 || number > numberMax)
      return `has the number ${number}, but field numbers must be from 1 to ${numberMax}`
    if (reserved(name) || reserved(number)) return 'has a name or number that is reserved'
    if (resolveType(types, scope, type) === undefined) return `has the unknown type ${type}`
    if (keyType !== undefined && !/^(bool|string|\w*(32|64))$/.test(keyType))
      return `has the invalid map key type ${keyType}`
    if (label === 'required' && file.syntax === 'proto3')
      return 'is required, which proto3 does not support'
    const needsLabel = file.syntax === 'proto2' && (keyType ?? oneof) === undefined
    if (needsLabel && label === undefined)
      return 'has no label, which proto2 requires: add one, or start the file with syntax = "proto3";'
    return undefined
  }
  for (const field of message.fields) {
    const problem = problemOf(field)
    if (problem !== undefined) throw new SchemaError(`${scope}.${field.name} ${problem}`)
    taken.set(field.name, field.name).set(field.number, field.name)
  }
}

/** Returns a predicate for the field names and numbers that a message reserves. */
function reservedIn({ others }: ProtoMessage): (what: string | number) => boolean {
  const entries = others
    .filter((statement) => statement.startsWith('reserved '))
    .flatMap((statement) => statement.slice('reserved '.length, -' ;'.length).split(' , '))
  const names = new Set(entries.map((entry) => entry.slice(1, -1)))
  const ranges = entries.map((entry) =>
    entry.replace('max', String(numberMax)).split(' to ').map(Number),
  )
  return (what) =>
    typeof what === 'string'
      ? names.has(what)
      : ranges.some(([from = 0, to = from]) => what >= from && what <= to)
}
