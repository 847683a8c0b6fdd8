/**
 * Finds the parts of a value that `@bufbuild/protobuf` would silently change or drop. The library relies on TypeScript
 * types, which a serde created from .proto text does not have.
 */
import type { DescField, DescMessage, DescOneof } from '@bufbuild/protobuf'
import { isBytes } from '../../../../base/builtin-types.ts'
import { scalarNames } from '../../core/protobuf/file.ts'
import {
  prefixPath,
  isRecordLike,
  type Mismatch,
  firstMismatch,
  mismatchOf,
  stringMismatch,
} from '../mismatch.ts'

/**
 * Returns undefined if the value would survive a round trip. An unknown property is allowed, unless it is another
 * spelling of a field.
 */
export function messageMismatch(message: DescMessage, value: unknown): Mismatch | undefined {
  if (!isRecordLike(value)) return mismatchOf(value, message.typeName)
  for (const member of message.members) {
    const given = value[member.localName] ?? undefined
    const mismatch =
      misnamed(member, value) ??
      (given === undefined
        ? undefined
        : prefixPath(member.localName, memberMismatch(member, given)))
    if (mismatch !== undefined) return mismatch
  }
  return undefined
}

/** Finds a field that is given under its .proto name, or outside its oneof, where the library would not read it. */
function misnamed(member: DescField | DescOneof, value: object): Mismatch | undefined {
  const { name, localName } = member
  if (name !== localName && isGiven(value, name) && !(localName in value))
    return { path: `.${name}`, problem: `must be named ${localName}` }
  if (member.kind !== 'oneof') return undefined
  for (const field of member.fields) {
    if (!isGiven(value, field.localName) && !isGiven(value, field.name)) continue
    const problem = `belongs to a oneof and must be passed as ${localName}: { case: '${field.localName}', value }`
    return { path: `.${field.localName}`, problem }
  }
  return undefined
}

function isGiven(value: object, name: string): boolean {
  return Object.hasOwn(value, name) && (Reflect.get(value, name) ?? undefined) !== undefined
}

function memberMismatch(member: DescField | DescOneof, value: unknown): Mismatch | undefined {
  if (member.kind === 'oneof') return oneofMismatch(member, value)
  if (member.fieldKind === 'list' && !Array.isArray(value)) return mismatchOf(value, 'an array')
  if (member.fieldKind === 'map' && !isRecordLike(value))
    return mismatchOf(value, 'a map (a plain object)')
  if (member.fieldKind === 'list' || member.fieldKind === 'map')
    return firstMismatch(value as object, (item) => itemMismatch(member, item))
  // Outside repeated fields, maps and oneofs, a type of wrappers.proto is represented by its bare value.
  const isWrapper = member.message?.file.name === 'google/protobuf/wrappers'
  return itemMismatch((isWrapper ? member.message.fields[0] : undefined) ?? member, value)
}

function oneofMismatch({ fields }: DescOneof, value: unknown): Mismatch | undefined {
  if (isRecordLike(value) && Object.keys(value).length === 0) return undefined
  if (!isRecordLike(value) || !('case' in value)) return mismatchOf(value, '{ case, value }')
  const chosen = value['case'] ?? undefined
  if (chosen === undefined) return undefined
  const field = fields.find(({ localName }) => localName === chosen)
  return field === undefined
    ? prefixPath('case', mismatchOf(chosen, fields.map(({ localName }) => localName).join(' or ')))
    : prefixPath('value', itemMismatch(field, value['value']))
}

/** Checks one value of a field: its only value, or one item of a repeated field or map. */
function itemMismatch(
  { message, scalar, parent }: DescField,
  value: unknown,
): Mismatch | undefined {
  if (message === undefined) {
    const name = scalar === undefined ? 'an enum number' : (scalarNames.get(scalar) ?? '')
    return fitsScalar(name, value) ? stringMismatch(value) : mismatchOf(value, name)
  }
  const isJson =
    message.typeName === 'google.protobuf.Struct' && parent.typeName !== 'google.protobuf.Value'
  return isJson && isRecordLike(value) ? jsonMismatch(value) : messageMismatch(message, value)
}

/** The library checks numeric ranges itself. */
function fitsScalar(name: string, value: unknown): boolean {
  if (name === 'string') return typeof value === 'string'
  if (name === 'bool') return typeof value === 'boolean'
  if (name === 'bytes') return isBytes(value)
  if (!name.endsWith('64')) return typeof value === 'number'
  return typeof value === 'bigint' || typeof value === 'string' || Number.isSafeInteger(value)
}

function jsonMismatch(value: unknown): Mismatch | undefined {
  if (typeof value !== 'object' || value === null) return stringMismatch(value)
  return Array.isArray(value) || isRecordLike(value)
    ? firstMismatch(value, jsonMismatch)
    : mismatchOf(value, 'JSON')
}
