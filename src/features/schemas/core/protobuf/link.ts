/**
 * Resolves the type names in a .proto file and validates its fields. Like `protoc`, it searches from the innermost
 * scope outwards.
 */
import { quoted, SchemaError } from '../../../../base/step-budget.ts'
import { type SchemaSource } from '../format.ts'
import { builtInTexts, isBuiltIn, wellKnownFiles } from './built-in.ts'
import { camelCase, optionIn } from './descriptor-fields.ts'
import {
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
  /** The path of the built-in file that declares the type, unless a referenced schema declares it too. */
  readonly builtInPath?: string
}

const numberMax = 2 ** 29 - 1

/** Throws `SchemaError`. */
export function linkProto(
  { text, imports }: SchemaSource,
  { isNew }: { readonly isNew: boolean },
): LinkedFile {
  const file = parseProto(text, isNew)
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
    else checkEnum(file, name, type)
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
    const found = type === undefined ? builtInType(name) : { kind: kindOf(type), name }
    if (found !== undefined) return found
  }
  return undefined
}

function kindOf(type: ProtoMessage | ProtoEnum): FieldType['kind'] {
  return 'fields' in type ? 'message' : 'enum'
}

let builtInTypes: ReadonlyMap<string, FieldType> | undefined

function builtInType(name: string): FieldType | undefined {
  if (!/^(google|confluent)\./.test(name)) return undefined
  builtInTypes ??= new Map(listBuiltInTypes().map((type) => [type.name, type]))
  return builtInTypes.get(name)
}

function listBuiltInTypes(): readonly FieldType[] {
  const wellKnown = [...wellKnownFiles].flatMap(([builtInPath, { messages, enums }]) =>
    [...messages, ...enums].map((name): FieldType => ({
      kind: enums.includes(name) ? 'enum' : 'message',
      name: `google.protobuf.${name}`,
      builtInPath,
    })),
  )
  const declared = [...builtInTexts].flatMap(([builtInPath, text]) =>
    [...typesIn([parseProto(text)])].map(([name, type]) => ({
      kind: kindOf(type),
      name,
      builtInPath,
    })),
  )
  return [...wellKnown, ...declared]
}

function checkEnum({ syntax }: ProtoFile, name: string, { values }: ProtoEnum): void {
  if (values.length === 0) throw new SchemaError(`${name} is an enum without values`)
  if (syntax === 'proto3' && values[0]?.number !== 0)
    throw new SchemaError(`${name} does not start with the value 0, which proto3 requires`)
  const seen = new Set<string>()
  for (const value of values) {
    if (seen.has(value.name)) throw new SchemaError(`${name}.${value.name} is defined twice`)
    if (value.number < -(2 ** 31) || value.number >= 2 ** 31)
      throw new SchemaError(`${name}.${value.name} has a number that does not fit in 32 bits`)
    seen.add(value.name)
  }
}

/** Rejects two fields that would share a JSON key, or a property of a decoded value. */
function checkNames(scope: string, { fields }: ProtoMessage): void {
  const owners = new Map<string, string>()
  const claim = (key: string, owner: string): void => {
    const other = owners.get(key) ?? owner
    if (other !== owner)
      throw new SchemaError(
        `${scope}: ${other} and ${owner} have the same ${key}: rename one of them`,
      )
    owners.set(key, owner)
  }
  for (const { name, options } of fields) {
    for (const key of [name, optionIn(options, 'json_name') ?? camelCase(name)])
      claim(`JSON name ${key}`, name)
    claim(`camelCase name ${camelCase(name)}`, name)
  }
  const plain = fields.filter(({ oneof }) => oneof === undefined)
  const properties = new Set(plain.map(({ name }) => camelCase(name)))
  for (const { oneof } of fields)
    if (oneof !== undefined && properties.has(camelCase(oneof)))
      claim(`camelCase name ${camelCase(oneof)}`, `the oneof ${oneof}`)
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
    options,
  }: ProtoField): string | undefined => {
    const other = taken.get(number)
    if (taken.has(name)) return 'is defined twice'
    if (other !== undefined) return `has the number ${number}, which ${other} already uses`
    if (number < 1 || number > numberMax)
      return `has the number ${number}, but field numbers must be from 1 to ${numberMax}`
    if (reserved(name) || reserved(number)) return 'has a name or number that is reserved'
    const resolved = resolveType(types, scope, type)
    if (resolved === undefined) return `has the unknown type ${type}`
    const [target, fallback] = [types.get(resolved.name), optionIn(options, 'default')]
    if (
      fallback !== undefined &&
      target !== undefined &&
      'values' in target &&
      !target.values.some((one) => one.name === fallback)
    )
      return `has the default ${fallback}, which is not a value of ${type}`
    if (oneof !== undefined && (label === 'repeated' || keyType !== undefined))
      return 'is repeated or a map, which a oneof cannot contain'
    if (keyType !== undefined && !/^(bool|string|([su]?int|s?fixed)(32|64))$/.test(keyType))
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
  checkNames(scope, message)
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
