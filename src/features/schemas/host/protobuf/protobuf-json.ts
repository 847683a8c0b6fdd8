/**
 * Converts a Protobuf message to and from JSON text, using the library's JSON mapping with the field names of the
 * .proto file. The input is checked first, because the library rounds a 64-bit integer that is not in quotes and moves
 * February 30 into March.
 */
import type { DescField, DescMessage, Registry } from '@bufbuild/protobuf'
import { parseDecimal, unscaledAt } from '../../../../base/decimal.ts'
import {
  formatJson,
  isList,
  isObject,
  type Json,
  JsonNumber,
  parseJson,
  printJson,
} from '../../../../base/json-value.ts'
import { scalarNames } from '../../core/protobuf/file.ts'
import { formatMismatch } from '../mismatch.ts'
import { protobufLibrary } from './protobuf-library.ts'
import { logicalTypes } from './protobuf-logical-types.ts'

interface Visitor {
  readonly registry: Registry
  /** Returns undefined to visit the message's fields instead. */
  readonly message: (type: DescMessage, json: Json, path: string) => Json | undefined
  readonly scalar: (type: string, json: Json, path: string) => Json
}

/** Throws if two fields would overwrite each other when decoded. Only a stored schema can have such fields. */
export function checkPropertyNames(registry: Registry): void {
  for (const type of registry) {
    if (type.kind !== 'message') continue
    const names = new Set<string>()
    for (const { name, localName } of type.members) {
      if (names.has(localName))
        throw new Error(`${type.typeName}.${name} has the same camelCase name as another field`)
      names.add(localName)
    }
  }
}

export function protobufToJson(
  message: DescMessage,
  body: Uint8Array,
  {
    registry,
    showsLogicalTypes,
  }: { readonly registry: Registry; readonly showsLogicalTypes: boolean },
): string {
  const { fromBinary, fromJsonString, toJsonString } = protobufLibrary()
  const options = { registry, useProtoFieldName: true, alwaysEmitImplicit: true }
  const text = toJsonString(message, fromBinary(message, body), options)
  if (!showsLogicalTypes) return text
  const shown = visit(message, parseJson(text), '', {
    registry,
    scalar: (_, json) => json,
    message: (type, json) => {
      const logical = isObject(json) ? logicalTypes.get(type.typeName) : undefined
      const one = logical?.format(fromJsonString(type, printJson(json)))
      return one !== undefined && type.name === 'Decimal' ? new JsonNumber(one) : one
    },
  })
  return printJson(shown)
}

/** A logical type can be given as its text or as an object. Throws an error that names the field. */
export function protobufFromJson(
  message: DescMessage,
  text: string,
  registry: Registry,
): Uint8Array {
  const { fromJsonString, toBinary } = protobufLibrary()
  const json = visit(message, parseJson(text), '', {
    registry,
    scalar: exactScalar,
    message: exactMessage,
  })
  return toBinary(message, fromJsonString(message, printJson(json), { registry }))
}

function exactScalar(type: string, json: Json, path: string): Json {
  const text = json instanceof JsonNumber ? json.text : json
  if (!/\d$/.test(type) || typeof text !== 'string') return json
  const number = parseDecimal(text)
  const integer = number && unscaledAt(number, 0)
  // The library also takes hexadecimal strings.
  if (integer === undefined && /^0x[\da-f]+$/i.test(text)) return json
  if (integer === undefined) throw rejection(json, path, type)
  return String(integer)
}

function exactMessage(type: DescMessage, json: Json, path: string): Json | undefined {
  const text = json instanceof JsonNumber ? json.text : json
  if (type.typeName === 'google.protobuf.Duration') {
    if (typeof json === 'string' && /^-?\d+(\.\d{1,9})?s$/.test(json)) return json
    throw rejection(json, path, 'a duration, such as 1.5s')
  }
  const logical = logicalTypes.get(type.typeName)
  if (logical === undefined || isObject(json)) return undefined
  const fields = typeof text === 'string' ? logical.parse(text) : undefined
  if (fields === undefined) throw rejection(json, path, logical.expected)
  const { create, toJsonString } = protobufLibrary()
  return parseJson(toJsonString(type, create(type, fields)))
}

function rejection(json: Json, path: string, expected: string): Error {
  return new Error(
    formatMismatch({ path, problem: `is ${formatJson(json)}, but the schema expects ${expected}` }),
  )
}

/** Maps a message's JSON. A value of the wrong shape is left for the library to report. */
function visit(type: DescMessage, json: Json, path: string, visitor: Visitor): Json {
  if (json === null) return json
  const replaced = visitor.message(type, json, path)
  if (replaced !== undefined) return replaced
  if (type.file.name === 'google/protobuf/wrappers')
    return visitor.scalar(scalarNames.get(type.fields[0]?.scalar ?? 0) ?? '', json, path)
  if (!isObject(json) || type.file.name === 'google/protobuf/struct') return json
  const url = type.typeName === 'google.protobuf.Any' ? json.get('@type') : undefined
  const packed =
    typeof url === 'string' ? visitor.registry.getMessage(url.split('/').at(-1) ?? '') : undefined
  const fields = fieldsByKey(packed ?? type)
  const entries = [...json].map(([key, value]): [string, Json] => {
    // An Any has a well-known type below `value`, and the fields of any other type beside `@type`.
    if (key === 'value' && packed?.typeName.startsWith('google.protobuf.') === true)
      return [key, visit(packed, value, path, visitor)]
    const field = fields.get(key)
    return [key, field === undefined ? value : visitField(field, value, `${path}.${key}`, visitor)]
  })
  return new Map(entries)
}

function visitField(field: DescField, json: Json, path: string, visitor: Visitor): Json {
  const item = (one: Json, at: string): Json =>
    field.message === undefined
      ? visitor.scalar(scalarNames.get(field.scalar ?? 0) ?? '', one, at)
      : visit(field.message, one, at, visitor)
  if (field.fieldKind === 'list')
    return isList(json) ? json.map((one, index) => item(one, `${path}.${index}`)) : json
  if (field.fieldKind !== 'map') return item(json, path)
  return isObject(json)
    ? new Map([...json].map(([key, one]) => [key, item(one, `${path}.${key}`)]))
    : json
}

const keysByType = new WeakMap<DescMessage, ReadonlyMap<string, DescField>>()

function fieldsByKey(type: DescMessage): ReadonlyMap<string, DescField> {
  const fields =
    keysByType.get(type) ??
    new Map(
      type.fields.flatMap((one) => [one.name, one.jsonName].map((key) => [key, one] as const)),
    )
  keysByType.set(type, fields)
  return fields
}
