/**
 * Finds the parts of a value that `@bufbuild/protobuf` would silently change or drop. The library relies on TypeScript
 * types, which a serde created from .proto text does not have.
 */
import type { DescField, DescMessage, DescOneof } from '@bufbuild/protobuf'
import { below, holdsFields, type Misfit, misfitAmong, misfitOf, textMisfit } from './misfit.ts'

/** The names of the scalar types, by type number in `descriptor.proto`. */
const scalarNames: Readonly<Record<number, string>> = {
  1: 'double',
  2: 'float',
  3: 'int64',
  4: 'uint64',
  5: 'int32',
  6: 'fixed64',
  7: 'fixed32',
  8: 'bool',
  9: 'string',
  12: 'bytes',
  13: 'uint32',
  15: 'sfixed32',
  16: 'sfixed64',
  17: 'sint32',
  18: 'sint64',
}

/**
 * Returns undefined if the value would survive a round trip. An unknown property is allowed, unless it is another
 * spelling of a field.
 */
export function messageMisfit(message: DescMessage, value: unknown): Misfit | undefined {
  if (!holdsFields(value)) return misfitOf(value, message.typeName)
  for (const member of message.members) {
    const given = value[member.localName] ?? undefined
    const misfit =
      misnamed(member, value) ??
      (given === undefined ? undefined : below(member.localName, memberMisfit(member, given)))
    if (misfit !== undefined) return misfit
  }
  return undefined
}

/** Finds a field that is given under its .proto name, or outside its oneof, where the library would not read it. */
function misnamed(member: DescField | DescOneof, value: object): Misfit | undefined {
  const { name, localName } = member
  if (name !== localName && isGiven(value, name) && !(localName in value))
    return { path: `.${name}`, what: `must be named ${localName}` }
  if (member.kind !== 'oneof') return undefined
  for (const field of member.fields) {
    if (!isGiven(value, field.localName) && !isGiven(value, field.name)) continue
    const what = `belongs to a oneof and must be passed as ${localName}: { case: '${field.localName}', value }`
    return { path: `.${field.localName}`, what }
  }
  return undefined
}

function isGiven(value: object, name: string): boolean {
  return Object.hasOwn(value, name) && (Reflect.get(value, name) ?? undefined) !== undefined
}

function memberMisfit(member: DescField | DescOneof, value: unknown): Misfit | undefined {
  if (member.kind === 'oneof') return oneofMisfit(member, value)
  if (member.fieldKind === 'list' && !Array.isArray(value)) return misfitOf(value, 'an array')
  if (member.fieldKind === 'map' && !holdsFields(value))
    return misfitOf(value, 'a map (a plain object)')
  if (member.fieldKind === 'list' || member.fieldKind === 'map')
    return misfitAmong(value as object, (item) => itemMisfit(member, item))
  // Outside repeated fields, maps and oneofs, a type of wrappers.proto is represented by its bare value.
  const isWrapper = member.message?.file.name === 'google/protobuf/wrappers'
  return itemMisfit((isWrapper ? member.message.fields[0] : undefined) ?? member, value)
}

function oneofMisfit({ fields }: DescOneof, value: unknown): Misfit | undefined {
  if (holdsFields(value) && Object.keys(value).length === 0) return undefined
  if (!holdsFields(value) || !('case' in value)) return misfitOf(value, '{ case, value }')
  const chosen = value['case'] ?? undefined
  if (chosen === undefined) return undefined
  const field = fields.find(({ localName }) => localName === chosen)
  return field === undefined
    ? below('case', misfitOf(chosen, fields.map(({ localName }) => localName).join(' or ')))
    : below('value', itemMisfit(field, value['value']))
}

/** Checks one value of a field: its only value, or one item of a repeated field or map. */
function itemMisfit({ message, scalar, parent }: DescField, value: unknown): Misfit | undefined {
  if (message === undefined) {
    const name = scalar === undefined ? 'an enum number' : (scalarNames[scalar] ?? '')
    return fitsScalar(name, value) ? textMisfit(value) : misfitOf(value, name)
  }
  const isJson =
    message.typeName === 'google.protobuf.Struct' && parent.typeName !== 'google.protobuf.Value'
  return isJson && holdsFields(value) ? jsonMisfit(value) : messageMisfit(message, value)
}

/** The library checks numeric ranges itself. */
function fitsScalar(name: string, value: unknown): boolean {
  if (name === 'string') return typeof value === 'string'
  if (name === 'bool') return typeof value === 'boolean'
  if (name === 'bytes') return value instanceof Uint8Array
  if (!name.endsWith('64')) return typeof value === 'number'
  return typeof value === 'bigint' || typeof value === 'string' || Number.isSafeInteger(value)
}

function jsonMisfit(value: unknown): Misfit | undefined {
  if (typeof value !== 'object' || value === null) return textMisfit(value)
  return Array.isArray(value) || holdsFields(value)
    ? misfitAmong(value, jsonMisfit)
    : misfitOf(value, 'JSON')
}
