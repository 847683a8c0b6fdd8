/**
 * Builds the functions that translate a `protocol/core/api` value to and from its protobuf message. The shape and the .proto
 * file use the same field names. A field's kind determines its value, and the .proto file determines its encoding:
 *
 * - An optional list has a sibling `all` flag (set when the list is absent), is wrapped in a message, or is absent when
 *   empty.
 * - A `word` is a string or an enum value (`GROUP_TYPE_CLASSIC` for `classic`).
 * - A field that is either `true` or absent is a bool.
 *
 * `field-overrides.ts` translates the fields that differ in other ways. A shape that does not match its message is a
 * bug, which the tests detect.
 */
import type * as wire from '../messages.ts'
import { assert, present } from '../../../base/assert.ts'
import { concatBytes, MalformedBytesError } from '../../../base/bytes.ts'
import { type ErrorCode, type ItemError, outcomeOf } from '../../core/api/error-code.ts'
import { type Fields, type Kind, readId, readNumber } from '../../core/api/shape.ts'
import type { Refusal, Written } from '../messages.ts'
import { fieldOverrides, type FieldTranslation } from './field-overrides.ts'
import type { WireField, WireTypes } from './wire-types.ts'
import { errorNumbers } from '../codec/error-codec.ts'

type Converter = (value: unknown) => unknown
type PlainObject = Record<string, unknown>

/** Converts a value to the object that the protobuf codec encodes (`out`), and back (`in`). */
export interface Translation {
  readonly out: Converter
  readonly in: Converter
}

/** Builds the translation between a shape and the message with this name. */
export function translationOf(kind: Kind, name: string, types: WireTypes): Translation {
  assert(kind.is === 'shape', `${name} is not a shape`)
  return shapeTranslation(kind.fields, name, types)
}

function shapeTranslation(fields: Fields, name: string, types: WireTypes): Translation {
  const sent = Object.entries(fields).filter(([, kind]) => !('isKafkaOnly' in kind))
  const translations = sent.map(([key, kind]) => {
    const override = fieldOverrides[`${name}.${key}`]
    const isCustom = override !== undefined && 'write' in override
    if (isCustom) return { key, ...override }
    const { name: renamed = key } = override ?? {}
    const { isSame = false, ...field } = fieldTranslation(kind, { name, key: renamed, types })
    return { key, ...field, isSame: isSame && renamed === key }
  })
  // If no field needs conversion, the value is encoded directly: the codec accepts any object that has the fields.
  const isSame =
    sent.length === Object.keys(fields).length &&
    translations.every((each) => 'isSame' in each && each.isSame)
  return {
    out: isSame
      ? identity
      : (value) => {
          const message: PlainObject = {}
          for (const { key, write } of translations) write((value as PlainObject)[key], message)
          return message
        },
    in: (message) => {
      const value: PlainObject = {}
      for (const { key, read } of translations) {
        const part = read(message as PlainObject)
        if (part !== undefined) value[key] = part
      }
      return value
    },
  }
}

function fieldTranslation(
  kind: Kind,
  { name, key, types }: { readonly name: string; readonly key: string; readonly types: WireTypes },
): FieldTranslation & { readonly isSame?: boolean } {
  const { fields = {} } = present(types[name], name)
  const field = present(fields[key], `${name}.${key}`)
  const isOptional = 'isOptional' in kind
  const isCollection = kind.is === 'list' || kind.is === 'dictionary'
  const isBoxed = isCollection && field.rule !== 'repeated' && field.keyType === undefined
  if (isBoxed) return boxedTranslation(kind, { key, types, field, isOptional })
  const { out, in: read } = valueTranslation(kind, field, types)
  if (scalars.has(kind.is)) return scalarTranslation(key, { out, in: read }, isOptional)
  if (isCollection && isOptional && fields['all'] !== undefined)
    return {
      write: (value, message) => {
        if (value === undefined) message['all'] = true
        else message[key] = out(value)
      },
      read: (message) => (message['all'] === true ? undefined : read(message[key])),
    }
  return {
    isSame: out === identity,
    write: (value, message) => {
      if (value !== undefined) message[key] = out(value)
    },
    read: (message) => {
      const part = message[key]
      if (!isAbsent(part, isOptional)) return read(part)
      if (isOptional) return undefined
      throw new MalformedBytesError(`${key} is missing`)
    },
  }
}

const scalars: ReadonlySet<string> = new Set(['text', 'number', 'id', 'word', 'real'])

/** A fast path without the presence checks of other fields. Heartbeats consist almost entirely of scalars. */
function scalarTranslation(
  key: string,
  { out, in: read }: Translation,
  isOptional: boolean,
): FieldTranslation & { readonly isSame: boolean } {
  return {
    isSame: out === identity,
    write: (value, message) => {
      if (value !== undefined) message[key] = out(value)
    },
    read: isOptional
      ? (message) => {
          const part = message[key]
          return part === undefined ? undefined : read(part)
        }
      : (message) => read(message[key]),
  }
}

