/**
 * The .proto files are the contract for other languages, so each shape must have the same fields and types as its
 * message.
 */
import { expect, test } from 'vitest'
import { apis, type ApiName, apiNames } from '../../../../../src/protocol/core/api/apis.ts'
import { type Kind } from '../../../../../src/protocol/core/api/shape.ts'
import { fieldOverrides } from '../../../../../src/protocol/grpc/mapping/field-overrides.ts'
import { mappings } from '../../../../../src/protocol/grpc/mapping/table.ts'
import { type WireTypes, wireTypesOf } from '../../../../../src/protocol/grpc/mapping/wire-types.ts'

const integerTypes = ['int32', 'uint32', 'int64', 'uint64']
const typesOfKinds: Readonly<Partial<Record<Kind['is'], readonly string[]>>> = {
  text: ['string'],
  id: ['string'],
  flag: ['bool'],
  mark: ['bool'],
  real: ['double'],
  number: integerTypes,
  bytes: ['bytes'],
  'own-bytes': ['bytes'],
  records: ['bytes'],
  dictionary: ['string'],
  error: ['Refusal'],
  'error-code': ['Refusal'],
}

/** Returns a description of each difference between a shape and its message. */
function mismatches(kind: Kind, name: string, types: WireTypes): readonly string[] {
  const fields = types[name]?.fields
  if (kind.is !== 'shape' || fields === undefined) return [`${name} is not a message with a shape`]
  const sent = Object.entries(kind.fields).filter(([, each]) => !('isKafkaOnly' in each))
  const names = new Set(sent.map(([key]) => key))
  const known = new Set(
    sent.flatMap(([key]) => {
      const override = fieldOverrides[`${name}.${key}`]
      return override !== undefined && 'write' in override
        ? override.wireFields
        : (override?.name ?? key)
    }),
  )
  // An optional list has a sibling `all` flag.
  if (names.has('partitions') || names.has('topics') || names.has('names')) known.add('all')
  const unknown = Object.keys(fields).filter((key) => !known.has(key))
  return [
    ...unknown.map((key) => `the shape of ${name} lacks ${key}`),
    ...sent.flatMap(([key, each]) => {
      const override = fieldOverrides[`${name}.${key}`]
      if (override !== undefined && 'write' in override) return []
      const field = fields[override?.name ?? key]
      if (field === undefined) return [`${name} lacks ${key}`]
      return valueMismatches(each, { path: `${name}.${key}`, type: field.type, types })
    }),
  ]
}

function valueMismatches(
  kind: Kind,
  at: { readonly path: string; readonly type: string; readonly types: WireTypes },
): readonly string[] {
  const { path, type, types } = at
  const only = Object.values(types[type]?.fields ?? {})
  const isBox = (kind.is === 'list' || kind.is === 'dictionary') && only.length === 1
  const inside = isBox ? (only[0]?.type ?? type) : type
  if (kind.is === 'list') {
    const isBoxOfItems = isBox && kind.of.is === 'shape' && Object.keys(kind.of.fields).length === 1
    return valueMismatches(kind.of, { ...at, type: isBoxOfItems ? type : inside })
  }
  if (kind.is === 'shape') return mismatches(kind, type, types)
  if (kind.is === 'either') return type === 'Acks' ? [] : [`${path} needs a field override`]
  if (kind.is === 'word')
    return type === 'string' || types[type]?.values !== undefined
      ? []
      : [`${path} is neither a string nor an enum`]
  return typesOfKinds[kind.is]?.includes(inside) === true
    ? []
    : [`${path} is ${inside}, and ${kind.is} in its shape`]
}

function messageName(api: ApiName, end: 'Request' | 'Response'): string {
  return `${api.replace(/(?:^|-)([a-z])/gu, (_, first: string) => first.toUpperCase())}${end}`
}

test.each(apiNames)(
  'the protobuf messages of %s have the same fields and types as its shapes',
  (api) => {
    const types = wireTypesOf(mappings[api].file)
    const { request, response } = apis[api]
    expect([
      ...mismatches(request, messageName(api, 'Request'), types),
      ...mismatches(response, messageName(api, 'Response'), types),
    ]).toEqual([])
  },
)