/** Translates a list or dictionary that is wrapped in a message so that it can be absent. */
function boxedTranslation(
  kind: Kind,
  location: {
    readonly key: string
    readonly types: WireTypes
    readonly field: WireField
    readonly isOptional: boolean
  },
): FieldTranslation {
  const { key, types, isOptional } = location
  const box = boxOf(location.field, types)
  const { out, in: read } = valueTranslation(kind, box.field, types)
  return {
    write: (value, message) => {
      if (value !== undefined) message[key] = { [box.key]: out(value) }
    },
    read: (message) => {
      const part = message[key]
      if (part !== null && part !== undefined) return read((part as PlainObject)[box.key])
      return isOptional ? undefined : kind.is === 'list' ? [] : {}
    },
  }
}

/**
 * In protobuf only messages and `optional` fields can be absent. For other optional fields, an empty list or `false`
 * means absent.
 */
function isAbsent(part: unknown, isOptional: boolean): boolean {
  if (part === undefined || part === null) return true
  return isOptional && (part === false || (Array.isArray(part) && part.length === 0))
}

/** Returns the only field of a wrapper message, which exists so that a list can be absent. */
function boxOf(
  field: WireField,
  types: WireTypes,
): { readonly key: string; readonly field: WireField } {
  const fields = Object.entries(present(types[field.type], field.type).fields ?? {})
  const [only] = fields
  assert(
    fields.length === 1 && only !== undefined,
    `the wrapper message ${field.type} must have exactly one field`,
  )
  return { key: only[0], field: only[1] }
}

const identity: Converter = (value) => value

function valueTranslation(kind: Kind, field: WireField, types: WireTypes): Translation {
  switch (kind.is) {
    case 'number':
      return { out: identity, in: (value) => readNumber(kind, value as number) }
    case 'id':
      return { out: identity, in: (value) => readId(kind, value as string) }
    case 'word':
      return wordTranslation(kind, field, types)
    case 'list': {
      const item = itemTranslation(kind.of, field, types)
      return {
        out:
          item.out === identity ? identity : (value) => (value as readonly unknown[]).map(item.out),
        in: (value) => (value as readonly unknown[]).map(item.in),
      }
    }
    case 'shape':
      return shapeTranslation(kind.fields, field.type, types)
    case 'records':
      return {
        out: (value) => concatBytes(value as readonly Uint8Array[]),
        in: (value) => ((value as Uint8Array).length === 0 ? [] : [value]),
      }
    case 'own-bytes':
      return { out: identity, in: (value) => Uint8Array.from(value as Uint8Array) }
    case 'error':
      return {
        out: (value) => errorToWire(value as ItemError),
        in: (value) => errorFromWire(value as Refusal),
      }
    case 'error-code':
      return {
        out: (value) => errorToWire({ code: value as ErrorCode, message: '' }),
        in: (value) => errorFromWire(value as Refusal).code,
      }
    case 'text':
    case 'flag':
    case 'mark':
    case 'real':
    case 'bytes':
    case 'dictionary':
      return { out: identity, in: identity }
    default:
      throw new Error(`${field.type}: a field of kind ${kind.is} needs a field override`)
  }
}

/** Protobuf has no nested lists, so each inner list is wrapped in a message. */
function itemTranslation(kind: Kind, field: WireField, types: WireTypes): Translation {
  if (kind.is !== 'list') return valueTranslation(kind, field, types)
  const box = boxOf(field, types)
  const { out, in: read } = valueTranslation(kind, box.field, types)
  return {
    out: (value) => ({ [box.key]: out(value) }),
    in: (value) => read((value as PlainObject)[box.key]),
  }
}

function wordTranslation(
  kind: Kind & { readonly is: 'word' },
  field: WireField,
  types: WireTypes,
): Translation {
  const { values } = types[field.type] ?? {}
  const prefix = field.type.replaceAll(/(?<=[a-z])(?=[A-Z])/gu, '_')
  const wireWord = (text: string): string =>
    values === undefined ? text : `${prefix}_${text.replaceAll('-', '_')}`.toUpperCase()
  const toWire = new Map(kind.words.map((each) => [each, wireWord(each)]))
  for (const each of toWire.values())
    assert(values === undefined || each in values, `${field.type} has no ${each}`)
  const fromWire = new Map(Array.from(toWire, ([each, wire]) => [wire, each]))
  return {
    out: (value) => toWire.get(value as string),
    in: (value) => {
      const found = fromWire.get(value as string) ?? kind.other
      if (found !== undefined) return found
      const shown = String(value).slice(0, 100)
      throw new MalformedBytesError(`'${shown}' is none of ${kind.words.join(', ')}`)
    },
  }
}

export function errorToWire(error: ItemError): Written<wire.Refusal> {
  const outcome = outcomeOf(error.code) === 'refused' ? 'OUTCOME_REFUSED' : 'OUTCOME_UNKNOWN'
  return { code: error.code, outcome, message: error.message }
}

/** A missing code, or an unknown one from a newer version, becomes UNKNOWN_SERVER_ERROR. */
export function errorFromWire({ code, message }: wire.Refusal): ItemError {
  const known: ErrorCode =
    code !== 'NO_ERROR' && code in errorNumbers ? code : 'UNKNOWN_SERVER_ERROR'
  return { code: known, message }
}
